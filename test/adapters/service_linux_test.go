package adapters

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	wm "github.com/ThreeDotsLabs/watermill"
	"github.com/ThreeDotsLabs/watermill-amqp/v3/pkg/amqp"
	"github.com/ThreeDotsLabs/watermill/message"
	"github.com/ThreeDotsLabs/watermill/message/router/middleware"
	"google.golang.org/grpc"
	pb "google.golang.org/grpc/interop/grpc_testing"

	"github.com/interlok-ha/interlok-ha/profiler"
	grpchook "github.com/interlok-ha/interlok-ha/profiler/grpc"
	"github.com/interlok-ha/interlok-ha/profiler/httphook"
	"github.com/interlok-ha/interlok-ha/profiler/watermill"
)

// This file is the command that the instances run, except for Kafka, whose command is examples/kafka.

// serviceWord is the first argument with which the test's own program becomes that command.
const serviceWord = "service"

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

// serve runs the service with the named adapter until it gets SIGTERM.
func serve(adapter string) {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	switch adapter {
	case "Middleware":
		serveHTTP(ctx, must(profiler.Connect(ctx)))
	case "NATS":
		consumeNATS(ctx, must(profiler.Connect(ctx)))
	case "Batches":
		consumeBatches(ctx, must(profiler.Connect(ctx)))
	case "RabbitMQ":
		consumeRabbitMQ(ctx, must(profiler.Connect(ctx)))
	case "gRPC":
		serveGRPC(ctx, must(profiler.Connect(ctx)))
	case "Watermill":
		route(ctx, must(profiler.Connect(ctx)))
	case "Wrap":
		serveWrapped(ctx, must(profiler.Connect(ctx)))
	}
}

// listen opens a port, and sends its address to the carrier.
func listen(ctx context.Context) net.Listener {
	l := must(net.Listen("tcp", "127.0.0.1:0"))
	must(0, post(ctx, os.Getenv("CARRIER_URL")+"/address", "", l.Addr().String()))
	return l
}

// serveUntil serves requests until ctx ends, and lets those in progress finish.
func serveUntil(ctx context.Context, l net.Listener, h http.Handler) {
	server := &http.Server{Handler: h}
	go func() { _ = server.Serve(l) }()
	<-ctx.Done()
	must(0, server.Shutdown(context.WithoutCancel(ctx)))
}

// post sends a text, and fails unless the answer is 200.
func post(ctx context.Context, url, id, text string) error {
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, url, strings.NewReader(text))
	if err != nil {
		return err
	}
	r.Header.Set(httphook.Header, id)
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if _, err := io.Copy(io.Discard, resp.Body); err != nil || resp.StatusCode == http.StatusOK {
		return err
	}
	return fmt.Errorf("the answer is %s", resp.Status)
}

func callCarrier(ctx context.Context, order string) error {
	return post(ctx, os.Getenv("CARRIER_URL"), profiler.ID(ctx), order)
}

// serveWrapped ships each order with the plain hook points: a workflow with Once, and a producer without any option.
// Only for one kind of order does it stop when its caller has left.
func serveWrapped(ctx context.Context, p *profiler.Profiler) {
	orders, ship := p.Workflow("orders", profiler.Once()), p.Producer("ship")
	serveUntil(ctx, listen(ctx), http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx, order := r.Context(), httphook.ID(r)
		_, _ = io.Copy(io.Discard, r.Body) // Only then does the server notice that a caller has left.
		if !strings.HasPrefix(order, abandoned) {
			ctx = context.WithoutCancel(ctx)
		}

		err := orders.Do(ctx, order, func(ctx context.Context) error {
			return ship.Do(ctx, "", func(ctx context.Context) error { return callCarrier(ctx, order) })
		})
		if duplicate, ok := errors.AsType[*profiler.DuplicateError](err); ok && duplicate.Done {
			return
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		}
	}))
}

// orderService takes orders. Its method is borrowed from gRPC's test service, which saves generating code.
type orderService struct {
	pb.UnimplementedTestServiceServer
}

func (orderService) UnaryCall(ctx context.Context, r *pb.SimpleRequest) (*pb.SimpleResponse, error) {
	_, err := fulfil(ctx, string(r.GetPayload().GetBody()))
	return new(pb.SimpleResponse), err
}

func serveGRPC(ctx context.Context, p *profiler.Profiler) {
	options := grpchook.Options{Caller: func(context.Context) string { return "north" }}
	server := grpc.NewServer(grpc.UnaryInterceptor(grpchook.Deliver(p.Workflow("orders"), options)))
	pb.RegisterTestServiceServer(server, orderService{})

	listener := listen(ctx)
	go func() { _ = server.Serve(listener) }()
	<-ctx.Done()
	server.GracefulStop()
}

// route passes each message on to the carrier, until ctx ends.
func route(ctx context.Context, p *profiler.Profiler) {
	var in message.Subscriber = pushed{listen(ctx)}
	if url := os.Getenv("AMQP_URL"); url != "" {
		in = must(amqp.NewSubscriber(amqp.NewDurableQueueConfig(url), wm.NopLogger{}))
	}

	router := must(message.NewRouter(message.RouterConfig{}, wm.NewStdLogger(false, false)))
	options := watermill.Options{Publisher: noPoison{}, PoisonTopic: "poison"}
	router.AddMiddleware(middleware.Timeout(time.Minute), watermill.Deliver(p.Workflow("orders"), options))
	router.AddConsumerHandler("orders", "orders", in, func(m *message.Message) error {
		_, err := profiler.Effect(m.Context(), "ship", "", func(ctx context.Context, _ string) (any, error) {
			return nil, callCarrier(ctx, string(m.Payload))
		})
		return err
	})
	must(0, router.Run(ctx))
}

// noPoison is the publisher of a poison topic that no order may reach.
type noPoison struct{}

func (noPoison) Publish(string, ...*message.Message) error {
	return errors.New("an order was poisoned")
}

func (noPoison) Close() error { return nil }

// pushed is a subscriber to which the test pushes messages over HTTP. The answer is the ack or nack.
type pushed struct{ net.Listener }

func (p pushed) Subscribe(ctx context.Context, _ string) (<-chan *message.Message, error) {
	messages := make(chan *message.Message)
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		m := message.NewMessage(httphook.ID(r), []byte(httphook.ID(r)))
		m.SetContext(ctx) // Like a broker's subscriber, it ends the context with the subscription.
		messages <- m
		select {
		case <-m.Acked():
		case <-m.Nacked():
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	})}
	go func() { _ = server.Serve(p.Listener) }()
	context.AfterFunc(ctx, func() {
		_ = server.Shutdown(context.WithoutCancel(ctx)) // it returns when no handler sends any more
		close(messages)
	})
	return messages, nil
}
