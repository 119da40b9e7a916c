package natshook

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
)

// stallingServer reads nothing for a while after the second ping of its first connection, so that writes block.
type stallingServer struct {
	stall time.Duration
	// isTalking makes the server send messages while it stalls.
	isTalking bool
	dials     atomic.Int32
}

func (s *stallingServer) Dial(string, string) (net.Conn, error) {
	client, server := net.Pipe()
	isFirst := s.dials.Add(1) == 1

	go func() {
		defer server.Close()
		fmt.Fprint(server, "INFO {\"max_payload\":1048576}\r\n")
		lines := bufio.NewScanner(server)
		for pongs := 0; pongs < 2 && lines.Scan(); {
			if lines.Text() == "PING" {
				go fmt.Fprint(server, "PONG\r\n") // The server reads on, because a pipe has no buffer.
				pongs++
			}
		}

		for began := time.Now(); isFirst && time.Since(began) < s.stall; time.Sleep(10 * time.Millisecond) {
			if s.isTalking {
				fmt.Fprint(server, "MSG prices 1 0\r\n\r\n")
			}
		}
		_, _ = io.Copy(io.Discard, server) // It ends with the connection.
	}()
	return client, nil
}

// This test uses the real clock, because that of synctest stands still while a goroutine waits for a lock.
func TestOnlyALongSilenceEndsABlockedWrite(t *testing.T) {
	t.Parallel()
	const one, two = "127.0.0.1:1", "127.0.0.1:1,127.0.0.1:2"
	const timeout = time.Second
	for name, c := range map[string]struct {
		servers string
		server  *stallingServer
		isEnded bool
	}{
		"a dead server":   {two, &stallingServer{stall: 10 * timeout}, true},
		"a pause":         {two, &stallingServer{stall: timeout / 4}, false},
		"a slow server":   {two, &stallingServer{stall: 2 * timeout, isTalking: true}, false},
		"the only server": {one, &stallingServer{stall: 2 * timeout}, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			reconnected := make(chan struct{})
			conn, err := nats.Connect(c.servers, nats.SetCustomDialer(c.server),
				nats.ReconnectHandler(func(*nats.Conn) { close(reconnected) }))
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()

			err = conn.Flush() // After that, the client has begun to read.
			if err != nil {
				t.Fatal(err)
			}

			ctx, cancel := context.WithCancel(t.Context())
			var watcher sync.WaitGroup
			socket := socketToLeave(conn)
			log := slog.New(slog.DiscardHandler)
			watcher.Go(func() { endBlockedWrites(ctx, conn, socket, newActivity(), timeout, log) })
			defer watcher.Wait()
			defer cancel()

			err = conn.Publish("prices", make([]byte, 64<<10)) // That is more than the client buffers.
			if (err != nil) != c.isEnded {
				t.Fatalf("the write returned %v, want it to be ended: %t", err, c.isEnded)
			}

			if c.isEnded {
				select {
				case <-reconnected:
				case <-time.After(5 * time.Second):
					t.Errorf("the client is %s, want a reconnect", conn.Status())
				}
			}
		})
	}
}
