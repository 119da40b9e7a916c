package mirror

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/delivery"
	"github.com/interlok-ha/interlok-ha/internal/ledger"
)

func TestSecondFingerprintMakesADoneRecordNoLarger(t *testing.T) {
	withTinyMaster(t, nil, func(t *testing.T, _ *tinyCluster, a *tinyNode) {
		store := &ledgerStore{mirror: a.mirror}
		store.Lock()
		defer store.Unlock()

		// In the first 73 minutes of a process, Message.Begun is shorter, and frees fewer bytes.
		a.mirror.created = a.mirror.created.Add(-2 * time.Hour)

		sizeWith := func(key string, orderless uint64) int {
			r := ledger.NewRecord(key, "orders", ledger.StageDone)
			r.Attempts = 1
			r.Orderless = orderless
			succeeds(t, store.Save(&r))
			if got := store.Load(key).Orderless; got != orderless {
				t.Errorf("the stored fingerprint = %#x, want %#x", got, orderless)
			}

			value, _ := a.mirror.named.PeekMessage(key)
			return len(value)
		}

		without := sizeWith("o-17", 0)
		if got := sizeWith("o-18", 1<<delivery.OrderlessBits-1); got > without {
			t.Errorf("the record has %d bytes, want at most %d", got, without)
		}
	})
}
