package broadcast

import (
	"net/netip"
	"syscall"
	"testing"
)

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
