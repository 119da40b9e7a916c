//go:build linux

package growth

import (
	"context"
	"crypto/rand"
	"os"
	"path/filepath"
	"strconv"
	"time"

	natsd "github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/profiler/folder"
	"github.com/interlok-ha/interlok-ha/profiler/franz"
	"github.com/interlok-ha/interlok-ha/profiler/natshook"
)

// work is a row of the table.
type work struct {
	name string
	// units is how many of them are measured in one round.
	units int
	// run does count units, one at a time, and calls done in each. ctx ends in the last call.
	run func(ctx context.Context, p *program, count int, done func()) error
}

var works = []work{
	{"a delivery", 200, deliver},
	{"a file", 100, consumeFiles},
	{"a step of a run", 200, runSteps},
	{"a record of Kafka", 200, consumeKafka},
	{"a message of NATS", 200, consumeNATS},
	{"a request of the status", 100, requestStatus},
}

func deliver(ctx context.Context, p *program, count int, done func()) error {
	orders := p.Workflow("orders")
	for range count {
		if err := orders.Deliver(ctx, rand.Text(), ship); err != nil {
			return err
		}
		done()
	}
	return nil
}

func consumeFiles(ctx context.Context, p *program, count int, done func()) error {
	dir, err := os.MkdirTemp("", "growth")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)

	if err := os.Mkdir(filepath.Join(dir, "in"), 0o700); err != nil {
		return err
	}
	for i := range count {
		if err := os.WriteFile(filepath.Join(dir, "in", strconv.Itoa(i)), []byte(rand.Text()), 0o600); err != nil {
			return err
		}
	}

	options := folder.Options{Dir: dir, Quiet: time.Second}
	return folder.Consume(ctx, p.Workflow("files"), options, func(ctx context.Context, _ *os.File) error {
		defer done()
		return ship(ctx)
	})
}

func runSteps(ctx context.Context, p *program, count int, done func()) error {
	p.stepDone.Store(&done)
	id := rand.Text()
	if err := p.steps.Start(ctx, id, count); err != nil {
		return err
	}

	_, err := p.steps.Wait(context.WithoutCancel(ctx), id)
	return err
}

func consumeKafka(ctx context.Context, p *program, count int, done func()) error {
	topic := "orders-" + rand.Text()
	broker, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, topic))
	if err != nil {
		return err
	}
	defer broker.Close()

	brokers := kgo.SeedBrokers(broker.ListenAddrs()...)
	producer, err := kgo.NewClient(brokers)
	if err != nil {
		return err
	}
	defer producer.Close()

	records := make([]*kgo.Record, count)
	for i := range records {
		records[i] = &kgo.Record{Topic: topic, Value: []byte("kettle")}
	}
	if err := producer.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return err
	}

	return franz.Consume(ctx, p.Workflow("kafka"), franz.Options{}, func(ctx context.Context, _ *kgo.Record) error {
		defer done()
		return ship(ctx)
	}, brokers, kgo.ConsumerGroup("shop"), kgo.ConsumeTopics(topic))
}

func consumeNATS(ctx context.Context, p *program, count int, done func()) error {
	dir, err := os.MkdirTemp("", "growth")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)

	server, err := natsd.NewServer(&natsd.Options{DontListen: true, NoSigs: true, JetStream: true, StoreDir: dir})
	if err != nil {
		return err
	}
	server.Start()
	defer server.Shutdown()

	conn, err := nats.Connect("", nats.InProcessServer(server), nats.MaxReconnects(-1), nats.IgnoreAuthErrorAbort())
	if err != nil {
		return err
	}
	defer conn.Close()

	js, _ := jetstream.New(conn) // Only an option can make it fail.
	_, err = js.CreateStream(ctx, jetstream.StreamConfig{Name: "orders", Storage: jetstream.MemoryStorage})
	for i := 0; i < count && err == nil; i++ {
		_, err = js.Publish(ctx, "orders", []byte("kettle"))
	}
	if err != nil {
		return err
	}

	handle := func(ctx context.Context, _ jetstream.Msg) error {
		defer done()
		return ship(ctx)
	}
	consumer := jetstream.ConsumerConfig{Durable: "shop"}
	return natshook.Consume(ctx, p.Workflow("nats"), natshook.Options{}, handle, js, "orders", consumer)
}

func requestStatus(ctx context.Context, _ *program, count int, done func()) error {
	client := adminclient.New(os.Getenv("INTERLOK_HA_SOCKET"))
	for range count {
		if _, err := client.Status(ctx); err != nil {
			return err
		}
		done()
	}
	return nil
}
