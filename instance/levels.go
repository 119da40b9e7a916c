package instance

import (
	"context"
	"net/netip"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/release"
)

// UPGRADE(0.13.0): The heartbeats of 0.13.0 have no level, so this file asks a peer without one which release it runs.
// See PROTOCOL.md §4.4.

// askLevels returns the levels of the peer whose cache has the address. They are zero if that peer stays silent.
func (n *Node) askLevels(peer heartbeat.InstanceID, at netip.AddrPort) release.Levels {
	// The id shows whether another process has taken the address since the heartbeat.
	if a := askPeerAt(context.Background(), n.cache, at); a.ID == peer.String() {
		return a.Levels()
	}
	return release.Levels{}
}

// MayRefusePeers is for package ha. It reports whether the start is undecided or has failed, because this instance is
// still asking its peers for their releases, or has left. [Node.Status] shows no peers in that time.
func (n *Node) MayRefusePeers() bool {
	v, err := n.manager.View()
	return err != nil || v.AwaitsLevels
}
