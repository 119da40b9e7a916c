package natshook

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats.go"
)

func TestOptionsOfTheConnectionAreRespected(t *testing.T) {
	for name, c := range map[string]struct {
		option           nats.Option
		servers          int
		givesUp, changes bool
	}{
		"as in the guide": {nats.MaxReconnects(-1), 3, false, true},
		"one server":      {nats.MaxReconnects(-1), 1, false, false},
		"limited tries":   {nats.MaxReconnects(60), 2, true, true},
		"no tries":        {nats.MaxReconnects(0), 3, true, false},
		"no reconnect":    {nats.NoReconnect(), 3, true, false},
	} {
		o := &nats.Options{AllowReconnect: true, MaxReconnect: -1, IgnoreAuthErrorAbort: true}
		if err := c.option(o); err != nil || canGiveUp(o) != c.givesUp || canChangeServer(o, c.servers) != c.changes {
			t.Errorf("%s: gives up %t, changes %t, error %v; want %t, %t and nil",
				name, canGiveUp(o), canChangeServer(o, c.servers), err, c.givesUp, c.changes)
		}
	}
}

// pausingServer answers only pings. On its first connection, it pauses before it answers the second one and all
// that follow; the first ping is part of the handshake.
type pausingServer struct{ pause time.Duration }

func (s *pausingServer) Dial(string, string) (net.Conn, error) {
	client, server := net.Pipe()
	pause := s.pause
	s.pause = 0

	go func() {
		defer server.Close()
		fmt.Fprint(server, "INFO {}\r\n")
		pings := 0
		resumesAt := time.Now()
		for lines := bufio.NewScanner(server); lines.Scan(); {
			if lines.Text() != "PING" {
				continue
			}
			pings++
			if pings == 2 {
				resumesAt = time.Now().Add(pause)
			}
			// The server goes on reading, because a write to a pipe would block the client.
			time.AfterFunc(time.Until(resumesAt), func() { fmt.Fprint(server, "PONG\r\n") })
		}
	}()
	return client, nil
}

// emptyTimerPool empties the sync.Pool in which the client keeps timers, because a timer must not enter or leave a
// bubble of synctest. That takes two collections.
func emptyTimerPool() {
	runtime.GC()
	runtime.GC()
}

func TestOnlyALongSilenceForcesAReconnect(t *testing.T) {
	defer emptyTimerPool()
	const one, two = "127.0.0.1:1", "127.0.0.1:1,127.0.0.1:2"
	for name, c := range map[string]struct {
		servers    string
		pause      time.Duration
		reconnects uint64
		// advances is for how many seconds the program's writes advance.
		advances int
	}{
		"a pause":          {two, 29 * time.Second, 0, 0},
		"a dead server":    {two, time.Hour, 1, 0},
		"the only server":  {one, time.Hour, 0, 0},
		"a slow link":      {two, 100 * time.Second, 0, 100},
		"a slow link dies": {two, time.Hour, 1, 40},
	} {
		emptyTimerPool()
		synctest.Test(t, func(t *testing.T) {
			conn, err := nats.Connect(c.servers, nats.SetCustomDialer(&pausingServer{c.pause}))
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()

			server := newActivity()
			for second := range c.advances {
				time.AfterFunc(time.Duration(second)*time.Second, server.note)
			}

			began := time.Now().Add(time.Duration(c.advances) * time.Second)
			leaveSilentServer(t.Context(), conn, server, slog.New(slog.DiscardHandler))
			synctest.Wait()

			reconnects, took := conn.Stats().Reconnects, time.Since(began)
			if reconnects != c.reconnects || took > 30*time.Second {
				t.Errorf("%s: %d reconnects after a silence of %s, want %d within 30 s",
					name, reconnects, took, c.reconnects)
			}
		})
	}
}

func TestTimeoutNamesThePingsIfNothingLeavesADeadServer(t *testing.T) {
	for name, c := range map[string]struct {
		err      error
		interval time.Duration
		servers  int
		advises  bool
	}{
		"one name":          {errUnanswered, nats.DefaultPingInterval, 1, true},
		"a check times out": {context.DeadlineExceeded, nats.DefaultPingInterval, 1, true},
		"no pings":          {errUnanswered, 0, 1, true},
		"frequent pings":    {errUnanswered, 10 * time.Second, 1, false},
		"several addresses": {errUnanswered, nats.DefaultPingInterval, 3, false},
		"another error":     {nats.ErrNoResponders, nats.DefaultPingInterval, 1, false},
	} {
		o := nats.GetDefaultOptions()
		o.PingInterval = c.interval

		got := advisePings(c.err, &o, c.servers)
		if !errors.Is(got, c.err) || strings.Contains(got.Error(), "nats.PingInterval") != c.advises {
			t.Errorf("%s: got %q, want the advice: %t", name, got, c.advises)
		}
	}
}
