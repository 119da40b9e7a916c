package broadcast

import (
	"fmt"
	"net/netip"
	"syscall"
	"testing"
)

// failing is a Conn whose unicasts end with err.
type failing struct{ err error }

func (*failing) Multicast([]byte) error                 { return nil }
func (f *failing) Unicast([]byte, netip.AddrPort) error { return f.err }

// A host is denied while the last packet for it has failed as it does in a local firewall.
func TestDenied(t *testing.T) {
	conn := &failing{}
	s, err := New(Config{Conn: conn, Codec: codec(t)})
	if err != nil {
		t.Fatal(err)
	}
	filtered := fmt.Errorf("sendto: %w", syscall.EPERM)
	for _, conn.err = range []error{nil, filtered, nil, filtered, errUp} {
		_ = s.SendTo(packet(1), addr1)
		if s.Denied(addr1.Addr()) != (conn.err == filtered) || s.Denied(addr2.Addr()) {
			t.Errorf("after %v the two hosts are denied: %v, %v",
				conn.err, s.Denied(addr1.Addr()), s.Denied(addr2.Addr()))
		}
	}
}

// firewall is a Conn that lets packets pass only to the addresses in the map. The group is the zero address.
type firewall map[netip.AddrPort]bool

func (f firewall) Multicast(b []byte) error { return f.Unicast(b, netip.AddrPort{}) }

func (f firewall) Unicast(_ []byte, to netip.AddrPort) error {
	if f[to] {
		return nil
	}
	return syscall.EPERM
}

// A packet that the firewall lets reach only this machine is not sent.
func TestSendToItselfOnly(t *testing.T) {
	self := netip.MustParseAddrPort("127.0.0.1:2710")
	remote := netip.MustParseAddrPort("203.0.113.77:2710")
	for _, c := range []struct {
		name  string
		peers []string
		open  firewall
		sent  bool
	}{
		{"shut in", []string{self.String(), remote.String()}, firewall{self: true}, false},
		{"the group is open", []string{self.String(), remote.String()}, firewall{self: true, {}: true}, true},
		{"a peer is open", []string{addr1.String(), remote.String()}, firewall{remote: true}, true},
		{"all are on this machine", []string{self.String()}, firewall{self: true}, true},
	} {
		s := service(t, c.open, func(cfg *Config) { cfg.Peers = c.peers })
		if err := s.Send(packet(1)); (err == nil) != c.sent {
			t.Errorf("%s: Send returns %v", c.name, err)
		}
	}
}
