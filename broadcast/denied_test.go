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

// loopbackOnly is a Conn behind a firewall that stops all packets for other machines.
type loopbackOnly struct{}

func (loopbackOnly) Multicast([]byte) error { return syscall.EPERM }

func (loopbackOnly) Unicast(_ []byte, to netip.AddrPort) error {
	if to.Addr().IsLoopback() {
		return nil
	}
	return syscall.EPERM
}

// A replaced machine leaves the firewall at once, but the list of peers only at the next restart. Until then, a master
// that is alone must still be able to renew its lease.
func TestSendWhileFormerPeerIsDenied(t *testing.T) {
	s := service(t, loopbackOnly{}, func(cfg *Config) { cfg.Peers = []string{"127.0.0.1:2710", "203.0.113.77:2710"} })
	if err := s.Send(packet(1)); err != nil {
		t.Error(err)
	}
}
