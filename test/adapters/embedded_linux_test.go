package adapters

import (
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"sync/atomic"
	"testing"
	"time"

	wm "github.com/ThreeDotsLabs/watermill"
	"github.com/ThreeDotsLabs/watermill/message"
	"github.com/ThreeDotsLabs/watermill/pubsub/gochannel"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	pb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/interlok-ha/interlok-ha/ha"
	"github.com/interlok-ha/interlok-ha/ha/hatest"
	"github.com/interlok-ha/interlok-ha/instance"
	"github.com/interlok-ha/interlok-ha/profiler"
	grpchook "github.com/interlok-ha/interlok-ha/profiler/grpc"
	"github.com/interlok-ha/interlok-ha/profiler/watermill"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// This file runs grpc.Deliver and watermill.Deliver in programs with package ha.

// till is a gRPC service that replies with the receipt of a charge.
type till struct {
	pb.UnimplementedTestServiceServer
	charges atomic.Int32
}

func (s *till) UnaryCall(ctx context.Context, _ *pb.SimpleRequest) (*pb.SimpleResponse, error) {
	receipt, err := profiler.Effect(ctx, "charge", "", func(context.Context, string) (string, error) {
		return fmt.Sprint("r-", s.charges.Add(1)), nil
	})
	return &pb.SimpleResponse{Username: receipt}, err
}

// serve starts a server, and returns its client.
func (s *till) serve(t *testing.T, p *profiler.Profiler) pb.TestServiceClient {
	options := grpchook.Options{Caller: func(context.Context) string { return "ann" }}
	server := grpc.NewServer(grpc.UnaryInterceptor(grpchook.Deliver(p.Workflow("orders"), options)))
	pb.RegisterTestServiceServer(server, s)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(server.Stop)

	conn, err := grpc.NewClient(listener.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	check(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	return pb.NewTestServiceClient(conn)
}

func TestDeliverEmbeddedGRPC(t *testing.T) {
	onlyAtNight(t)
	c := hatest.New(t, 3, ha.Config{Lease: 4 * time.Second}, nil)
	var service till
	clients := map[string]pb.TestServiceClient{}
	for _, i := range c.Instances() {
		clients[i.Name] = service.serve(t, i.Profiler())
	}

	ctx := metadata.AppendToOutgoingContext(t.Context(), "idempotency-key", "o-17")
	for range 3 {
		_, err := clients[c.Slaves()[0].Name].UnaryCall(ctx, new(pb.SimpleRequest))
		if status.Code(err) != codes.Unavailable {
			t.Errorf("answer of a slave = %v, want Unavailable", err)
		}

		reply, err := clients[c.Master().Name].UnaryCall(ctx, new(pb.SimpleRequest))
		if reply.GetUsername() != "r-1" {
			t.Errorf("answer of the master = %v, %v, want the first receipt", reply, err)
		}
		c.HandOver()
	}
}

// lastingBroker is a broker in memory that outlives the routers that use it.
type lastingBroker struct{ *gochannel.GoChannel }

func (lastingBroker) Close() error { return nil }

// The handover begins during the charge, so the next master has to publish the invoice.
func TestDeliverEmbeddedWatermill(t *testing.T) {
	onlyAtNight(t)
	broker := lastingBroker{gochannel.NewGoChannel(gochannel.Config{Persistent: true}, nil)}
	defer broker.GoChannel.Close()
	invoices, err := broker.Subscribe(t.Context(), "invoices")
	check(t, err)
	options := watermill.Options{Publisher: broker, PoisonTopic: "poison"}

	var charges atomic.Int32
	work := func(term context.Context, master *instance.Master) error {
		bill := func(m *message.Message) ([]*message.Message, error) {
			n, err := profiler.Effect(m.Context(), "charge", "", func(ctx context.Context, _ string) (int32, error) {
				n := charges.Add(1)
				<-term.Done()
				return n, ctx.Err()
			})
			return message.Messages{message.NewMessage(rand.Text(), fmt.Append(nil, "r-", n))}, err
		}

		router := message.NewDefaultRouter(wm.NopLogger{})
		router.AddMiddleware(watermill.Deliver(master.Profiler().Workflow("orders"), options))
		router.AddHandler("bill", "orders", broker, "invoices", broker, bill)
		return router.Run(term)
	}
	c := hatest.New(t, 3, ha.Config{Lease: 4 * time.Second, Work: work}, nil)

	stray := message.NewMessage("o-16", nil)
	_, err = watermill.Deliver(c.Slaves()[0].Profiler().Workflow("orders"), options)(message.PassthroughHandler)(stray)
	if err != nil || stray.Ack() {
		t.Errorf("a slave has returned %v, want a nack without an error", err)
	}

	check(t, broker.Publish("orders", message.NewMessage("o-17", nil)))
	lab.Wait(t, "the charge begins", patience, func() bool { return charges.Load() > 0 })
	c.HandOver()

	if invoice := receive(t, invoices); string(invoice.Payload) != "r-1" {
		t.Errorf("invoice = %s, want that of the first charge", invoice.Payload)
	}
}

func receive(t *testing.T, messages <-chan *message.Message) *message.Message {
	t.Helper()
	select {
	case m := <-messages:
		return m
	case <-time.After(patience):
		t.Fatal("no message arrives")
		return nil
	}
}
