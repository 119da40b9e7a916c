package secure

import (
	"errors"
	"testing"
)

// TestIntroduceKey goes from none to one, one instance at a time: 0 stands for
// none. Streams in the clear end when that is not accepted any more.
func TestIntroduceKey(t *testing.T) {
	none := [32]byte{}
	a, b := newTestGuard(t, "c"), newTestGuard(t, "c", none, keyA) // a knows of no key yet
	for _, step := range []struct {
		a, b   [][32]byte
		secure bool
	}{
		{nil, nil, false},
		{[][32]byte{none, keyA}, nil, false},
		{nil, [][32]byte{keyA, none}, false},
		{[][32]byte{keyA, none}, nil, true},
		{nil, [][32]byte{keyA}, true},
		{[][32]byte{keyA}, nil, true},
	} {
		if step.a != nil {
			a = newTestGuard(t, "c", step.a...) // begins anew, as a restart does
		}
		if step.b != nil {
			b.keys.Store(DeriveKeys("c", step.b))
		}
		for _, pair := range [][2]*Guard{{a, b}, {b, a}} {
			s := handshake(t, pair[0], pair[1])
			if err := errors.Join(s.clientErr, s.serverErr); err != nil {
				t.Fatalf("the handshake at step %v has failed: %v", step, err)
			}
			secure := s.client.tls != nil
			if pair[0] == a && secure != step.secure {
				t.Errorf("%v: secured %v", step, secure)
			}
			if !pair[0].admits(s.client) && secure || !pair[1].admits(s.server) {
				t.Errorf("%v: a stream is not admitted", step)
			}
			s.client.Close()
			s.server.Close()
		}
	}
}

// A key can be dropped between the handshake and the admission of its connection.
func TestDroppedKeyIsNotAdmitted(t *testing.T) {
	g := newTestGuard(t, "c", keyA)
	s := handshake(t, g, g)
	if err := errors.Join(s.clientErr, s.serverErr, g.Admit(s.client)); err != nil {
		t.Fatal(err)
	}
	g.SetKeys(DeriveKeys("c", [][32]byte{keyB}))
	if err := g.Admit(s.server); !errors.Is(err, ErrWrongKey) {
		t.Errorf("a key that was dropped meanwhile: %v", err)
	}
}
