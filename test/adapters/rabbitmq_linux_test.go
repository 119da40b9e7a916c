package adapters

import (
	"context"
	"fmt"
	"os"
	"sync"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// consumeRabbitMQ ships the orders of a queue with two workers, and returns each failed one to the broker at once.
func consumeRabbitMQ(ctx context.Context, p *profiler.Profiler) {
	queue, orders := os.Getenv("QUEUE"), p.Workflow("orders")
	if queue == "graceful" {
		orders = p.Workflow("orders", profiler.Graceful())
	}
	conn := must(amqp.Dial(os.Getenv("AMQP_URL")))
	defer conn.Close()
	channel := must(conn.Channel())
	must(0, channel.Qos(4, 0, false))
	messages := must(channel.ConsumeWithContext(ctx, queue, "", false, false, false, false, nil))
	ship := func(ctx context.Context) error {
		_, err := profiler.Effect(ctx, "ship", "", func(ctx context.Context, _ string) (any, error) {
			return nil, callCarrier(ctx, profiler.ID(ctx))
		})
		return err
	}
	var workers sync.WaitGroup
	for range 2 {
		workers.Go(func() {
			for m := range messages {
				if orders.Deliver(ctx, m.MessageId, ship) == nil {
					must(0, m.Ack(false))
				} else if ctx.Err() == nil { // otherwise the end of the connection returns it
					must(0, m.Nack(false, true))
				}
			}
		})
	}
	workers.Wait()
}

// A quorum queue of RabbitMQ 4 drops a message after 20 deliveries by default. Orders arrive while each switchover
// waits for a slow effect.
func TestSwitchoversDoNotUseUpDeliveries(t *testing.T) {
	if system.Test(t); !lab.Full() {
		t.Skip("it starts RabbitMQ, and needs -full")
	}
	url := startRabbitMQ(t)
	for _, queue := range []string{"default", "graceful"} {
		t.Run(queue, func(t *testing.T) {
			t.Parallel()
			s := &shop{t: t, carrier: newCarrier(t)}
			publish := s.quorumQueue(url, queue)
			s.source.command = []string{must(os.Executable()), serviceWord, "RabbitMQ"}
			s.source.env = []string{"AMQP_URL=" + url, "QUEUE=" + queue}
			s.cluster = lab.New(t, "failover.delay=400", "failover.retries=10", "failover.quorum=2")
			s.start("a", "b", "c")
			for range 10 {
				s.awaitGreen()
				s.switchOverBesideSlowEffect(publish)
			}
			s.judge("after ten switchovers")
		})
	}
}

// quorumQueue declares a queue, and returns a function that publishes an order to it.
func (s *shop) quorumQueue(url, name string) (publish func()) {
	conn, err := amqp.Dial(url)
	check(s.t, err)
	s.t.Cleanup(func() { _ = conn.Close() })
	channel, err := conn.Channel()
	check(s.t, err)
	limited := amqp.Table{"x-queue-type": "quorum", "x-delivery-limit": 20}
	_, err = channel.QueueDeclare(name, true, false, false, false, limited)
	check(s.t, err)
	return func() {
		m := amqp.Publishing{MessageId: fmt.Sprint(plain, "-", s.placed.Add(1))}
		s.carrier.expect(m.MessageId, func() {})
		if err := channel.PublishWithContext(s.t.Context(), "", name, false, false, m); err != nil {
			s.t.Error(err)
		}
	}
}

// switchOverBesideSlowEffect returns when all orders have arrived. The carrier answers the first one only after nine
// more have been published, which takes 3.6 s.
func (s *shop) switchOverBesideSlowEffect(publish func()) {
	before := int(s.placed.Load())
	s.carrier.mu.Lock()
	s.carrier.trap = func(string) {
		for range 9 {
			publish()
			time.Sleep(400 * time.Millisecond)
		}
	}
	s.carrier.mu.Unlock()
	publish()
	lab.Wait(s.t, "the slow effect", patience, func() bool { return len(s.carrier.received()) > before })
	s.cluster.Do("switchover", "--no-wait", "--socket", s.cluster.Socket(s.cluster.Settled(patience).Name))
	lab.Wait(s.t, "all orders", patience, func() bool { return len(s.carrier.received()) == before+10 })
}
