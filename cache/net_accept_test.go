package cache

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/interlok-ha/interlok-ha/cache/internal/frame"
	"github.com/interlok-ha/interlok-ha/cache/internal/secure"
	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
)

// A call needs a key and a callback, and its connection does not count as a follower.
func TestCallsAreServedWithoutAFollower(t *testing.T) {
	echo := func(_ context.Context, request []byte) []byte { return append([]byte("re: "), request...) }
	for name, c := range map[string]struct {
		keys  [][32]byte
		serve func(context.Context, []byte) []byte
		want  error
	}{
		"served":             {[][32]byte{keyA}, echo, nil},
		"without a key":      {nil, echo, cachetypes.ErrNoCalls},
		"without a callback": {[][32]byte{keyA}, nil, cachetypes.ErrNoCalls},
	} {
		t.Run(name, func(t *testing.T) {
			change := func(cfg *Config) { cfg.Keys, cfg.Serve = c.keys, c.serve }
			a, b := start(t, "a", change), start(t, "b", change)
			a.promote(1)
			a.lead(1, b)

			answer, err := b.Call(t.Context(), []byte("hello"))
			if !errors.Is(err, c.want) || err == nil && string(answer) != "re: hello" {
				t.Errorf("the call returns %q and %v, want the error %v", answer, err, c.want)
			}

			a.withReplica(func(*replica) {
				if len(a.followers) != 1 {
					t.Errorf("the master has %d followers, want only its slave", len(a.followers))
				}
			})
		})
	}
}

func answersAndServes(cfg *Config) {
	cfg.Answer = func(netip.AddrPort, cachetypes.Question) []byte { return []byte("answer") }
	cfg.Serve = func(_ context.Context, request []byte) []byte { return request }
}

func TestConnectionWithAnInvalidStartIsNotWelcomed(t *testing.T) {
	ask := goodHello(func(h *hello) { h.mode = modeAsk })
	helloFrame := ask[len(streamMagic):]
	body := helloFrame[frame.HeaderSize:]
	stream := func(kind frame.Kind, body []byte) []byte {
		return append([]byte(streamMagic), frame.New(kind, body)...)
	}

	for _, tt := range []struct {
		name string
		keys [][32]byte
		sent []byte
		want error
	}{
		{"an unknown first byte", nil, []byte("X"), errMalformed},
		{"plaintext despite a key", [][32]byte{keyA}, ask, secure.ErrNeedsKey},
		{"half of the magic", nil, ask[:2], io.ErrUnexpectedEOF},
		{"another magic", nil, append([]byte("ILHX"), helloFrame...), errMalformed},
		{"another kind of frame", nil, stream(frame.Ack, body), errMalformed},
		{"another version", nil, stream(frame.Hello, append([]byte{7}, body[1:]...)), errVersion},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := openCache(t, withID(1), answersAndServes, func(cfg *Config) { cfg.Keys = tt.keys })
			peer := newScriptedConn(peerSends(tt.sent))

			if err := s.serveConn(t.Context(), secure.NewConn(peer, false)); !errors.Is(err, tt.want) {
				t.Errorf("serveConn = %v, want %v", err, tt.want)
			}
			if len(peer.received(frame.Welcome)) > 0 {
				t.Error("the peer has received a welcome, want none")
			}
		})
	}
}

// The zero key allows plaintext. It is removed while the cache is reading a hello in plaintext.
func TestPlaintextThatIsForbiddenDuringTheHandshakeIsRefused(t *testing.T) {
	s := openCache(t, withID(1), answersAndServes, func(cfg *Config) { cfg.Keys = [][32]byte{keyA, {}} })
	forbid := func() {
		if err := s.SetKeys([][32]byte{keyA}); err != nil {
			t.Error(err)
		}
	}

	ask := goodHello(func(h *hello) { h.mode = modeAsk })
	peer := newScriptedConn(peerSends(ask[:4]), whileReading(forbid), peerSends(ask[4:]))
	if err := s.serveConn(t.Context(), secure.NewConn(peer, false)); !errors.Is(err, secure.ErrWrongKey) {
		t.Errorf("serveConn = %v, want %v", err, secure.ErrWrongKey)
	}
}

// The mode and the term in a hello determine the kind of a connection. The connection here is encrypted, because calls
// need a key.
func TestHelloDecidesWhatAConnectionReceives(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openCache(t, withID(1), answersAndServes, func(cfg *Config) { cfg.Keys = [][32]byte{keyA} })
		near, far := net.Pipe()
		go func() { _, _ = dialled(t, far, "test", keyA) }()

		encrypted := secure.NewConn(near, false)
		defer encrypted.Close()
		if err := s.guard.Server(encrypted, secure.FirstTLS); err != nil {
			t.Fatal(err)
		}

		peer := InstanceID{2}
		for _, tt := range []struct {
			name string
			mode streamMode
			term Reign
			want connKind
		}{
			{"a pull before the peer's term", modePull, Reign{maxEpoch, peer}, connNewMaster},
			{"a pull before another instance's term", modePull, Reign{1, InstanceID{3}}, connInvalid},
			{"a pull with too great an epoch", modePull, Reign{maxEpoch + 1, peer}, connInvalid},
			{"a comparison of entries", modeCompare, Reign{}, connComparison},
			{"a check of the file", modeCompare, Reign{Instance: peer}, connFileCheck},
			{"a question", modeAsk, Reign{}, connAsk},
			{"calls", modeCall, Reign{}, connCalls},
			{"an unknown mode", modeCall + 1, Reign{1, peer}, connInvalid},
		} {
			if got := s.connKindOf(&hello{mode: tt.mode, instance: peer, term: tt.term}, encrypted); got != tt.want {
				t.Errorf("kind of the connection for %s = %d, want %d", tt.name, got, tt.want)
			}
		}

		s.cfg.Answer = nil
		if got := s.connKindOf(&hello{mode: modeAsk}, encrypted); got != connInvalid {
			t.Errorf("kind of the connection for a question without Config.Answer = %d, want %d", got, connInvalid)
		}
	})
}

// The hello arrives at instance 1, a slave of the cluster "test".
func TestRefusalOfAHelloNamesItsReason(t *testing.T) {
	for _, tt := range []struct {
		name    string
		cluster string
		from    byte
		kind    connKind
		closed  bool
		want    error
	}{
		{"another cluster", "other", 2, connNewMaster, false, errCluster},
		{"the instance itself", "test", 1, connNewMaster, false, errSelf},
		{"a closed cache", "test", 2, connNewMaster, true, errBusy},
		{"a slave of a slave", "test", 2, connSlave, false, errNoMaster},
		{"a pull from a slave", "test", 2, connNewMaster, false, nil},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := openCache(t, withID(1))
			s.closed = tt.closed

			h := hello{cluster: clusterTag(tt.cluster), instance: InstanceID{tt.from}}
			if err := s.checkHello(&h, tt.kind); !errors.Is(err, tt.want) {
				t.Errorf("checkHello = %v, want %v", err, tt.want)
			}
		})
	}
}

// A peer sends a hello. It receives Config.Answer only in modeAsk, and only if the write of the welcome has succeeded.
func TestOnlyAQuestionWhoseWelcomeWasSentIsAnswered(t *testing.T) {
	for _, tt := range []struct {
		name        string
		mode        streamMode
		writeFails  bool
		wantAnswers int
	}{
		{"a question", modeAsk, false, 1},
		{"a question on a broken connection", modeAsk, true, 0},
		{"a check of the file", modeCompare, false, 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := openCache(t, withID(1), answersAndServes)
			peer := newScriptedConn(peerSends(goodHello(func(h *hello) {
				h.mode = tt.mode
				h.term.Instance = h.instance
			})))
			peer.failNextWrite = tt.writeFails

			err := s.serveConn(t.Context(), secure.NewConn(peer, false))
			if got := len(peer.received(frame.Answer)); got != tt.wantAnswers || (err != nil) != tt.writeFails {
				t.Errorf("got %d answers and the error %v, want %d answers", got, err, tt.wantAnswers)
			}
		})
	}
}

// A connection for calls ends at a frame that is no call, or when an answer cannot be written. The valid call that
// follows is not answered.
func TestCallsEndAtAnotherFrameOrAFailedAnswer(t *testing.T) {
	call := frame.New(frame.Call, []byte("request"))
	for _, tt := range []struct {
		name       string
		first      []byte
		writeFails bool
		want       error
	}{
		{"another frame", frame.New(frame.Ack, nil), false, io.EOF},
		{"a failed answer", call, true, errScriptedWrite},
	} {
		t.Run(tt.name, func(t *testing.T) {
			peer := newScriptedConn(peerSends(tt.first, call))
			peer.failNextWrite = tt.writeFails

			conn := secure.NewConn(peer, false)
			err := serveCalls(conn, frame.NewReader(conn, maxHello), slices.Clone)
			if got := len(peer.received(frame.Answer)); got != 0 || !errors.Is(err, tt.want) {
				t.Errorf("after %s: got %d answers and the error %v, want none and %v", tt.name, got, err, tt.want)
			}
		})
	}
}
