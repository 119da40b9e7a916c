package instance

import (
	"net/netip"
	"slices"
	"testing"
)

func TestSilentPeers(t *testing.T) {
	n := &Node{}
	n.screenPacket(netip.MustParseAddrPort("[::ffff:192.0.2.1]:40000"), nil)
	n.screenPacket(netip.MustParseAddrPort("[fe80::1%eth0]:40000"), nil)
	addr := netip.MustParseAddr
	got := n.senders.silent(map[string][]netip.Addr{
		"192.0.2.1":     {addr("192.0.2.1")},
		"192.0.2.11":    {addr("192.0.2.11")},
		"link-local":    {addr("fe80::1%2")},
		"two-addresses": {addr("192.0.2.7"), addr("192.0.2.1")},
		"own-name":      {addr("127.0.1.1")},
		"unresolved":    nil,
		"wrong-name":    {addr("192.0.2.8")},
	})
	if want := []string{"192.0.2.11", "wrong-name"}; !slices.Equal(got, want) {
		t.Errorf("the silent hosts are %q, want %q", got, want)
	}
}
