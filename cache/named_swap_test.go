package cache

import (
	"errors"
	"strconv"
	"sync"
	"testing"
)

// Each of many who count in one entry by Swap adds one, and none is lost.
func TestSwap(t *testing.T) {
	a := start(t, "a", nil)
	n := a.named()
	if err := n.Swap(t.Context(), "n", nil, []byte("0")); !errors.Is(err, ErrNotMaster) {
		t.Errorf("on a slave: %v", err)
	}
	a.promote(1)
	if err := n.Swap(t.Context(), "n", []byte("0"), []byte("1")); !errors.Is(err, ErrChanged) {
		t.Errorf("of an entry that is not there: %v", err)
	}
	if err := n.Swap(t.Context(), "n", nil, []byte("0")); err != nil {
		t.Fatal(err)
	}
	if err := n.Swap(t.Context(), "n", nil, []byte("0")); !errors.Is(err, ErrChanged) {
		t.Errorf("of none, where there is one: %v", err)
	}
	const workers, times = 8, 200
	var wg sync.WaitGroup
	for range workers {
		wg.Go(func() {
			for done := 0; done < times; {
				old, _ := n.Get("n")
				count, _ := strconv.Atoi(string(old.Value))
				switch err := n.Swap(t.Context(), "n", old.Value, strconv.AppendInt(nil, int64(count+1), 10)); {
				case err == nil:
					done++
				case !errors.Is(err, ErrChanged):
					t.Error(err)
					return
				}
			}
		})
	}
	wg.Wait()
	if got, _ := n.Get("n"); string(got.Value) != strconv.Itoa(workers*times) {
		t.Errorf("counted to %s, want %d", got.Value, workers*times)
	}
}

// An entry with an empty value is one: what Get and Walk return of it can be swapped.
func TestSwapEmptyValue(t *testing.T) {
	a := start(t, "a", nil)
	a.promote(1)
	n := a.named()
	a.put("k", "")
	got, _ := n.Get("k")
	if err := n.Swap(t.Context(), "k", got.Value, []byte{}); err != nil {
		t.Errorf("what Get returned: %v", err)
	}
	n.Walk("", func(e *Entry) bool {
		if err := n.Swap(t.Context(), "k", e.Value, []byte("v")); err != nil {
			t.Errorf("what Walk returned: %v", err)
		}
		return true
	})
}

func TestSwapInAMapComparesWithItsEntry(t *testing.T) {
	a := start(t, "a", func(cfg *Config) { cfg.Maps = &Maps{MessageID: func([]byte) []byte { return nil }} })
	a.promote(1)
	a.put("k", "old")
	entries := a.named().Map()

	if err := entries.Swap(t.Context(), "k", nil, []byte("new")); !errors.Is(err, ErrChanged) {
		t.Errorf("a swap that expects no entry = %v, want ErrChanged", err)
	}
	if err := entries.Swap(t.Context(), "k", []byte("old"), []byte("new")); err != nil {
		t.Errorf("a swap that expects the present value = %v, want nil", err)
	}
}
