// Package witnesstest tests whether a database is safe to use as a witness, which has a vote in the
// election of the master. The tests of each driver call [Run], and other tests start their databases here.
package witnesstest

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/witness"
)

// Run tests an implementation of witness.Store. Each call of open has to return a new client of the same
// database, which is empty at first.
func Run(t *testing.T, open func() witness.Store) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	opened := func() witness.Store {
		s := open()
		t.Cleanup(func() {
			if err := s.Close(); err != nil {
				t.Error(err)
			}
		})
		return s
	}
	must := func(st witness.State, err error) witness.State {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return st
	}
	a, b := opened(), opened()
	if st := must(a.Read(ctx)); st.Value != "" || st.Life == "" {
		t.Fatalf("an empty store holds %+v", st)
	}
	const text = `{"id":"x","seen":["é","\"'%$1"]}`
	for _, c := range []struct {
		by               witness.Store
		old, value, want string
	}{
		{a, "other", "1", ""},
		{a, "", "", ""},
		{a, "", "1", "1"},
		{b, "", "2", "1"},
		{b, "0", "2", "1"},
		{b, "1", text, text},
		{a, "1", "3", text},
		{a, text, text, text},
		{a, text, "3", "3"},
	} {
		st := must(c.by.Swap(ctx, c.old, c.value))
		if st.Value != c.want {
			t.Errorf("after a swap of %q for %q it holds %q, want %q", c.value, c.old, st.Value, c.want)
		}
		if seen := must(opened().Read(ctx)); seen != st {
			t.Errorf("after a swap that returned %+v another reads %+v", st, seen)
		}
	}
	ended, end := context.WithCancel(ctx)
	end()
	if _, err := a.Read(ended); err == nil {
		t.Error("a read whose context is over returns no error")
	}
	must(a.Read(ctx)) // a cancelled read must not break the next one

	// If several clients swap the same old value at once, exactly one succeeds.
	const rounds, all = 20, 4
	stores := make([]witness.Store, all)
	for i := range stores {
		stores[i] = opened()
	}
	for round := range rounds {
		old := must(a.Read(ctx)).Value
		var held [all]string
		var wg sync.WaitGroup
		for i, s := range stores {
			wg.Go(func() {
				st, err := s.Swap(ctx, old, fmt.Sprintf("%d by %d", round, i))
				if err != nil {
					t.Error(err)
				}
				held[i] = st.Value
			})
		}
		wg.Wait()
		for i := range held {
			if held[i] != held[0] {
				t.Fatalf("round %d: after swaps at once they hold %q", round, held)
			}
		}
	}
}
