package mirror

import (
	"io"
	"slices"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
)

func TestTidyingKeepsTheTimeOfTheLastChangeInNoMoreBytes(t *testing.T) {
	withTinyMaster(t, nil, func(t *testing.T, _ *tinyCluster, a *tinyNode) {
		time.Sleep(time.Second)
		succeeds(t, a.ship("o-17", nil))
		done, _ := a.mirror.Get("o-17")
		before, _ := done.MarshalBinary()

		store := &ledgerStore{mirror: a.mirror}
		for range 2 {
			time.Sleep(3 * time.Second)
			store.Lock()
			r := store.Load("o-17")
			r.Tidied = true
			succeeds(t, store.Save(&r))
			store.Unlock()
		}

		tidied, _ := a.mirror.Get("o-17")
		changed := tidied.Updated - recordOfMessage(tidied).Rested.Milliseconds()
		if tidied.Updated != time.Now().UnixMilli() || changed != done.Updated {
			t.Errorf("written at %d and changed at %d, want now and %d", tidied.Updated, changed, done.Updated)
		}
		after, _ := tidied.MarshalBinary()
		if len(after) > len(before) {
			t.Errorf("the record has grown from %d to %d bytes", len(before), len(after))
		}
	})
}

func TestAcknowledgedMessageKeepsItsRestUntilItsNextDelivery(t *testing.T) {
	withTinyMaster(t, nil, func(t *testing.T, _ *tinyCluster, a *tinyNode) {
		rested := func() time.Duration {
			r := (&ledgerStore{mirror: a.mirror}).Peek("o-17")
			return r.Rest()
		}

		_ = a.ship("o-17", io.EOF)
		time.Sleep(3 * time.Second)
		a.mirror.ledger.Acknowledge(slices.Values([]string{"o-17"}))
		if got := rested(); got < 3*time.Second {
			t.Errorf("after acknowledge it has rested for %v, want 3s", got)
		}

		_ = a.ship("o-17", io.EOF)
		if got := rested(); got >= time.Second {
			t.Errorf("after a delivery it has rested for %v, want about 0s", got)
		}
	})
}

// The status reports the message of a dead worker by its age.
func TestSuspendedDeliveryKeepsItsAge(t *testing.T) {
	withTinyMaster(t, nil, func(t *testing.T, _ *tinyCluster, a *tinyNode) {
		session := a.mirror.ledger.NewSession()
		defer session.Close()
		_, err := session.Call(&call.Begin{Delivery: 1, Workflow: "orders", Message: "o-17"})
		succeeds(t, err)

		time.Sleep(10 * time.Second)
		session.Suspend(1, "silent")

		r := (&ledgerStore{mirror: a.mirror}).Peek("o-17")
		story := codec.StoryOf(&r)
		if cause := story.Last().Error; r.Age < 9*time.Second || cause != "silent" {
			t.Errorf("the message has the age %v and the cause %q, want 10s and silent", r.Age, cause)
		}
		if !session.Revive(1) {
			t.Error("the delivery cannot be revived")
		}
	})
}
