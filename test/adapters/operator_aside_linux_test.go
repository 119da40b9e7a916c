package adapters

import (
	"errors"
	"strings"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// This file has the trials in which profiler.Attempts gives up a NATS message, or Consume holds one back.

// giveUpOrder creates the stream with a retention, and lets its first order "bad" be given up. It then mends the cause.
// The result is the id of that order, which has no Nats-Msg-Id.
func giveUpOrder(s *trial, retention jetstream.RetentionPolicy) (id string) {
	n := s.broker.(*stream)
	n.remove()
	n.settings.Retention = retention
	n.create()

	s.options = []profiler.StepOption{profiler.Attempts(1)}
	s.before("bad", func() error { return errors.New("no customer") })
	s.startReading()
	s.place("bad")
	s.await("the order is given up", func() bool {
		for _, r := range s.cluster.Records() {
			if r.IsSetAside() {
				id = r.Key
			}
		}
		return id != ""
	})
	s.before("bad", nil)
	return id
}

// publishAgain does what `messages show` advises for a message that the server no longer delivers.
func (n *stream) publishAgain(id string) {
	stored, err := n.GetMsg(n.s.t.Context(), 1)
	check(n.s.t, err)
	n.publishAs(id, string(stored.Data))

	n.s.await("the original id is done", func() bool { return n.s.ledger.Completed(n.s.name, id) })
}

func givenUpOrderIsRetried(retention jetstream.RetentionPolicy) func(*trial) {
	return func(s *trial) {
		n := s.broker.(*stream)
		n.config.MaxDeliver = 2
		id := giveUpOrder(s, retention)
		s.ship("next")

		s.stop()
		s.start()
		n.awaitProgress(7) // That takes longer than AckWait, and than the pause between two tries.
		check(s.t, s.ledger.Retry(id))
	}
}

func givenUpOrderIsCancelled(s *trial) {
	n := s.broker.(*stream)
	check(s.t, s.ledger.Cancel(giveUpOrder(s, jetstream.WorkQueuePolicy)))
	delete(s.placed, "bad")

	s.await("the queue has deleted the order", func() bool {
		_, err := n.GetMsg(s.t.Context(), 1)
		return errors.Is(err, jetstream.ErrMsgNotFound)
	})
}

func givenUpOrderUsesUpMaxDeliver(retention jetstream.RetentionPolicy) func(*trial) {
	return func(s *trial) {
		n := s.broker.(*stream)
		n.config.MaxDeliver = 1
		id := giveUpOrder(s, retention)

		s.stop()
		s.start()
		s.ship("next")
		s.await("the server awaits no answer", func() bool {
			info := n.info()
			return info.Delivered.Stream == 2 && info.NumAckPending == 0
		})

		check(s.t, s.ledger.Retry(id))
		n.publishAgain(id)
	}
}

func orderedConsumerPassesGivenUpOrder(s *trial) {
	n := s.broker.(*stream)
	n.config.MaxAckPending = 1
	id := giveUpOrder(s, jetstream.LimitsPolicy)
	s.ship("next")
	s.awaitLog("sequence=1")

	check(s.t, s.ledger.Retry(id))
	n.publishAgain(id)
}

func orderedQueueWaitsForGivenUpOrder(s *trial) {
	s.broker.(*stream).config.MaxAckPending = 1
	id := giveUpOrder(s, jetstream.WorkQueuePolicy)
	s.place("next")
	s.awaitReport(call.Unreadable, "set aside or held back")

	check(s.t, s.ledger.Retry(id))
}

func retriedOrderWaitsForItsTurn(s *trial) {
	id := giveUpOrder(s, jetstream.LimitsPolicy)
	release := s.hold("slow")
	defer release()
	s.place("slow")
	s.awaitTries("slow", 1)

	check(s.t, s.ledger.Retry(id))
	s.await("the retry has begun", func() bool { return s.ledger.Delivers(s.name, id) })
	s.broker.(*stream).awaitProgress(3)
	if tries := s.count(s.tries, "bad"); tries != 1 {
		s.t.Errorf("the order has had %d tries while the only slot is taken, want 1", tries)
	}
}

// The id of a held-back order belongs to a done one, so the report needs another id.
func heldBackOrderUsesUpMaxDeliver(s *trial) {
	n := s.broker.(*stream)
	n.remove()
	n.settings.Duplicates = 100 * time.Millisecond
	n.create()
	n.config.MaxDeliver = 2

	exhausted := func() (ids []string) {
		for _, r := range s.cluster.Records() {
			if r.Loose.Exhausted {
				ids = append(ids, r.Key)
			}
		}
		return ids
	}

	s.start()
	s.placed["kettle"] = 1
	n.publishAs("o-1", "kettle")
	s.awaitShipment("kettle")
	s.await("the stream accepts the id again", func() bool {
		ack, err := n.js.Publish(s.t.Context(), s.name, []byte("piano"), jetstream.WithMsgID("o-1"))
		return err == nil && !ack.Duplicate
	})

	s.awaitLog("is held back")
	s.stop()
	if ids := exhausted(); len(ids) > 0 {
		s.t.Errorf("%q are reported after the first of two deliveries, want none", ids)
	}

	// The report does not wait for the stop, because the program may crash.
	s.start()
	s.await("the last delivery is reported", func() bool { return len(exhausted()) > 0 })
	s.stop()
	ids := exhausted()
	if len(ids) != 1 || !strings.HasPrefix(ids[0], s.name+"/2@") {
		s.t.Fatalf("%q are reported, want only the second message of the stream", ids)
	}

	// The advised copy is shipped, and ends the report.
	s.start()
	s.placed["piano"] = 1
	n.publishAs(ids[0], "piano")
	s.await("the report has ended", func() bool { return len(exhausted()) == 0 })
}
