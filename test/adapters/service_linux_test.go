package adapters

import (
	"cmp"
	"context"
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
	"google.golang.org/grpc/health/grpc_health_v1"

	"github.com/interlok-ha/interlok-ha/profiler"
	grpchook "github.com/interlok-ha/interlok-ha/profiler/grpc"
	"github.com/interlok-ha/interlok-ha/profiler/httphook"
	"github.com/interlok-ha/interlok-ha/profiler/watermill"
)

// This file is the command that the instances run, except for Kafka, whose command is examples/kafka.

// serviceWord is the first argument with which the test's own program becomes that command.
const serviceWord = "service"

type service struct {
	grpc_health_v1.UnimplementedHealthServer
	orders, ship *profiler.Step
	listener     net.Listener
}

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
	default:
		serveOnce(ctx, adapter)
	}
}

// serveOnce runs a service whose adapter works with Once and Fence.
func serveOnce(ctx context.Context, adapter string) {
	p := must(profiler.New(profiler.Config{Plugins: must(profiler.Open("failover", profiler.PluginConfig{}))}))
	go func() { _ = p.Run(context.WithoutCancel(ctx)) }()
	s := &service{
		orders:   p.Workflow("orders", profiler.Once()),
		ship:     p.Producer("ship", profiler.Fence()),
		listener: listen(ctx),
	}
	switch adapter {
	case "HTTP":
		serveUntil(ctx, s.listener, httphook.Handler(s.orders, nil, s))
	case "gRPC":
		server := grpc.NewServer(grpc.UnaryInterceptor(grpchook.UnaryServer(s.orders, nil)))
		grpc_health_v1.RegisterHealthServer(server, s)
		go func() { _ = server.Serve(s.listener) }()
		<-ctx.Done()
		server.GracefulStop()
	case "Watermill":
		s.route(ctx)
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

// post sends a text, and fails unless the answer is 200, or says that the message is done.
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
	done := resp.StatusCode == http.StatusConflict && resp.Header.Get("Retry-After") == ""
	if _, err := io.Copy(io.Discard, resp.Body); err != nil || resp.StatusCode == http.StatusOK || done {
		return err
	}
	return fmt.Errorf("the answer is %s", resp.Status)
}

func callCarrier(ctx context.Context, order string) error {
	return post(ctx, os.Getenv("CARRIER_URL"), profiler.ID(ctx), order)
}

// handle ships an order. Only for one kind does it stop when its caller has left.
func (s *service) handle(ctx context.Context, order string) error {
	if !strings.HasPrefix(order, abandoned) {
		ctx = context.WithoutCancel(ctx)
	}
	return s.ship.Do(ctx, "", func(ctx context.Context) error { return callCarrier(ctx, order) })
}

func (s *service) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	order, err := io.ReadAll(r.Body)
	if err == nil {
		err = s.handle(r.Context(), string(order))
	}
	switch {
	case err == nil:
		for range 1000 { // more than the server's own buffer holds
			fmt.Fprintln(w, "a line of the delivery note")
		}
	case r.Context().Err() == nil:
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	}
}

// Check takes an order. The method is borrowed from gRPC's health service, which saves generating code.
func (s *service) Check(
	ctx context.Context, r *grpc_health_v1.HealthCheckRequest,
) (*grpc_health_v1.HealthCheckResponse, error) {
	return &grpc_health_v1.HealthCheckResponse{}, s.handle(ctx, r.GetService())
}

// route passes each message on to the carrier, until ctx ends.
func (s *service) route(ctx context.Context) {
	var in message.Subscriber = pushed{s.listener}
	if url := os.Getenv("AMQP_URL"); url != "" {
		in = must(amqp.NewSubscriber(amqp.NewDurableQueueConfig(url), wm.NopLogger{}))
	}
	router := must(message.NewRouter(message.RouterConfig{}, wm.NewStdLogger(false, false)))
	router.AddMiddleware(watermill.Middleware(s.orders, nil), middleware.Timeout(time.Minute))
	router.AddPublisherDecorators(watermill.Publisher(s.ship))
	router.AddHandler("orders", "orders", in, "parcels", carrierPublisher{}, message.PassthroughHandler)
	must(0, router.Run(ctx))
}

type carrierPublisher struct{}

func (carrierPublisher) Publish(_ string, messages ...*message.Message) (err error) {
	for _, m := range messages {
		err = cmp.Or(err, callCarrier(m.Context(), string(m.Payload)))
	}
	return err
}

func (carrierPublisher) Close() error { return nil }

// pushed is a subscriber to which the test pushes messages over HTTP. The answer is the ack or nack.
type pushed struct{ net.Listener }

func (p pushed) Subscribe(ctx context.Context, _ string) (<-chan *message.Message, error) {
	messages := make(chan *message.Message)
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		m := message.NewMessage(httphook.ID(r), []byte(httphook.ID(r)))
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
