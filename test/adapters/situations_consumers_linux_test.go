package adapters

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	wm "github.com/ThreeDotsLabs/watermill"
	"github.com/ThreeDotsLabs/watermill/message"
	"github.com/ThreeDotsLabs/watermill/pubsub/gochannel"
	natsd "github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/folder"
	"github.com/interlok-ha/interlok-ha/profiler/franz"
	"github.com/interlok-ha/interlok-ha/profiler/natshook"
	"github.com/interlok-ha/interlok-ha/profiler/watermill"
)

// This file has the sources of the table of situations that store their messages: Kafka, NATS, Watermill and a folder.

// kafkaInlet is a topic with one partition and one record. The id of a record is its offset and its timestamp, so a
// second message with that id needs a recreated topic.
type kafkaInlet struct {
	s      *scene
	broker *kfake.Cluster
	client *kgo.Client
	admin  *kadm.Client
	// written is the timestamp of all records.
	written time.Time
	// stored is the message in the topic.
	stored parcel
	// replays counts how often that message was delivered again. Each time, a new group reads the topic.
	replays int
}

func openKafka(s *scene) inlet {
	broker, err := kfake.NewCluster(kfake.NumBrokers(1))
	check(s.t, err)
	s.t.Cleanup(broker.Close)

	client, err := kgo.NewClient(kgo.SeedBrokers(broker.ListenAddrs()...))
	check(s.t, err)
	s.t.Cleanup(client.Close)

	return &kafkaInlet{s: s, broker: broker, client: client, admin: kadm.NewClient(client), written: time.Now()}
}

func (k *kafkaInlet) group() string { return fmt.Sprint("shop-", k.replays) }

func (k *kafkaInlet) connect(ctx context.Context, step *profiler.Step) (wait func()) {
	var options franz.Options
	if k.s.choosesID {
		options.ID = func(*kgo.Record) string { return "own" }
	}

	handle := func(ctx context.Context, _ *kgo.Record) error { return k.s.handle(ctx) }
	what := []kgo.Opt{
		kgo.SeedBrokers(k.broker.ListenAddrs()...),
		kgo.ConsumerGroup(k.group()),
		kgo.ConsumeTopics("orders"),
	}
	return k.s.inBackground(func() error { return franz.Consume(ctx, step, options, handle, what...) })
}

func (k *kafkaInlet) send(p parcel) {
	if p == k.stored {
		k.s.stop()
		k.replays++
		return
	}

	ctx := k.s.t.Context()
	if k.stored != (parcel{}) {
		_, err := k.admin.DeleteTopic(ctx, "orders")
		check(k.s.t, err)
		k.client.PurgeTopicsFromClient("orders")
	}
	_, err := k.admin.CreateTopic(ctx, 1, 1, nil, "orders")
	check(k.s.t, err)

	record := &kgo.Record{Topic: "orders", Value: []byte(p.content), Timestamp: k.written}
	check(k.s.t, k.client.ProduceSync(ctx, record).FirstErr())
	k.stored = p
}

func (k *kafkaInlet) nextAnswer(ctx context.Context) (answer string, isFinal bool, _ error) {
	for {
		offsets, _ := k.admin.FetchOffsets(ctx, k.group()) // It fails until the group exists.
		if offset, _ := offsets.Lookup("orders", 0); offset.At == 1 {
			return "commit", true, nil
		}
		if err := pause(ctx); err != nil {
			return "", false, err
		}
	}
}

// startEmbeddedNATS runs a server with JetStream in this process, and returns its URL.
func startEmbeddedNATS(t *testing.T) string {
	server, err := natsd.NewServer(&natsd.Options{
		Host:      "127.0.0.1",
		Port:      natsd.RANDOM_PORT,
		JetStream: true,
		StoreDir:  t.TempDir(),
		NoSigs:    true,
	})
	check(t, err)

	server.Start()
	t.Cleanup(server.WaitForShutdown)
	t.Cleanup(server.Shutdown)
	if !server.ReadyForConnections(patience) {
		t.Fatal("the server of NATS does not start")
	}
	return server.ClientURL()
}

// natsInlet is a stream, whose id of a message is the header Nats-Msg-Id.
type natsInlet struct {
	s  *scene
	js jetstream.JetStream
	// acks receives a copy of each answer that a consumer sends to the server.
	acks *nats.Subscription
}

func openNATS(s *scene) inlet {
	conn, err := nats.Connect(s.natsURL, nats.Timeout(patience), nats.MaxReconnects(-1), nats.IgnoreAuthErrorAbort())
	check(s.t, err)
	s.t.Cleanup(conn.Close)

	n := &natsInlet{s: s, js: must(jetstream.New(conn, jetstream.WithDefaultTimeout(patience)))}
	n.acks, err = conn.SubscribeSync("$JS.ACK.>")
	check(s.t, err)

	_, err = n.js.CreateStream(s.t.Context(), jetstream.StreamConfig{
		Name:       s.name,
		Storage:    jetstream.MemoryStorage,
		Duplicates: 100 * time.Millisecond, // the shortest window that the server accepts
	})
	check(s.t, err)
	return n
}

func (n *natsInlet) connect(ctx context.Context, step *profiler.Step) (wait func()) {
	var options natshook.Options
	if n.s.choosesID {
		options.ID = func(jetstream.Msg) string { return "own" }
	}

	handle := func(ctx context.Context, _ jetstream.Msg) error { return n.s.handle(ctx) }
	shop := jetstream.ConsumerConfig{Durable: "shop"}
	return n.s.inBackground(func() error { return natshook.Consume(ctx, step, options, handle, n.js, n.s.name, shop) })
}

func (n *natsInlet) send(p parcel) {
	n.s.await("the stream's duplicate window has passed", func() bool {
		ack, err := n.js.Publish(n.s.t.Context(), n.s.name, []byte(p.content), jetstream.WithMsgID(p.id))
		check(n.s.t, err)
		return !ack.Duplicate
	})
}

func (n *natsInlet) nextAnswer(ctx context.Context) (answer string, isFinal bool, _ error) {
	for {
		m, err := n.acks.NextMsgWithContext(ctx)
		if err != nil {
			return "", false, err
		}
		if !strings.Contains(m.Subject, "."+n.s.name+".") {
			continue
		}

		// The consumer reports each slow message as in progress. That is the last word only if an operator is needed.
		switch word, _, _ := strings.Cut(string(m.Data), " "); {
		case word == "+ACK":
			return "ack", true, nil
		case word == "+TERM":
			return "term", true, nil
		case word == "-NAK":
			return "nak", false, nil
		case n.s.isSetAside(), n.s.heldBack() != "":
			return "in progress", true, nil
		}
	}
}

// watermillInlet is a queue in gochannel. A subscription of gochannel is not durable, so the inlet has the only one,
// and passes its messages on to the router of the present master.
type watermillInlet struct {
	s      *scene
	broker *gochannel.GoChannel
	queue  <-chan *message.Message
	// answers has room for all answers of a scene, even if a message were nacked each second until the test gives up.
	answers chan string
}

func openWatermill(s *scene) inlet {
	w := &watermillInlet{s: s, answers: make(chan string, 1000)}
	w.broker = gochannel.NewGoChannel(gochannel.Config{}, nil)
	s.t.Cleanup(func() { _ = w.broker.Close() })

	var err error
	w.queue, err = w.broker.Subscribe(s.t.Context(), "orders")
	check(s.t, err)
	return w
}

func (w *watermillInlet) connect(ctx context.Context, step *profiler.Step) (wait func()) {
	options := watermill.Options{Publisher: w, PoisonTopic: "poison"}
	if w.s.choosesID {
		options.ID = func(*message.Message) string { return "own" }
	}

	router := message.NewDefaultRouter(wm.NopLogger{})
	router.AddMiddleware(watermill.Deliver(step, options))
	router.AddConsumerHandler("fulfil", "orders", w, func(m *message.Message) error { return w.s.handle(m.Context()) })
	return w.s.inBackground(func() error { return router.Run(ctx) })
}

// Subscribe lends the queue to a router until ctx ends.
func (w *watermillInlet) Subscribe(ctx context.Context, _ string) (<-chan *message.Message, error) {
	out := make(chan *message.Message)
	go func() {
		defer close(out)
		for ctx.Err() == nil {
			select {
			case m, isOpen := <-w.queue:
				if isOpen {
					m.SetContext(ctx)
					out <- m
					w.noteAnswer(m)
				}
			case <-ctx.Done():
			}
		}
	}()
	return out, nil
}

func (w *watermillInlet) noteAnswer(m *message.Message) {
	select {
	case <-m.Acked():
		w.answers <- "ack"
	case <-m.Nacked():
		w.answers <- "nack"
	}
}

// Publish receives the messages for the poison topic.
func (w *watermillInlet) Publish(topic string, _ ...*message.Message) error {
	w.answers <- topic
	return nil
}

func (*watermillInlet) Close() error { return nil }

func (w *watermillInlet) send(p parcel) {
	check(w.s.t, w.broker.Publish("orders", message.NewMessage(p.id, []byte(p.content))))
}

func (w *watermillInlet) nextAnswer(ctx context.Context) (answer string, isFinal bool, _ error) {
	select {
	case answer = <-w.answers:
		return answer, answer == "ack", nil
	case <-ctx.Done():
		return "", false, errNoAnswer
	}
}

// folderInlet is a folder. A message's id is the name of its file, and all files have the same time of modification.
type folderInlet struct {
	s   *scene
	dir string
	// ended counts the files in the folders "done" and "error" at the time of the last answer.
	ended map[string]int
}

func openFolder(s *scene) inlet {
	f := &folderInlet{s: s, dir: s.t.TempDir(), ended: map[string]int{}}
	check(s.t, os.Mkdir(filepath.Join(f.dir, "in"), 0o700))
	return f
}

func (f *folderInlet) connect(ctx context.Context, step *profiler.Step) (wait func()) {
	options := folder.Options{Dir: f.dir, Quiet: time.Millisecond}
	handle := func(ctx context.Context, _ *os.File) error { return f.s.handle(ctx) }
	return f.s.inBackground(func() error { return folder.Consume(ctx, step, options, handle) })
}

func (f *folderInlet) send(p parcel) {
	draft := filepath.Join(f.dir, "draft")
	written := time.Date(2026, time.March, 1, 12, 0, 0, 0, time.UTC)

	check(f.s.t, os.WriteFile(draft, []byte(p.content), 0o600))
	check(f.s.t, os.Chtimes(draft, written, written))
	check(f.s.t, os.Rename(draft, filepath.Join(f.dir, "in", cmp.Or(p.id, "upload"))))
}

// nextAnswer returns the name of the folder that has got another file.
func (f *folderInlet) nextAnswer(ctx context.Context) (answer string, isFinal bool, _ error) {
	for {
		for _, name := range []string{"done", "error"} {
			files := must(filepath.Glob(filepath.Join(f.dir, name, "*", "*")))
			hasGrown := len(files) > f.ended[name]
			f.ended[name] = len(files)
			if hasGrown {
				return name, true, nil
			}
		}

		if err := pause(ctx); err != nil {
			return "", false, err
		}
	}
}
