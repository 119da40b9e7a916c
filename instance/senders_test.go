package instance

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/network/probe"
)

func TestSilentPeers(t *testing.T) {
	n := &Node{}
	n.screenPacket(netip.MustParseAddrPort("[::ffff:192.0.2.1]:40000"), &heartbeat.Packet{})
	n.screenPacket(netip.MustParseAddrPort("[fe80::1%eth0]:40000"), &heartbeat.Packet{})
	addr := netip.MustParseAddr
	got, _ := n.senders.silentHosts(map[string][]netip.Addr{
		"192.0.2.1":     {addr("192.0.2.1")},
		"192.0.2.11":    {addr("192.0.2.11")},
		"link-local":    {addr("fe80::1%2")},
		"two-addresses": {addr("192.0.2.7"), addr("192.0.2.1")},
		"own-name":      {addr("127.0.1.1")},
		"unresolved":    nil,
		"wrong-name":    {addr("192.0.2.8")},
	}, nil)
	if want := []string{"192.0.2.11", "wrong-name"}; !slices.Equal(got, want) {
		t.Errorf("the silent hosts are %q, want %q", got, want)
	}
}

// A peer that sends from no listed address may be one of the silent hosts, if it receives this instance's heartbeats.
func TestUnlistedPeers(t *testing.T) {
	var s senders
	var peers []election.PeerView
	for i, from := range []string{"192.0.2.1:1", "192.0.2.2:1", "192.0.2.3:1"} {
		p := election.PeerView{ID: heartbeat.InstanceID{byte(i + 1)}, Addr: netip.MustParseAddrPort(from)}
		p.Confirmed = i < 2
		s.add(p.ID, p.Addr.Addr())
		peers = append(peers, p)
	}
	second := netip.MustParseAddr("198.51.100.1")
	s.add(peers[0].ID, second)
	_, got := s.silentHosts(map[string][]netip.Addr{"a": {second}}, peers)
	if want := []string{"192.0.2.2"}; !slices.Equal(got, want) {
		t.Errorf("the unlisted peers are %q, want %q", got, want)
	}
}

// The second address of a live peer is not silent, and that peer hides neither a typo nor a stopped instance.
func TestSecondAddress(t *testing.T) {
	addrB, addrC := netip.MustParseAddr("192.0.2.2"), netip.MustParseAddr("192.0.2.3")
	for name, tt := range map[string]struct {
		b, c      probe.Outcome
		multicast bool
		want      []string
	}{
		"b listens there":        {probe.Answered, probe.Silent, false, []string{"c"}},
		"b is reached otherwise": {probe.Refused, probe.Silent, true, []string{"c"}},
		"the entry is needed":    {probe.Refused, probe.Silent, false, []string{"b", "c"}},
		"two typos":              {probe.Silent, probe.Silent, true, []string{"b", "c"}},
		"one of them is stopped": {probe.Refused, probe.Refused, true, []string{"b", "c"}},
	} {
		var s senders
		s.markSecondAddresses(map[netip.Addr]probe.Outcome{addrB: tt.b, addrC: tt.c}, 1, tt.multicast)
		got, _ := s.silentHosts(map[string][]netip.Addr{"b": {addrB}, "c": {addrC}}, nil)
		if !slices.Equal(got, tt.want) {
			t.Errorf("%s: the silent hosts are %q, want %q", name, got, tt.want)
		}
	}
}
