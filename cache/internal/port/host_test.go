package port

import (
	"errors"
	"net"
	"net/netip"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/test/system"
)

func TestListenOnePort(t *testing.T) {
	for _, bind := range []string{"127.0.0.1:0", "[::1]:0"} {
		l, p, err := Host{}.Listen(netip.MustParseAddrPort(bind))
		if errors.Is(err, syscall.EADDRNOTAVAIL) || errors.Is(err, syscall.EAFNOSUPPORT) {
			t.Logf("no %s here", bind)
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		if l.Addr().String() != p.LocalAddr().String() {
			t.Errorf("TCP at %v, UDP at %v", l.Addr(), p.LocalAddr())
		}
		l.Close()
		p.Close()
	}
}

// A number that is free for TCP and not for UDP is passed over.
func TestListenBusy(t *testing.T) {
	briefly := time.Duration(system.Count(30, 300)) * time.Millisecond
	h := Host{Wait: briefly}
	for _, network := range []string{"tcp", "udp"} {
		l, p, err := h.Listen(netip.MustParseAddrPort("127.0.0.1:0"))
		if err != nil {
			t.Fatal(err)
		}
		at := l.Addr().(*net.TCPAddr).AddrPort()
		free := p.Close
		if network == "tcp" {
			p.Close()
			free = l.Close
		} else {
			l.Close()
		}
		if _, _, err := h.Listen(at); !errors.Is(err, syscall.EADDRINUSE) {
			t.Errorf("with the %s port taken: %v", network, err)
		}
		// The predecessor's keeper lets go.
		freed := time.AfterFunc(150*time.Millisecond, func() { _ = free() })
		h.Wait = BusyWait
		l, p, err = h.Listen(at)
		if err != nil {
			t.Fatalf("after it was let go: %v", err)
		}
		if freed.Stop() {
			t.Error("both have the port")
		}
		if got := l.Addr().String(); got != at.String() {
			t.Errorf("at %v, want %v", got, at)
		}
		l.Close()
		p.Close()
		h.Wait = briefly
	}
	if _, _, err := h.Listen(netip.MustParseAddrPort("192.0.2.1:0")); !errors.Is(err, syscall.EADDRNOTAVAIL) {
		t.Errorf("an address of others: %v", err)
	}
}

func TestAdvertised(t *testing.T) {
	for _, tt := range []struct{ bound, want string }{
		{"127.0.0.1:5", "127.0.0.1:5"},
		{"[::ffff:10.1.2.3]:5", "10.1.2.3:5"},
		{"[fd00::1]:5", "[fd00::1]:5"},
	} {
		if got := reachableAddr(netip.MustParseAddrPort(tt.bound)); got.String() != tt.want {
			t.Errorf("advertised(%s) = %v, want %s", tt.bound, got, tt.want)
		}
	}
	got := reachableAddr(netip.MustParseAddrPort("0.0.0.0:5"))
	if !got.Addr().Is4() || got.Addr().IsUnspecified() || got.Port() != 5 {
		t.Errorf("all interfaces: %v", got)
	}
}
