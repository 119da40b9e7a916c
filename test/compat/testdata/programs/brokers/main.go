// This program is a broker of Kafka and a server of NATS, which outlast their consumers. It prints both addresses, and
// keeps adding numbered orders. Each order of Kafka is a transaction, and an aborted one follows it.
package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/interlok-ha/interlok-ha/test/compat/testdata/programs/world"
)

func main() {
	ctx := context.Background()
	kafka := kfake.MustCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "orders")).ListenAddrs()[0]
	producer := world.Must(kgo.NewClient(kgo.SeedBrokers(kafka), kgo.TransactionalID("till")))
	produce := func(order []byte, end kgo.TransactionEndTry) {
		world.Must(0, producer.BeginTransaction())
		world.Must(producer.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: order}).First())
		world.Must(0, producer.EndTransaction(ctx, end))
	}
	options := server.Options{Host: "127.0.0.1", Port: server.RANDOM_PORT, JetStream: true, StoreDir: os.Args[1]}
	natsd := world.Must(server.NewServer(&options))
	natsd.Start()
	natsd.ReadyForConnections(time.Minute)
	js := world.Must(jetstream.New(world.Must(nats.Connect(natsd.ClientURL()))))
	world.Must(js.CreateStream(ctx, jetstream.StreamConfig{Name: "orders"}))
	fmt.Println(kafka, natsd.ClientURL())
	for n := 0; ; n++ {
		produce(fmt.Append(nil, n), kgo.TryCommit)
		produce([]byte("aborted"), kgo.TryAbort)
		world.Must(js.Publish(ctx, "orders", fmt.Append(nil, n)))
		time.Sleep(100 * time.Millisecond)
	}
}
