package adapters

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/natshook"
)

// stream is a stream of NATS, with the arguments of its consumer.
type stream struct {
	jetstream.Stream
	s        *trial
	cluster  *natsCluster
	settings jetstream.StreamConfig
	js       jetstream.JetStream
	options  natshook.Options
	config   jetstream.ConsumerConfig
	// more has further options of the consumer's connection.
	more []nats.Option
}

func newStream(s *trial, cluster *natsCluster) *stream {
	config := jetstream.ConsumerConfig{Durable: "shop", AckWait: 5 * time.Second}
	return &stream{s: s, cluster: cluster, js: cluster.connect(s.t), config: config}
}

func (n *stream) check(_ any, err error) {
	n.s.t.Helper()
	check(n.s.t, err)
}

func (n *stream) create() {
	var err error
	n.settings.Name, n.settings.Replicas = n.s.name, len(n.cluster.pids)
	n.Stream, err = n.js.CreateStream(n.s.t.Context(), n.settings)
	check(n.s.t, err)
}

func (n *stream) remove() { check(n.s.t, n.js.DeleteStream(n.s.t.Context(), n.s.name)) }

func (n *stream) publish(order string) { n.publishAs("", order) }

func (n *stream) publishAs(id, order string) {
	n.check(n.js.Publish(n.s.t.Context(), n.s.name, []byte(order), jetstream.WithMsgID(id)))
}

// awaitReplicas waits until every server has stored the message with that sequence number.
func (n *stream) awaitReplicas(sequence uint64) {
	for _, monitor := range n.cluster.monitors {
		n.s.await("the replica has caught up", func() bool { return lastStored(n.s.t, monitor, n.s.name) >= sequence })
	}
}

func (n *stream) expire(count int) {
	check(n.s.t, n.Purge(n.s.t.Context(), jetstream.WithPurgeSequence(uint64(count+1))))
}

// info returns the state of the consumer, which is zero if that is missing.
func (n *stream) info() jetstream.ConsumerInfo {
	ctx, cancel := context.WithTimeout(n.s.t.Context(), 5*time.Second) // nobody answers during an election
	defer cancel()
	c, err := n.Consumer(ctx, "shop")
	if err != nil {
		return jetstream.ConsumerInfo{}
	}
	return *c.CachedInfo()
}

// hasPosition waits for a request, because a cluster lists a consumer before that has a leader and a position.
func (n *stream) hasPosition() bool { return n.info().NumWaiting > 0 }

func (n *stream) consume(ctx context.Context, step *profiler.Step) error {
	opts := []nats.Option{
		nats.UserInfo("shop", password),
		nats.SetCustomDialer(&n.s.line),
		nats.MaxReconnects(-1),
		nats.RetryOnFailedConnect(true),
		nats.IgnoreAuthErrorAbort(),
		nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}), // the default prints each refusal
		nats.ReconnectWait(200 * time.Millisecond),
	}
	conn, err := nats.Connect(n.cluster.url, append(opts, n.more...)...)
	if err != nil {
		return err
	}
	defer conn.Close()
	config := n.config
	if n.s.atEnd {
		config.DeliverPolicy = jetstream.DeliverNewPolicy
	}
	handle := func(ctx context.Context, m jetstream.Msg) error { return n.s.handle(ctx, string(m.Data())) }
	return natshook.Consume(ctx, step, n.options, handle, must(jetstream.New(conn)), n.s.name, config)
}

// awaitProgress waits until the consumer has extended the time of its messages so often.
func (n *stream) awaitProgress(times int32) {
	var seen atomic.Int32
	n.check(n.js.Conn().Subscribe("$JS.ACK."+n.s.name+".>", func(m *nats.Msg) {
		if string(m.Data) == "+WPI" {
			seen.Add(1)
		}
	}))
	n.s.await("the consumer keeps its message", func() bool { return seen.Load() >= times })
}

func (n *stream) wantDeliveries(want uint64) {
	n.s.t.Helper()
	if got := n.info().Delivered.Consumer; got != want {
		n.s.t.Errorf("the server has made %d deliveries, want %d", got, want)
	}
}

func settingsAreEdited(s *trial) {
	n, ctx := s.broker.(*stream), s.t.Context()
	n.options.Concurrency = 4
	s.startReading()
	edited := n.config
	edited.MaxRequestBatch, edited.MaxRequestExpires = 2, 300*time.Millisecond
	n.check(n.UpdateConsumer(ctx, edited))
	n.settings.MaxAge = time.Hour
	n.check(n.js.UpdateStream(ctx, n.settings))
	s.ship("before")
	s.stop()
	s.start()
	s.ship("after")
	n.check(n.Info(ctx))
	if n.info().Config.MaxRequestBatch != 2 || n.CachedInfo().Config.MaxAge != time.Hour {
		s.t.Error("an edit was undone")
	}
}

func consumerIsDeleted(s *trial) {
	s.start()
	s.ship("before")
	check(s.t, s.broker.(*stream).DeleteConsumer(s.t.Context(), "shop"))
}

// The consumer has begun at the end of the stream, so its own settings would skip the backlog.
func backlogIsDeleted(done ...string) func(*trial) {
	return func(s *trial) {
		s.skipHistory()
		s.startReading()
		s.ship(done...)
		s.stop()
		s.forget()
		release := s.hold("slow")
		s.place("slow", "waiting")
		s.start()
		s.awaitTries("slow", 1)
		check(s.t, s.broker.(*stream).DeleteConsumer(s.t.Context(), "shop"))
		release()
	}
}

func consumerIsPaused(s *trial) {
	n := s.broker.(*stream)
	s.startReading()
	n.check(n.PauseConsumer(s.t.Context(), "shop", time.Now().Add(time.Hour)))
	s.awaitReport(call.Unreadable, "is paused")
	n.check(n.ResumeConsumer(s.t.Context(), "shop"))
}

func purgeBehindSlowOrder(s *trial) {
	release := s.hold("first")
	s.place("first")
	s.broker.publish("purged")
	s.start()
	s.awaitTries("first", 1)
	s.broker.expire(2)
	release()
}

func streamIsPurged(s *trial) {
	ownNATS(s, 1, "")
	purgeBehindSlowOrder(s)
	s.ship("next")
	s.awaitLog("stream=" + s.name + " consumer=shop first=2 last=2")
}

func messageIsSlow(s *trial) {
	n := s.broker.(*stream)
	n.options.Concurrency = 2
	release := s.hold("slow")
	defer release()
	s.start()
	s.place("slow")
	s.ship("quick")
	n.awaitProgress(7) // that takes longer than AckWait
	n.wantDeliveries(2)
}

func serviceIsHandedOver(s *trial) {
	n := s.broker.(*stream)
	n.options.Concurrency, n.config.MaxDeliver, n.config.AckWait = 4, 2, time.Hour
	s.startReading()
	s.ledger.Drain(time.Hour)
	s.place("refused")
	n.awaitProgress(4)
	s.stop()
	n.wantDeliveries(1)
	s.ledger.Open()
	s.start()
}

func publishersSetIDs(s *trial) {
	n := s.broker.(*stream)
	n.options.ID = func(m jetstream.Msg) string { return map[string]string{"chosen": "own"}[string(m.Data())] }
	s.place("plain", "chosen")
	for order, id := range map[string]string{"named": "o-17", "long": strings.Repeat("x", 701)} {
		s.placed[order] = 1
		n.publishAs(id, order)
	}
	s.start()
	s.await("all messages are answered", func() bool { return n.info().AckFloor.Stream == 4 })
	first, err := n.GetMsg(s.t.Context(), 1)
	check(s.t, err)
	for _, id := range []string{fmt.Sprintf("%s/1@%d", s.name, first.Time.UnixNano()), "own", "o-17"} {
		if !s.ledger.Completed(s.name, id) {
			s.t.Errorf("no message has the id %s", id)
		}
	}
}

func lastDeliveryIsRefused(s *trial) {
	n := s.broker.(*stream)
	n.config.MaxDeliver = 1
	s.startReading()
	s.ledger.Drain(time.Hour)
	n.publishAs("o-17", "refused")
	n.awaitProgress(1)
	s.stop()
	if ends := s.ledger.LooseEnds(); len(ends) != 1 || ends[0].Key != "o-17" {
		s.t.Errorf("the loose ends are %v", ends)
	}
	s.ledger.Open()
	s.placed["refused"] = 1
	check(s.t, n.DeleteConsumer(s.t.Context(), "shop"))
	s.start()
}
