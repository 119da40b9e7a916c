package cache

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
)

// overflowSmallLog writes more than a log of 1 MiB keeps in memory.
func (i *instance) overflowSmallLog() {
	i.t.Helper()
	i.write(strings.Repeat("v", MaxValue), asFinished, "filler", "filler", "filler")
}

// blockedWatcher starts a watcher that expects no change, and returns a channel for its result.
func (i *instance) blockedWatcher(ctx context.Context) <-chan error {
	i.t.Helper()
	return blockedInBubble(i.t, func() error {
		return i.Watch(ctx, func(changes []Change) { i.t.Errorf("the watcher receives %d changes", len(changes)) })
	})
}

func TestWatchOfANamedCacheOmitsOtherCaches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := openMaster(t, withDefaultSpec(Spec{}), withOtherCache)
		before := a.Visible()
		wantCallResult(t, "Put", a.cacheNamed("other").Put(t.Context(), "foreign", nil), nil)
		a.put("own", "1")

		if got := changesReportedAfter(t, a.named(), before); len(got) != 1 || got[0].Key != "own" {
			t.Errorf("changes = %+v, want only the put of the key own", got)
		}
	})
}

func TestWatcherThatFallsBehindTheLogGetsErrLagged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := openMaster(t, withLogOfOneMiB)
		before := a.Visible()
		a.put("k", "1")

		err := a.WatchFrom(t.Context(), before, func([]Change) { a.overflowSmallLog() })
		wantCallResult(t, "WatchFrom", err, ErrLagged)
	})
}

func TestWatchOfAClosedCacheGetsErrClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := openMaster(t)
		a.shutDown()

		wantCallResult(t, "Watch", a.Watch(t.Context(), func([]Change) {}), ErrClosed)
	})
}

func TestWatcherThatWaitsForACommitEndsWithItsContext(t *testing.T) {
	for _, isLagged := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			a := openMaster(t, byQuorum, withLogOfOneMiB)
			a.putUncommitted("k", "1")
			if isLagged {
				a.overflowSmallLog()
			}

			ctx, cancel := context.WithCancel(t.Context())
			done := a.blockedWatcher(ctx)
			cancel()
			awaitResult(t, done, nil)
		})
	}
}

func TestWatcherThatWaitsForACommitFailsAtTheShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := openMaster(t, byQuorum)
		a.putUncommitted("k", "1")
		done := a.blockedWatcher(t.Context())

		a.shutDown()
		awaitResult(t, done, ErrClosed)
	})
}

// The log overflows while a put is uncommitted. The watcher gets ErrLagged only after the commit. Before it, a new
// listing would have the same position, and the next watch would fail again.
func TestLagIsReportedOnlyWhenANewListingWouldHelp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := openMaster(t, byQuorum, withLogOfOneMiB)
		a.putUncommitted("k", "1")
		a.overflowSmallLog()
		done := a.blockedWatcher(t.Context())

		a.commitWithOwnVote()
		awaitResult(t, done, ErrLagged)
	})
}

func TestLaggedWatcherStopsWaitingAtTheShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := openMaster(t, byQuorum, withLogOfOneMiB)
		a.putUncommitted("k", "1")
		a.overflowSmallLog()
		done := a.blockedWatcher(t.Context())

		a.shutDown()
		if err := <-done; err == nil {
			t.Error("Watch = nil, want an error")
		}
	})
}
