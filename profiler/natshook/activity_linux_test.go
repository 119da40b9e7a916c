package natshook

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
)

// slowLink connects a client over TCP with small buffers to a server that reads at most 200 KB a second.
type slowLink struct {
	// isWrapped hides the socket's type, as a dialer for a proxy does.
	isWrapped bool
	// freezesAfter is how many bytes the server reads.
	freezesAfter int
	testEnded    <-chan struct{}
}

func (l *slowLink) Dial(string, string) (net.Conn, error) {
	listening := net.ListenConfig{Control: smallBuffer(syscall.SO_RCVBUF)}
	listening.SetMultipathTCP(false)
	listener, err := listening.Listen(context.Background(), "tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	defer listener.Close()

	dialer := net.Dialer{Control: smallBuffer(syscall.SO_SNDBUF)}
	client, err := dialer.Dial("tcp", listener.Addr().String())
	if err != nil {
		return nil, err
	}
	server, err := listener.Accept()
	if err != nil {
		return nil, err
	}
	go l.serve(server)

	if l.isWrapped {
		return struct{ net.Conn }{client}, nil
	}
	return client, nil
}

func smallBuffer(option int) func(string, string, syscall.RawConn) error {
	return func(_, _ string, raw syscall.RawConn) error {
		return raw.Control(func(fd uintptr) { _ = syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, option, 8<<10) })
	}
}

func (l *slowLink) serve(conn net.Conn) {
	defer conn.Close()
	fmt.Fprint(conn, "INFO {\"max_payload\":1048576}\r\n")
	for lines := bufio.NewScanner(conn); lines.Scan(); {
		if lines.Text() == "PING" {
			break
		}
	}
	fmt.Fprint(conn, "PONG\r\n")

	const chunk = 2000
	for range l.freezesAfter / chunk {
		if _, err := io.CopyN(io.Discard, conn, chunk); err != nil {
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
	<-l.testEnded
}

func TestWritesThatAdvanceAreNotEnded(t *testing.T) {
	t.Parallel()
	const timeout, total = 1500 * time.Millisecond, 480_000

	var cases sync.WaitGroup // They mostly wait, so they all run at once.
	defer cases.Wait()
	for name, c := range map[string]struct {
		link     slowLink
		messages int
		isEnded  bool
	}{
		"many writes":                    {slowLink{freezesAfter: total}, 12, false},
		"one write outlasts the timeout": {slowLink{freezesAfter: total}, 1, false},
		"a custom dialer":                {slowLink{freezesAfter: total, isWrapped: true}, 12, false},
		"the server freezes":             {slowLink{freezesAfter: total / 4}, 1, true},
	} {
		cases.Go(func() {
			c.link.testEnded = t.Context().Done()
			conn, err := nats.Connect("127.0.0.1:1,127.0.0.1:2", nats.SetCustomDialer(&c.link))
			if err != nil {
				t.Errorf("%s: %v", name, err)
				return
			}
			defer conn.Close()

			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			socket := socketToLeave(conn)
			log := slog.New(slog.DiscardHandler)
			cases.Go(func() { endBlockedWrites(ctx, conn, socket, newActivity(), timeout, log) })

			for i := 0; i < c.messages && err == nil; i++ {
				err = conn.Publish("scans", make([]byte, total/c.messages))
			}

			var want error
			if c.isEnded {
				want = net.ErrClosed
			}
			if !errors.Is(err, want) {
				t.Errorf("%s: Publish returned %v, want %v", name, err, want)
			}
		})
	}
}
