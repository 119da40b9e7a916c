package messages

import (
	"context"
	"fmt"
	"io"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/instance/internal/stuck"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
)

// decline ends an order for good after an optional effect has failed, so that it is in doubt.
func (m *master) decline(id string) {
	m.deliver(id, func(ctx context.Context) error {
		_ = m.effect(ctx, "track", io.EOF) // it is optional
		return m.effect(ctx, "charge", errDeclined)
	})
}

func TestAcknowledgeLetsNoEndedMessageOutlastDoneIDs(t *testing.T) {
	const each = 20
	m := newMaster(t, func(cfg *cache.Config) {
		cfg.Caches = []cache.Spec{{Name: cache.DefaultName, MaxEntries: 2*each + 1, Eternal: true, Synchronous: true}}
	})
	for i := range each {
		m.decline(fmt.Sprint("declined-", i))
	}
	for i := range each {
		m.charge(fmt.Sprint("old-", i), nil)
	}

	m.advice()
	m.Acknowledge()
	for i := range each {
		m.charge(fmt.Sprint("new-", i), nil)
	}

	if got := len(m.listed(admin.MessageDone)); got != 2*each {
		t.Errorf("the cache has %d done ids, want all %d", got, 2*each)
	}
}

// A script may retry what has failed in the last hour, so a write would let it run an old declined order.
func TestAcknowledgeWritesNoEndedMessage(t *testing.T) {
	m := newMaster(t)
	m.decline("o-1")
	m.advice()
	before, _ := m.get("o-1")

	m.Acknowledge()
	after, _ := m.get("o-1")
	if after.Cached.N != before.Cached.N {
		t.Errorf("the order was written as number %d, want %d as before", after.Cached.N, before.Cached.N)
	}

	m.takeOver(2)
	m.expectNoAdvice("in the next term")
	m.expectListed("", "o-1")

	m.decline("o-2")
	m.expectListed(delivery.StateInDoubt, "o-2")
}

func TestAcknowledgementOutlastsACancelButNoDelivery(t *testing.T) {
	m := newMaster(t)
	m.charge("cancelled", io.EOF)
	m.charge("repeated", io.EOF)
	m.clockOffset = stuck.LeftoverTime + time.Hour
	m.advice()
	m.expectListed(admin.MessageFailed, "cancelled", "repeated")

	m.Acknowledge()
	m.must(m.cfg.Ledger.Cancel("cancelled"))
	m.charge("repeated", io.EOF)
	m.expectListed(delivery.StateInDoubt, "repeated")
}

// If the order were only refunded and acknowledged, its customer's next try would ship it.
func TestAdviceAboutADoubtCancelsBeforeItUndoes(t *testing.T) {
	m := newMaster(t)
	m.charge("o-1", io.EOF)
	m.clockOffset = 2 * stuck.StallTime

	wantOrder(t, m.advice(), "ask the system", "interlok-ha messages cancel", "undo by hand", "interlok-ha acknowledge")
}
