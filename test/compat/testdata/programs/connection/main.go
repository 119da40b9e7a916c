// This program lends its connection to natshook.Consume, and also uses it for a subscription and a request. It contains
// its server, and the way from that server is blocked for a while.
package main

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/natshook"
	"github.com/interlok-ha/interlok-ha/test/compat/testdata/programs/world"
)

const pause = 8 * time.Second

func main() {
	ctx := context.Background()
	url := startServer()
	other := world.Must(nats.Connect(url))
	world.Must(other.Subscribe("stock", func(m *nats.Msg) { _ = m.Respond([]byte("in stock")) }))
	publisher := world.Must(jetstream.New(other))
	world.Must(publisher.CreateStream(ctx, jetstream.StreamConfig{Name: "orders", Storage: jetstream.MemoryStorage}))

	// The server has a second address, so that the client has another one to try.
	line := new(line)
	conn := world.Must(nats.Connect(url+","+strings.Replace(url, "127.0.0.1", "localhost", 1),
		nats.SetCustomDialer(line), nats.MaxReconnects(-1), nats.IgnoreAuthErrorAbort()))
	prices := world.Must(conn.SubscribeSync("prices"))

	orders := world.Must(profiler.Connect(ctx)).Workflow("orders")
	handle := func(context.Context, jetstream.Msg) error { return nil }
	go func() {
		config := jetstream.ConsumerConfig{Durable: "shop"}
		js := world.Must(jetstream.New(conn))
		world.Must(0, natshook.Consume(ctx, orders, natshook.Options{}, handle, js, "orders", config))
	}()
	for !isPulling(ctx, publisher) {
		time.Sleep(20 * time.Millisecond)
	}

	blocked, unblock := context.WithTimeout(ctx, pause)
	defer unblock()
	line.block(blocked)
	world.Must(0, other.Publish("prices", []byte("17")))
	world.Must(0, other.Flush())

	// The server sends the price before the response.
	_, err := conn.Request("stock", nil, time.Minute)
	arrived, _, _ := prices.Pending()
	fmt.Println("the request is answered:", err == nil)
	fmt.Println("prices that have arrived:", arrived)
	world.Serve(http.NotFoundHandler())
}

func startServer() (url string) {
	options := server.Options{Host: "127.0.0.1", Port: server.RANDOM_PORT, JetStream: true, StoreDir: ".", NoSigs: true}
	natsd := world.Must(server.NewServer(&options))
	natsd.Start()
	natsd.ReadyForConnections(time.Minute)
	return natsd.ClientURL()
}

func isPulling(ctx context.Context, js jetstream.JetStream) bool {
	consumer, err := js.Consumer(ctx, "orders", "shop")
	return err == nil && consumer.CachedInfo().NumWaiting > 0
}

// line makes the connections of the program.
type line struct{ first *blockableConn }

func (l *line) Dial(network, address string) (net.Conn, error) {
	conn, err := net.Dial(network, address)
	if err != nil || l.first != nil {
		return conn, err
	}
	l.first = &blockableConn{Conn: conn, closed: make(chan struct{})}
	return l.first, nil
}

// block holds back what the server sends on the first connection, until ctx ends.
func (l *line) block(ctx context.Context) { l.first.until.Store(&ctx) }

type blockableConn struct {
	net.Conn
	until    atomic.Pointer[context.Context]
	isClosed atomic.Bool
	closed   chan struct{}
}

func (c *blockableConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	until := c.until.Load()
	if until == nil {
		return n, err
	}

	select {
	case <-(*until).Done():
		return n, err
	case <-c.closed:
		return 0, net.ErrClosed
	}
}

func (c *blockableConn) Close() error {
	if !c.isClosed.Swap(true) {
		close(c.closed)
	}
	return c.Conn.Close()
}
