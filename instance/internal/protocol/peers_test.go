package protocol

import (
	"net/netip"
	"testing"
)

func TestMisleads(t *testing.T) {
	ip := netip.MustParseAddr
	own := []netip.Addr{ip("172.17.0.2"), ip("10.0.0.2")}
	for _, tt := range []struct {
		name, announced, from string
		want                  bool
	}{
		{"a container on another host", "172.17.0.2", "192.0.2.1", true},
		{"all addresses", "0.0.0.0", "192.0.2.1", true},
		{"a network for replication", "10.0.0.1", "192.0.2.1", false},
		{"an instance on this machine", "10.0.0.2", "172.17.0.2", false},
	} {
		if got := cannotReachSender(ip(tt.announced), ip(tt.from), own); got != tt.want {
			t.Errorf("%s: misleads = %v, want %v", tt.name, got, tt.want)
		}
	}
}
