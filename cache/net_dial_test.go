package cache

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/cache/internal/frame"
	"github.com/interlok-ha/interlok-ha/cache/internal/port"
	"github.com/interlok-ha/interlok-ha/cache/internal/secure"
)

func TestDialFailsWithoutAValidWelcome(t *testing.T) {
	body := welcomeWithLogUpTo(peer2, 3).marshal()
	accessDenied := []byte{0x15, 3, 3, 0, 2, 2, 49} // This is a TLS alert.

	for _, tt := range []struct {
		name       string
		keys       [][32]byte
		writeFails bool
		reply      []byte
		want       error
	}{
		{"the peer has no key", [][32]byte{keyA}, false, accessDenied, secure.ErrHasNoKey},
		{"the hello cannot be sent", nil, true, frame.New(frame.Welcome, body), errScriptedWrite},
		{"the peer hangs up", nil, false, nil, io.EOF},
		{"another kind of frame", nil, false, frame.New(frame.Answer, body), errMalformed},
		{"a refusal without a code", nil, false, frame.New(frame.Refuse, nil), errMalformed},
		{"a short welcome", nil, false, frame.New(frame.Welcome, body[:20]), errMalformed},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := openCache(t, withID(1), func(cfg *Config) { cfg.Keys = tt.keys })
			peer := s.expectDial(peer2, peerSends(tt.reply))
			peer.failNextWrite = tt.writeFails

			_, err := s.dial(t.Context(), addrOfPeer(peer2), modeAsk, Reign{}, dialTimeout)
			if !errors.Is(err, tt.want) || !peer.isClosed() {
				t.Errorf("dial = %v, want %v and a closed connection", err, tt.want)
			}
		})
	}
}

func TestCacheThatHasShutDownOpensNoSession(t *testing.T) {
	s := openCache(t, withID(1))
	s.expectDial(peer2, peerWelcomes(welcomeWithLogUpTo(peer2, 3)))
	s.shutDown()

	_, err := s.dial(t.Context(), addrOfPeer(peer2), modeAsk, Reign{}, dialTimeout)
	if !errors.Is(err, secure.ErrClosed) {
		t.Errorf("dial = %v, want %v", err, secure.ErrClosed)
	}
}

func TestDialFailsIfItsKeyIsRemovedDuringTheHandshake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		withKey := func(cfg *Config) { cfg.Keys = [][32]byte{keyA} }
		s := openCache(t, withID(1), withKey)
		peer := openCache(t, withID(1), withKey)
		near, far := net.Pipe()
		s.expectDialOn(peer2, near)

		// After the first byte has arrived, the dialling side changes to keyB. The peer completes the handshake with
		// keyA.
		var serving sync.WaitGroup
		defer serving.Wait()
		serving.Go(func() {
			conn := secure.NewConn(far, false)
			defer conn.Close()

			first, err := conn.First()
			if err := errors.Join(err, s.SetKeys([][32]byte{keyB}), peer.guard.Server(conn, first)); err != nil {
				t.Error(err)
			}
		})

		_, err := s.dial(t.Context(), addrOfPeer(peer2), modeAsk, Reign{}, dialTimeout)
		if !errors.Is(err, secure.ErrWrongKey) {
			t.Errorf("dial = %v, want %v", err, secure.ErrWrongKey)
		}
	})
}

func TestDetourIsDialledOnlyIfTheDirectAddressFails(t *testing.T) {
	direct, detour := addrOfPeer(peer2), addrOfPeer(peer3)
	var none netip.AddrPort

	for _, tt := range []struct {
		name              string
		detour, reachable netip.AddrPort
		cancelled         bool
		want              []netip.AddrPort
	}{
		{"the direct address works", detour, direct, false, []netip.AddrPort{direct}},
		{"the detour works", detour, detour, false, []netip.AddrPort{direct, detour}},
		{"both fail", detour, none, false, []netip.AddrPort{direct, detour}},
		{"there is no detour", none, none, false, []netip.AddrPort{direct}},
		{"the detour is the same address", direct, none, false, []netip.AddrPort{direct}},
		{"the caller has given up", detour, none, true, []netip.AddrPort{direct}},
	} {
		runInBubble(t, tt.name, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			if tt.cancelled {
				cancel()
			}

			var got []netip.AddrPort
			c := openCache(t).Cache
			c.cfg.Detour = func(netip.AddrPort) netip.AddrPort { return tt.detour }
			c.dialer = port.NewDialer(func(_ context.Context, to netip.AddrPort) (net.Conn, error) {
				got = append(got, to)
				if to != tt.reachable {
					return nil, syscall.ECONNREFUSED
				}
				return newScriptedConn(), nil
			})

			_, err := c.connect(ctx, direct)
			if !slices.Equal(got, tt.want) || (err == nil) != tt.reachable.IsValid() {
				t.Errorf("dialled %v with the error %v, want %v", got, err, tt.want)
			}
		})
	}
}

func peerAnswers(text string) peerStep { return peerSends(frame.New(frame.Answer, []byte(text))) }

// newScriptedCaller returns a slave with room for a single connection for calls, so that each call finds the last one.
func newScriptedCaller(t *testing.T) *instance {
	s := openCache(t, withID(1))
	s.idleCallSessions = make(chan *session, 1)
	s.idleCallSessions <- nil
	s.Follow(followedTerm, addrOfPeer(scriptedMaster))
	return s
}

// expectCalls makes a peer accept a connection, and perform the steps after its welcome.
func (i *instance) expectCalls(id byte, steps ...peerStep) *scriptedConn {
	return i.expectDial(id, append([]peerStep{peerWelcomes(welcomeWithLogUpTo(id, 3))}, steps...)...)
}

func (i *instance) wantAnswer(want string) {
	i.t.Helper()
	if got, err := i.Call(i.t.Context(), nil); err != nil || string(got) != want {
		i.t.Errorf("Call = %q, %v, want %q", got, err, want)
	}
}

// A slave makes two calls. The first connection always answers "old" and a second one "new", so the answer shows which
// of them was used.
func TestCallReusesOnlyARecentConnectionToTheSameMaster(t *testing.T) {
	for _, tt := range []struct {
		name   string
		idle   time.Duration
		master byte
		want   string
	}{
		{"a recent connection", answerTimeout/2 - time.Second, scriptedMaster, "old"},
		{"an idle connection", answerTimeout / 2, scriptedMaster, "new"},
		{"another master", 0, peer2, "new"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newScriptedCaller(t)
				old := s.expectCalls(scriptedMaster, peerAnswers("old"), peerAnswers("old"))
				s.expectCalls(tt.master, peerAnswers("new"))
				s.wantAnswer("old")

				time.Sleep(tt.idle)
				s.Follow(Reign{2, InstanceID{tt.master}}, addrOfPeer(tt.master))
				s.wantAnswer(tt.want)
				if want := tt.want == "new"; old.isClosed() != want {
					t.Errorf("the first connection is closed = %v, want %v", old.isClosed(), want)
				}
			})
		})
	}
}

func TestCallAfterAFailedCallUsesANewConnection(t *testing.T) {
	for want, reply := range map[error][]byte{io.EOF: nil, errMalformed: frame.New(frame.Ack, nil)} {
		runInBubble(t, fmt.Sprint("want=", want), func(t *testing.T) {
			s := newScriptedCaller(t)
			s.expectCalls(scriptedMaster, peerSends(reply))
			s.expectCalls(scriptedMaster, peerAnswers("new"))

			if _, err := s.Call(t.Context(), nil); !errors.Is(err, want) {
				t.Errorf("Call = %v, want %v", err, want)
			}
			s.wantAnswer("new")
		})
	}
}

// Cancelling a call closes its connection. Even if the answer still arrives, the next call must dial anew.
func TestCallThatIsCancelledAsItsAnswerArrivesLeavesNoClosedConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		cancelAndAnswer := func(c *scriptedConn) []byte {
			cancel()
			return peerAnswers("old")(c)
		}

		s := newScriptedCaller(t)
		s.expectCalls(scriptedMaster, cancelAndAnswer)
		s.expectCalls(scriptedMaster, peerAnswers("new"))

		_, _ = s.Call(ctx, nil)
		s.wantAnswer("new")
	})
}

func TestCallWithoutAMasterDialsNobody(t *testing.T) {
	s := openCache(t, withID(1))
	if _, err := s.Call(t.Context(), nil); err == nil || len(s.network.dialedAt) > 0 {
		t.Errorf("Call = %v after the dials %v, want an error and no dial", err, s.network.dialedAt)
	}
}

func TestClosedPortWithoutAnAddressUsesThatFromGossip(t *testing.T) {
	gossipBubble(t, func(t *testing.T, n *gossipNet) {
		s := openCache(t, withID(1))
		s.meetByGossip(n, peer2)

		// The peer refuses connections for long enough that its port counts as closed.
		for range 2 {
			_, _ = s.connect(t.Context(), addrOfPeer(peer2))
			time.Sleep(time.Minute)
		}

		if at, closed := s.ClosedPort(InstanceID{2}, netip.AddrPort{}); at != addrOfPeer(peer2) || !closed {
			t.Errorf("ClosedPort = %v, %v, want %v, true", at, closed, addrOfPeer(peer2))
		}
	})
}
