package ledger_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger/memory"
)

func TestEachDelayedWriteHasItsOwnTwoMilliseconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &faultyStore{Store: new(memory.Cluster).Promote(false)}
		s := ledger.New(store).NewSession()
		wantAfter := func(d time.Duration, want int32) {
			t.Helper()
			time.Sleep(d)
			synctest.Wait()
			if got := store.writes.Load(); got != want {
				t.Errorf("there were %d writes, want %d", got, want)
			}
		}

		beginEffects(t, s, 1, 0)
		wantAfter(1500*time.Microsecond, 0)
		beginEffects(t, s, 2, 0)
		wantAfter(500*time.Microsecond, 1)
		wantAfter(1500*time.Microsecond, 2)

		beginEffects(t, s, 3, 0)
		wantAfter(2*time.Millisecond, 3)
	})
}
