package adapters

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	wm "github.com/ThreeDotsLabs/watermill"
	"github.com/ThreeDotsLabs/watermill-amqp/v3/pkg/amqp"
	"github.com/ThreeDotsLabs/watermill/message"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/twmb/franz-go/pkg/kgo"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	pb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/metadata"

	"github.com/interlok-ha/interlok-ha/test/lab"
)

// source is where the orders of a service come from.
type source struct {
	command []string
	env     []string
	// send makes one attempt to place an order. After nil, the caller relies on the order and never repeats it.
	send func(ctx context.Context, order string) error
	// broker says that send stores the order in a broker, which repeats it as needed.
	broker bool
	// delivers says that the service uses Step.Deliver, so that only the failure of a master may repeat an effect.
	delivers bool
}

func ownCommand(adapter string) []string { return []string{os.Args[0], serviceWord, adapter} }

func wrapSource(_ *testing.T, c *carrier) source {
	return source{
		command: ownCommand("Wrap"),
		send:    func(ctx context.Context, order string) error { return post(ctx, "http://"+c.master(), order, order) },
	}
}

// middlewareSource also checks each answer, which has to contain the receipt of the order's first charge.
func middlewareSource(t *testing.T, c *carrier) source {
	send := func(ctx context.Context, order string) error {
		r, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+c.master(), strings.NewReader(order))
		if err != nil {
			return err
		}
		r.Header.Set("Account", "north")
		r.Header.Set("Idempotency-Key", order)
		resp, err := http.DefaultClient.Do(r)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		receipt, err := io.ReadAll(resp.Body)
		if err != nil || resp.StatusCode != http.StatusCreated {
			return cmp.Or(err, errors.New(resp.Status))
		}
		if ids := c.received()[order]; len(ids) == 0 || !strings.HasSuffix(ids[0], " for "+string(receipt)) {
			t.Errorf("%s is answered with %q, and has arrived as %q", order, receipt, ids)
		}
		return nil
	}
	return source{command: ownCommand("Middleware"), send: send, delivers: true}
}

func natsSource(t *testing.T, _ *carrier) source {
	url := startNATS(t, 1, "").url
	conn, err := nats.Connect(url)
	check(t, err)
	t.Cleanup(conn.Close)
	js, err := jetstream.New(conn)
	check(t, err)
	stream, err := js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "orders", Subjects: []string{"orders"}})
	check(t, err)
	_, err = stream.CreateConsumer(t.Context(), jetstream.ConsumerConfig{Durable: "shop", AckWait: 2 * time.Second})
	check(t, err)
	return source{
		command:  ownCommand("NATS"),
		env:      []string{"NATS_URL=" + url},
		broker:   true,
		delivers: true,
		send: func(ctx context.Context, order string) error {
			_, err := js.Publish(ctx, "orders", []byte(order), jetstream.WithMsgID(order))
			return err
		},
	}
}

func grpcSource(t *testing.T, c *carrier) source {
	var clients sync.Map // a connection to each master, by its address
	t.Cleanup(func() {
		for _, conn := range clients.Range {
			conn.(*grpc.ClientConn).Close()
		}
	})
	send := func(ctx context.Context, order string) error {
		address := c.master()
		conn, ok := clients.Load(address)
		if !ok {
			plainText := grpc.WithTransportCredentials(insecure.NewCredentials())
			fresh, err := grpc.NewClient("passthrough:///"+address, plainText)
			if err != nil {
				return err
			}
			if conn, ok = clients.LoadOrStore(address, fresh); ok {
				fresh.Close()
			}
		}
		ctx = metadata.AppendToOutgoingContext(ctx, "idempotency-key", order)
		client := pb.NewTestServiceClient(conn.(*grpc.ClientConn))
		_, err := client.UnaryCall(ctx, &pb.SimpleRequest{Payload: &pb.Payload{Body: []byte(order)}})
		return err
	}
	return source{command: ownCommand("gRPC"), send: send, delivers: true}
}

func watermillSource(t *testing.T, c *carrier) source {
	if !lab.Full() {
		return source{command: ownCommand("Watermill"), send: wrapSource(t, c).send, delivers: true}
	}
	url := startRabbitMQ(t)
	cfg := amqp.NewDurableQueueConfig(url)
	cfg.Publish.ConfirmDelivery = true
	queue, err := amqp.NewSubscriber(cfg, wm.NopLogger{})
	check(t, err)
	check(t, queue.SubscribeInitialize("orders"))
	check(t, queue.Close())
	publisher, err := amqp.NewPublisher(cfg, wm.NopLogger{})
	check(t, err)
	t.Cleanup(func() { publisher.Close() })
	return source{
		command:  ownCommand("Watermill"),
		env:      []string{"AMQP_URL=" + url},
		broker:   true,
		delivers: true,
		send: func(_ context.Context, order string) error {
			return publisher.Publish("orders", message.NewMessage(order, []byte(order)))
		},
	}
}

func kafkaSource(t *testing.T, _ *carrier) source {
	program := filepath.Join(t.TempDir(), "kafka")
	command(t, exec.Command("go", "build", "-C", "../../examples/kafka", "-trimpath", "-o", program))
	address := startKafka(t, 1, false).addresses[0]
	client, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.DefaultProduceTopic("orders"))
	check(t, err)
	t.Cleanup(client.Close)
	return source{
		command:  []string{program},
		env:      []string{"KAFKA_BROKERS=" + address},
		delivers: true,
		broker:   true,
		send: func(ctx context.Context, order string) error {
			return client.ProduceSync(ctx, kgo.KeyStringRecord(order, order)).FirstErr()
		},
	}
}
