package cache

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// Swap writes only if the entry has the expected value, so concurrent increments are never lost.
func TestSwap(t *testing.T) {
	a := start(t, "a", nil)
	n := a.named()
	if err := n.Swap(t.Context(), "n", nil, []byte("0")); !errors.Is(err, ErrNotMaster) {
		t.Errorf("Swap on a slave = %v, want %v", err, ErrNotMaster)
	}

	a.promote(1)
	if err := n.Swap(t.Context(), "n", []byte("0"), []byte("1")); !errors.Is(err, ErrChanged) {
		t.Errorf("Swap that expects a value of a missing entry = %v, want %v", err, ErrChanged)
	}
	if err := n.Swap(t.Context(), "n", nil, []byte("0")); err != nil {
		t.Fatal(err)
	}
	if err := n.Swap(t.Context(), "n", nil, []byte("0")); !errors.Is(err, ErrChanged) {
		t.Errorf("Swap that expects an existing entry to be missing = %v, want %v", err, ErrChanged)
	}

	// Each worker increments the counter, and tries again if another one was faster.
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

// For Swap, nil means that there is no entry. An empty value from Get or Walk must still match its entry.
func TestSwapEmptyValue(t *testing.T) {
	a := start(t, "a", nil)
	a.promote(1)
	n := a.named()
	a.put("k", "")

	got, _ := n.Get("k")
	if err := n.Swap(t.Context(), "k", got.Value, []byte{}); err != nil {
		t.Errorf("Swap that expects the value from Get = %v, want nil", err)
	}

	n.Walk("", func(e *Entry) bool {
		if err := n.Swap(t.Context(), "k", e.Value, []byte("v")); err != nil {
			t.Errorf("Swap that expects the value from Walk = %v, want nil", err)
		}
		return true
	})
}

func TestSwapInAMapComparesWithItsEntry(t *testing.T) {
	a := start(t, "a", func(cfg *Config) { cfg.Maps, cfg.Format.ID = &Maps{}, func([]byte) []byte { return nil } })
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

func TestPutChecksTheSizesOfKeyAndValue(t *testing.T) {
	for _, tt := range []struct {
		name       string
		key, value int
		want       error
	}{
		{"an empty key", 0, 1, ErrNoKey},
		{"a key that is too long", MaxKey + 1, 1, ErrTooLarge},
		{"a value that is too large", 1, MaxValue + 1, ErrTooLarge},
		{"the greatest sizes", MaxKey, MaxValue, nil},
	} {
		t.Run(tt.name, func(t *testing.T) {
			n := openMaster(t).named()

			err := n.Put(t.Context(), strings.Repeat("k", tt.key), make([]byte, tt.value))
			wantCallResult(t, "Put with "+tt.name, err, tt.want)
		})
	}
}

// Watchers see the second put of a key as an update. In a map, however, an entry moves a message with its key to the
// alternate key, and so is a new entry.
func TestPutIsAnUpdateUnlessItMovesAMessageAside(t *testing.T) {
	message := string(testMessage("k", 0))
	for _, tt := range []struct {
		name          string
		change        func(*Config)
		first, second string
		want          Op
	}{
		{"an entry after an entry", asMaps(evictWhenFull), "1", "2", OpUpdate},
		{"a message after a message", asMaps(evictWhenFull), message, message, OpUpdate},
		{"an entry after a message", asMaps(evictWhenFull), message, "2", OpPut},
		{"an entry after a message without maps", messagesApart, message, "2", OpUpdate},
	} {
		runInBubble(t, tt.name, func(t *testing.T) {
			a := openMaster(t, tt.change)
			a.put("k", tt.first)
			before := a.Visible()
			a.put("k", tt.second)

			changes := changesReportedAfter(t, a.named(), before)
			if got := changes[len(changes)-1].Op; got != tt.want {
				t.Errorf("operation of %s = %d, want %d", tt.name, got, tt.want)
			}
		})
	}
}

func TestLogSaysWhetherAPutIsInFlight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := openMaster(t)
		before := a.Visible()
		a.write("1", asInFlight, "k")
		a.write("2", asFinished, "k")

		got := changesReportedAfter(t, a.named(), before)
		if len(got) != 2 || !got[0].InFlight || got[1].InFlight {
			t.Errorf("changes = %+v, want one in flight and then a finished one", got)
		}
	})
}

func TestSwapDistinguishesAnEmptyValueFromAMissingOrExpiredEntry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := openMaster(t, withDefaultSpec(Spec{TimeToLive: time.Minute}))
		n := a.named()
		a.put("k", "")
		wantCallResult(t, "Swap that expects no entry", n.Swap(t.Context(), "k", nil, nil), ErrChanged)

		time.Sleep(time.Minute)
		wantCallResult(t, "Swap that expects the expired value", n.Swap(t.Context(), "k", []byte{}, nil), ErrChanged)
		wantCallResult(t, "Swap that expects no entry after the expiry", n.Swap(t.Context(), "k", nil, nil), nil)
	})
}

func TestOnlyFinishingAnEntryDropsItsDivergedEntries(t *testing.T) {
	for _, tt := range []struct {
		name                    string
		wasInFlight, isInFlight bool
		want                    int
	}{
		{"finishing", asInFlight, asFinished, 0},
		{"an update in flight", asInFlight, asInFlight, 1},
		{"an update of a finished entry", asFinished, asFinished, 1},
	} {
		t.Run(tt.name, func(t *testing.T) {
			a := openMaster(t)
			a.write("1", tt.wasInFlight, "k")

			// The master adopts a former master's version of the same key.
			id := divergedID{table: DefaultName, key: "k", term: Reign{Instance: InstanceID{1}}}
			a.pendingDiverged[id] = &divergedEntry{divergedID: id, value: []byte("diverged"), originalRecord: 1}
			a.withReplica(func(*replica) { a.adoptPendingDiverged() })

			a.write("2", tt.isInFlight, "k")
			if got := len(a.named().Orphans()); got != tt.want {
				t.Errorf("diverged entries after %s = %d, want %d", tt.name, got, tt.want)
			}
		})
	}
}

// waitingForRoomInFlight returns a master at its MaxInFlight, and the result of a PutInFlight that waits for room. The
// key of the entry in flight is "running".
func waitingForRoomInFlight(t *testing.T) (*instance, <-chan error) {
	t.Helper()
	a := openMaster(t, func(cfg *Config) { cfg.MaxInFlight = 1 })
	a.write("1", asInFlight, "running")
	return a, blockedInBubble(t, func() error { return a.named().PutInFlight(t.Context(), "next", nil) })
}

func TestFinishedEntryMakesRoomForAWaitingPut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, done := waitingForRoomInFlight(t)
		a.put("running", "done")
		awaitResult(t, done, nil)
	})
}

func TestMaxInFlightDoesNotLimitFinishedEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, _ := waitingForRoomInFlight(t)
		wantCallResult(t, "Put", a.named().Put(impatientContext(), "finished", nil), nil)
	})
}

func TestPutThatWaitsForRoomFailsWhenWritesEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, done := waitingForRoomInFlight(t)
		a.Seal()
		awaitResult(t, done, ErrNotMaster)
	})
}

// The master keeps a replaced value for readers until the commit, and here one such value fills the memory for them. A
// further Put has to wait. Write is visible at once, so it needs none of that memory.
func TestPutWaitsButWriteDoesNotWhenReplacedValuesFillTheirMemory(t *testing.T) {
	a := openMaster(t, byQuorum, withLogOfOneMiB)
	a.write(strings.Repeat("v", 1<<20), asFinished, "large")
	a.putUncommitted("large", "1")

	wantCallResult(t, "Put", a.named().Put(impatientContext(), "put", nil), context.Canceled)
	_, err := a.named().Write(impatientContext(), "written", nil, asFinished)
	wantCallResult(t, "Write", err, nil)
	wantKeysInAnyOrder(t, "the keys", a.named().KeysWithPrefix(""), "large", "written")
}

func TestPutEvictsAsManyBatchesAsTheLimitRequires(t *testing.T) {
	const limit = 10
	a := openMaster(t, evicting)
	a.write("1", asFinished, numberedTestKeys(3*evictionBatchSize)...)

	// A new master can have a lower limit than the one that has written the entries.
	a.named().table().spec.MaxEntries = limit
	a.put("k", "1")

	if got := a.named().Len(); got != limit {
		t.Errorf("Len = %d, want %d", got, limit)
	}
}

// A durable master delays only the writes that no caller waits for.
func TestDurableMasterPassesOnAPutWithoutDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := openMaster(t, durableIn(t.TempDir()), withDefaultSpec(Spec{}))
		received := 0
		blockedInBubble(t, func() error {
			return a.Watch(t.Context(), func(changes []Change) { received += len(changes) })
		})

		a.put("k", "1")
		synctest.Wait()
		if received != 1 {
			t.Errorf("the watcher has received %d changes, want 1", received)
		}
	})
}

func TestPutPausesForALaggingSlaveUnlessItWaitsForACommit(t *testing.T) {
	for _, tt := range []struct {
		name                     string
		isSynchronous, isLagging bool
		want                     time.Duration
	}{
		{"an asynchronous put without a lagging slave", false, false, 0},
		{"an asynchronous put", false, true, maxThrottlePause},
		{"a synchronous put", true, true, 0},
	} {
		runInBubble(t, tt.name, func(t *testing.T) {
			a := openMaster(t, byQuorum, withLogOfOneMiB, withDefaultSpec(Spec{Synchronous: tt.isSynchronous}))

			// These entries nearly fill the log of 1 MiB.
			value := strings.Repeat("v", 16<<10)
			a.write(value, asFinished, numberedTestKeys(60)...)
			if tt.isLagging {
				a.followers[&follower{cache: a.Cache}] = struct{}{} // This slave has acknowledged nothing.
			}

			began := time.Now()
			done := make(chan error, 1)
			go func() { done <- a.named().Put(t.Context(), "k", []byte(value)) }()
			synctest.Wait()
			a.commitWithOwnVote()
			awaitResult(t, done, nil)

			if got := time.Since(began); got != tt.want {
				t.Errorf("%s takes %v, want %v", tt.name, got, tt.want)
			}
		})
	}
}
