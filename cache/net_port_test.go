package cache

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/interlok-ha/interlok-ha/cache/internal/frame"
	"github.com/interlok-ha/interlok-ha/cache/internal/secure"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// Silent connections are closed after the handshake's timeout, and do not keep a new connection out.
func TestPortSilence(t *testing.T) {
	gossipBubble(t, func(t *testing.T, n *gossipNet) {
		node := gossipStart(t, n.host(1), 1, nil)
		defer node.stop()
		from := n.host(2)
		dial := func() net.Conn {
			c, err := from.Dial(t.Context(), node.host.addr())
			if err != nil {
				t.Fatal(err)
			}
			passTime(time.Microsecond)
			return c
		}

		// Silent connections take all places, and are still too new to be displaced.
		var silent []net.Conn
		for range secure.MaxUnauthenticated {
			silent = append(silent, dial())
		}
		if _, err := dial().Read(make([]byte, 1)); err == nil {
			t.Error("read on a connection above the limit = nil, want an error")
		}
		if got := node.Status().Counters.RefusedBusy; got != 1 {
			t.Errorf("RefusedBusy is %d, want 1", got)
		}

		// A second later, a new connection displaces one of them.
		passTime(time.Second)
		if _, err := dial().Write([]byte(streamMagic)); err != nil {
			t.Errorf("write on a new connection = %v, want nil", err)
		}

		passTime(2 * secure.HandshakeTimeout)
		for _, c := range silent {
			if _, err := c.Read(make([]byte, 1)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
				t.Errorf("read on a silent connection = %v, want it closed by the cache", err)
			}
		}

		// The refused and the displaced connection count as busy. All others have timed out, including the new one.
		if got := node.Status().Counters; got.RefusedBusy != 2 || got.RefusedSlow != secure.MaxUnauthenticated {
			t.Errorf("counters = %+v, want 2 busy and %d slow", got, secure.MaxUnauthenticated)
		}
		if w := node.log.warnings(t); len(w) != 2 {
			t.Errorf("got %d warnings, want one for each of the two causes: %s", len(w), w)
		}
	})
}

// Gossip checks the key only after it has read a whole message. Its connections therefore count towards the limit of
// unauthenticated connections until they end.
func TestPortLimitsGossip(t *testing.T) {
	t.Parallel()
	gossipBubble(t, func(t *testing.T, n *gossipNet) {
		node := gossipStart(t, n.host(1), 1, nil)
		defer node.stop()
		from := n.host(2)

		// crowd opens connections that send one byte of gossip, and returns how many of them stay open.
		crowd := func(size int) (open int) {
			var ended atomic.Int64
			for range size {
				c, err := from.Dial(t.Context(), node.host.addr())
				if err != nil {
					t.Fatal(err)
				}
				go func() {
					_, _ = c.Write([]byte{secure.FirstGossip})
					_, _ = io.Copy(io.Discard, c)
					ended.Add(1)
				}()
				passTime(time.Millisecond)
			}
			return size - int(ended.Load())
		}

		many := system.Count(2, 10) * secure.MaxUnauthenticated
		if open := crowd(many); open != secure.MaxUnauthenticated {
			t.Errorf("%d of %d connections are open, want %d", open, many, secure.MaxUnauthenticated)
		}

		passTime(time.Minute)
		if open := crowd(secure.MaxUnauthenticated); open != secure.MaxUnauthenticated {
			t.Errorf("after the first crowd has ended, %d connections are open, want %d",
				open, secure.MaxUnauthenticated)
		}

		if got, want := node.Status().Counters.RefusedBusy, uint64(many-secure.MaxUnauthenticated); got != want {
			t.Errorf("RefusedBusy is %d, want %d", got, want)
		}
		passTime(time.Minute)
	})
}

// A connection that is refused gets no goroutine, so a burst cannot pile up in front of the limit.
func TestPortRefusesAtOnce(t *testing.T) {
	gossipBubble(t, func(t *testing.T, n *gossipNet) {
		x := gossipStart(t, n.host(1), 1, nil)
		defer x.stop()
		started := 0
		for range 2 * secure.MaxUnauthenticated {
			here, there := net.Pipe()
			defer there.Close()
			x.accept(t.Context(), here, func(func()) { started++ })
		}
		if started != secure.MaxUnauthenticated {
			t.Errorf("%d connections got a goroutine, want %d", started, secure.MaxUnauthenticated)
		}
	})
}

// gossipFailing is a listener that fails at first.
type gossipFailing struct {
	*gossipHost
	mu    sync.Mutex
	fails []error
}

func (h *gossipFailing) Listen(netip.AddrPort) (net.Listener, net.PacketConn, error) {
	return failingListener{gossipListener{h.gossipHost}, h}, gossipPackets{h.gossipHost}, nil
}

type failingListener struct {
	gossipListener
	of *gossipFailing
}

func (l failingListener) Accept() (net.Conn, error) {
	l.of.mu.Lock()
	if len(l.of.fails) > 0 {
		err := l.of.fails[0]
		l.of.fails = l.of.fails[1:]
		l.of.mu.Unlock()
		return nil, &net.OpError{Op: "accept", Net: "tcp", Err: err}
	}
	l.of.mu.Unlock()
	return l.gossipListener.Accept()
}

// Run outlasts temporary errors of Accept with few warnings, and returns a permanent error.
func TestPortAcceptFails(t *testing.T) {
	t.Parallel()
	repeat := func(err error, n int) (list []error) {
		for range n {
			list = append(list, err)
		}
		return list
	}
	scale := system.Count(1, 10)
	for _, tt := range []struct {
		name      string
		fails     []error
		permanent bool
	}{
		{"no descriptors for long", repeat(syscall.EMFILE, 100*scale), false},
		{"aborted", repeat(syscall.ECONNABORTED, 3), false},
		{"broken", repeat(syscall.EINVAL, 1000), true},
		{"closed", []error{net.ErrClosed}, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newGossipNet()
				h := n.host(1)
				log := &logBuffer{}
				c, err := Open(Config{
					Cluster: "test", Name: "a", Bind: h.addr(), Network: &gossipFailing{gossipHost: h, fails: tt.fails},
					Log: zerolog.New(log),
				})
				if err != nil {
					t.Fatal(err)
				}

				ctx, cancel := context.WithCancel(t.Context())
				done := make(chan error, 1)
				go func() { done <- c.Run(ctx) }()
				if tt.permanent {
					if err := <-done; err == nil || !errors.Is(err, tt.fails[0]) {
						t.Errorf("Run = %v, want %v", err, tt.fails[0])
					}
					cancel()
					return
				}

				// When the errors are over, the port accepts connections again.
				passTime(time.Duration(3*scale) * time.Minute)
				conn, err := n.host(2).Dial(ctx, h.addr())
				if err != nil {
					t.Fatal(err)
				}
				if _, err := conn.Write([]byte("I")); err != nil {
					t.Fatal(err)
				}
				if most := len(tt.fails)/10 + 2; len(log.warnings(t)) > most {
					t.Errorf("got %d warnings, want at most %d", len(log.warnings(t)), most)
				}

				cancel()
				if err := <-done; err != nil {
					t.Error(err)
				}
			})
		})
	}
}

func TestAcceptAtFailsIfTheAddressIsInUse(t *testing.T) {
	a := start(t, "a", nil)
	if err := a.AcceptAt(t.Context(), a.Addr().Addr()); !errors.Is(err, syscall.EADDRINUSE) {
		t.Errorf("AcceptAt the cache's own address = %v, want %v", err, syscall.EADDRINUSE)
	}
}

func TestWarningIsLoggedOnceAMinuteForEachSubject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openCache(t, withID(1))
		for _, tt := range []struct {
			after   time.Duration
			subject string
			want    bool
		}{
			{0, "accept", true},
			{time.Second, "accept", false},
			{0, "receive", true},
			{warnInterval, "accept", true},
		} {
			time.Sleep(tt.after)
			if got := s.rejectLog.warn(tt.subject).Enabled(); got != tt.want {
				t.Errorf("at %v the warning %q is logged = %v, want %v", s.uptime(), tt.subject, got, tt.want)
			}
		}
	})
}

// Each refusal is counted. It is logged once a minute for each address and cause, up to maxWarnings lines.
func TestRejectLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		var counters Counters
		rejects := newRejectLog(zerolog.New(&out), new(sync.Mutex), &counters)
		newLines := func() int {
			n := strings.Count(out.String(), "\n")
			out.Reset()
			return n
		}

		peer := &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 1}
		known := []error{
			secure.ErrWrongKey, secure.ErrNeedsKey, secure.ErrHasNoKey,
			errCluster, errMalformed, frame.ErrChecksum, errVersion,
			ErrTooLarge, os.ErrDeadlineExceeded, secure.ErrCrowded, errBusy,
		}
		for range 10 {
			for _, err := range known {
				rejects.reject(peer, fmt.Errorf("from somebody: %w", err))
			}
			// A closed connection is not a refusal.
			rejects.reject(peer, net.ErrClosed)
		}

		// The eleven errors have six causes.
		if n := newLines(); n != 6 {
			t.Errorf("%d lines for one address, want 6", n)
		}
		if want := (Counters{RefusedKey: 30, RefusedCluster: 10, RefusedMalformed: 30, RefusedTooLarge: 10,
			RefusedSlow: 10, RefusedBusy: 20}); counters != want {
			t.Errorf("counted %+v, want %+v", counters, want)
		}

		rejects.reject(&net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 2}, os.ErrDeadlineExceeded)
		if n := newLines(); n != 0 {
			t.Errorf("%d lines for another port of the same address, want 0", n)
		}

		for i := range 1000 {
			rejects.reject(&net.TCPAddr{IP: net.IPv4(198, 18, byte(i>>8), byte(i)), Port: 1}, os.ErrDeadlineExceeded)
		}
		if n := newLines(); n != maxWarnings-6 {
			t.Errorf("%d lines for 1,000 addresses, want %d", n, maxWarnings-6)
		}

		time.Sleep(warnInterval)
		rejects.reject(peer, os.ErrDeadlineExceeded)
		if n := newLines(); n != 1 {
			t.Errorf("%d lines in the next minute, want 1", n)
		}
	})
}
