package probe

import (
	"errors"
	"net"
	"net/netip"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/system"
)

func responder(keys Keys, listed bool) *Responder {
	return &Responder{
		Keys:   func() Keys { return keys },
		Listed: func(netip.Addr) bool { return listed },
		Report: func() Report { return Report{Name: "b"} },
	}
}

// serve lets r answer at a free port of lo.
func serve(t *testing.T, r *Responder) netip.AddrPort {
	conn, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	go func() {
		for buf := make([]byte, maxSize); ; {
			n, from, err := conn.ReadFromUDPAddrPort(buf)
			if err != nil {
				return
			}
			r.Handle(buf[:n], from.Addr(), func(b []byte) { _, _ = conn.WriteToUDPAddrPort(b, from) })
		}
	}()
	return conn.LocalAddr().(*net.UDPAddr).AddrPort()
}

func TestAsk(t *testing.T) {
	system.Test(t)
	one, two := [32]byte{1}, [32]byte{2}
	own := serve(t, responder(nil, false))
	for name, tt := range map[string]struct {
		here, there Keys
		listed      bool
		want        error
	}{
		"the same key":      {Keys{one}, Keys{one}, true, nil},
		"no key":            {nil, nil, true, nil},
		"a change of keys":  {Keys{one, two}, Keys{two, one}, true, nil},
		"another key":       {Keys{one}, Keys{two}, true, ErrOtherKey},
		"no key here":       {nil, Keys{one}, true, ErrOtherKey},
		"a key in one way":  {Keys{one}, Keys{two, one}, true, ErrOtherKey},
		"a machine unknown": {Keys{one}, Keys{one}, false, ErrNotListed},
	} {
		to := serve(t, responder(tt.there, tt.listed))
		r, err := Ask(t.Context(), netip.Addr{}, to, tt.here, Query{Port: own.Port()})
		if !errors.Is(err, tt.want) || err == nil && (r.Name != "b" || r.Back != Ports{Heartbeat: Answered}) {
			t.Errorf("%s: Ask() = %+v, %v, want the error %v, or without one a report of b that has reached this port",
				name, r, err, tt.want)
		}
	}
}

func TestBytes(t *testing.T) {
	if got := string(Pong([]byte("ILHPp0123456789a"))); got != "ILHPP0123456789a" {
		t.Errorf("the answer to a ping is %q", got)
	}
	if got := Pong([]byte("ILHPP0123456789a")); got != nil {
		t.Errorf("an answer is answered with %q", got)
	}
}

// Without the key nobody gets more bytes than he has sent, or an answer to an answer.
func FuzzHandle(f *testing.F) {
	f.Add([]byte("ILHPp0123456789a"))
	f.Add([]byte("ILHPq0123456789a"))
	f.Add(Keys{}.seal([]byte("ILHPq0123456789a"), Query{}))
	r := responder(Keys{{1, 2, 3}}, true)
	f.Fuzz(func(t *testing.T, b []byte) {
		r.Handle(b, netip.Addr{}, func(answer []byte) {
			if len(answer) > len(b) || kindOf(answer) == kindReport {
				t.Errorf("%q is answered with %q", b, answer)
			}
			r.Handle(answer, netip.Addr{}, func([]byte) { t.Errorf("%q is answered", answer) })
		})
	})
}
