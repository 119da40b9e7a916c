package cacheapi

import (
	"slices"
	"testing"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
)

func TestCopiesHaveTheNamesOfTheStatusInProtocol33(t *testing.T) {
	peer := func(id byte, address, state string) admin.Peer {
		return admin.Peer{ID: heartbeat.InstanceID{id, 6: 0x80, 8: 0x80}.String(), Name: address, State: state}
	}
	b := peer(1, "h:1", "slave")
	java := admin.Peer{ID: heartbeat.InstanceID{2, 6: 0x40, 8: 0x80}.String(), Name: "j:1", State: "slave"}

	for _, tt := range []struct {
		name  string
		peers []admin.Peer
		want  []string // a question mark follows an instance that was not compared
	}{
		{"a healthy cluster", []admin.Peer{b}, []string{"a", "h:1"}},
		{"a Java instance", []admin.Peer{b, java}, []string{"a", "h:1"}},
		{"a restarted peer", []admin.Peer{peer(3, "h:1", "silent"), b}, []string{"a", "h:1"}},
		{"a dead peer", []admin.Peer{peer(3, "h:2", "silent"), b}, []string{"a", "h:1", "h:2?"}},
		{"two peers at one address", []admin.Peer{peer(3, "h:1", "slave"), b}, []string{"a", "h:1", "h:1?"}},
		{"a cache without pings", []admin.Peer{peer(3, "h:2", "slave")}, []string{"a", "b", "h:2?"}},
	} {
		copies := []cachetypes.ComparedCopy{{Instance: "a"}, {Instance: "b", ID: b.ID}}
		status := admin.Status{Settings: admin.Settings{Design: "3.3"}, Peers: tt.peers}

		var got []string
		for _, c := range matchCopies(copies, status) {
			if c.Fault != "" {
				c.Instance += "?"
			}
			got = append(got, c.Instance)
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("%s: the copies are %q, want %q", tt.name, got, tt.want)
		}
	}
}
