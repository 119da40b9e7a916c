package adapters

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	wm "github.com/ThreeDotsLabs/watermill"
	"github.com/ThreeDotsLabs/watermill-amqp/v3/pkg/amqp"
	rabbit "github.com/rabbitmq/amqp091-go"

	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
	"github.com/interlok-ha/interlok-ha/profiler/watermill"
	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// This file runs the example for gRPC, and the guide's program for RabbitMQ as it is printed.

func onlyAtNight(t *testing.T) {
	t.Helper()
	system.Test(t)
	if !lab.Full() {
		t.Skip("it takes long, and needs -full")
	}
}

// buildProgram compiles Go files, and returns the path of their program.
func buildProgram(t *testing.T, files ...[]byte) string {
	t.Helper()
	program := filepath.Join(t.TempDir(), "program")
	args := []string{"build", "-o", program}
	for i, text := range files {
		name := fmt.Sprint(program, i, ".go")
		check(t, os.WriteFile(name, text, 0o600))
		args = append(args, name)
	}

	command(t, exec.Command("go", args...))
	return program
}

// throughTakeovers runs a command on a cluster. It calls round at the start, after a switchover, and after a kill.
func throughTakeovers(t *testing.T, service source, round func(n int)) {
	s := &shop{t: t, carrier: newCarrier(t), source: service}
	s.cluster = lab.New(t, "failover.delay=400", "failover.retries=10", "failover.quorum=2")
	s.start("a", "b", "c")
	s.awaitGreen()
	round(0)

	s.cluster.Do("switchover", "--no-wait", "--socket", s.cluster.Socket(s.cluster.Settled(patience).Name))
	round(1)

	s.awaitGreen()
	s.cluster.Settled(patience).KillHard()
	round(2)
}

func TestDeliverExampleOfGRPC(t *testing.T) {
	onlyAtNight(t)
	dir := t.TempDir()
	build := exec.Command("go", "build", "-C", "../../examples/grpc", "-o", dir, "./...")
	build.Env = append(os.Environ(), "GOWORK=off")
	command(t, build)
	server, client := filepath.Join(dir, "grpc"), filepath.Join(dir, "order")

	address := system.FreeAddr(t)
	order := func(key, item, want string) string {
		out, err := exec.Command(client, address, key, item).CombinedOutput()
		if !strings.Contains(string(out), want) {
			t.Fatalf("order %s of a %s = %q, %v, want %q", key, item, out, err, want)
		}
		return string(out)
	}

	receipt := "receipt-"
	throughTakeovers(t, source{command: []string{server, address}}, func(n int) {
		receipt = order("o-27", "kettle", receipt)
		order("o-27", "lamp", "InvalidArgument")
		order("", "lamp", "needs the metadata idempotency-key")
		order("o-28", "anvil", "FailedPrecondition desc = the carrier takes no anvils")
		order(fmt.Sprint("new-", n), "lamp", "receipt-")
	})
}

func TestDeliverGuideToRabbitMQ(t *testing.T) {
	onlyAtNight(t)
	program := buildProgram(t, goFiles(t, "hooks.md", 4)[0], goFiles(t, "brokers.md", 3)[2])
	url := startRabbitMQ(t)
	checkLossyOptions(t, url)

	conn, err := rabbit.Dial(url)
	check(t, err)
	defer conn.Close()
	channel, err := conn.Channel()
	check(t, err)
	publish := func(uuid, item string) {
		// A quorum queue adds such a number to each message that it delivers again.
		headers := rabbit.Table{"_watermill_message_uuid": uuid, "x-delivery-count": int64(1)}
		m := rabbit.Publishing{Headers: headers, Body: []byte(item)}
		check(t, channel.PublishWithContext(t.Context(), "", "orders", false, false, m))
	}

	throughTakeovers(t, source{command: []string{program}, env: []string{"AMQP_URL=" + url}}, func(n int) {
		lab.Wait(t, "the program declares its queues", patience, func() bool { return depth(t, conn, "orders") >= 0 })
		publish("o-17", "kettle")
		publish(fmt.Sprint("lamp-", n), "lamp")
		publish(fmt.Sprint("piano-", n), "piano")

		// The orders are handled one by one, so the piano is the last.
		lab.Wait(t, "the piano is poisoned", patience, func() bool {
			m, _, err := channel.Get("poison", true)
			check(t, err)
			return m.Headers["_watermill_message_uuid"] == fmt.Sprint("piano-", n)
		})
		if got := depth(t, conn, "invoices"); got != n+2 {
			t.Errorf("invoices after round %d = %d, want %d", n, got, n+2)
		}
	})
}

// depth returns the number of messages in a queue, or -1 if there is no such queue.
func depth(t *testing.T, conn *rabbit.Connection, name string) int {
	channel, err := conn.Channel()
	check(t, err)
	defer channel.Close()

	queue, err := channel.QueueDeclarePassive(name, true, false, false, false, nil)
	if err != nil {
		return -1
	}
	return queue.Messages
}

// ownMarshaler stands for a marshaler that accepts the headers of a quorum queue.
type ownMarshaler struct{ amqp.DefaultMarshaler }

// checkLossyOptions checks that Deliver refuses each option of watermill-amqp that loses messages.
func checkLossyOptions(t *testing.T, url string) {
	p, _ := profilertest.New(t)

	quorum := rabbit.Table{"x-queue-type": "quorum"}
	for _, c := range []struct {
		change func(*amqp.Config)
		// want is a part of the panic, or empty if there is none.
		want string
	}{
		{func(*amqp.Config) {}, ""},
		{func(c *amqp.Config) { c.Publish.ConfirmDelivery = false }, "ConfirmDelivery"},
		{func(c *amqp.Config) { c.Consume.NoRequeueOnNack = true }, "NoRequeueOnNack"},
		{func(c *amqp.Config) { c.Queue.Arguments = quorum }, "Marshaler"},
		{func(c *amqp.Config) { c.Queue.Arguments, c.Marshaler = quorum, ownMarshaler{} }, ""},
	} {
		config := amqp.NewDurableQueueConfig(url)
		config.Publish.ConfirmDelivery = true
		c.change(&config)
		publisher, err := amqp.NewPublisher(config, wm.NopLogger{})
		check(t, err)

		refusal := func() (text string) {
			defer func() { text, _ = recover().(string) }()
			watermill.Deliver(p.Workflow("orders"), watermill.Options{Publisher: publisher, PoisonTopic: "poison"})
			return ""
		}()
		if !strings.Contains(refusal, c.want) || (refusal == "") != (c.want == "") {
			t.Errorf("the panic is %q, want one with %q", refusal, c.want)
		}
		check(t, publisher.Close())
	}
}
