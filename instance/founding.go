package instance

import (
	"context"
	"net/netip"
	"os"
	"slices"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/instance/internal/async"
	"github.com/interlok-ha/interlok-ha/internal/host/statedir"
	"github.com/interlok-ha/interlok-ha/internal/network/mcast"
)

// foundingRule returns the condition under which this instance may found its cluster, that is, elect its first master.
// A quorum of votes suffices without failover.cluster.id, and on the machine where `interlok-ha init` has left its
// file. Any other machine has to wait for all of failover.peers. If its settings say that the cluster is founded
// already, it never founds one. See PROTOCOL.md §6.11.
func (n *Node) foundingRule() election.Founding {
	switch _, err := os.Stat(statedir.Founder(n.settings.StateDir)); {
	case !n.hasClusterID(), err == nil:
		return election.FoundByVotes
	case n.settings.Founded:
		return election.FoundNever
	}
	return election.FoundWithAll
}

// watchFounding passes the present addresses of failover.peers to the election until the cluster is founded, that is,
// has had its first master. It then removes the file that permits this instance to found a cluster.
func (n *Node) watchFounding(ctx context.Context) error {
	founded := n.hasClusterID() && async.Poll(ctx, n.settings.Every(), func() bool {
		n.tellElection(n.founders())
		return n.view().Founded
	})

	n.founded.Store(founded)
	if founded {
		// Only the machine on which `interlok-ha init` ran has the file.
		_ = os.Remove(statedir.Founder(n.settings.StateDir))
	}
	return nil
}

// founders returns the addresses of each host in failover.peers, except for this machine. A new instance may have to
// wait for these hosts before it founds the cluster.
func (n *Node) founders() (f election.Founders) {
	isOwn := func(a netip.Addr) bool {
		card, _ := mcast.CardOf(a)
		return card != "" || a.IsLoopback() || a == n.cache.Advertised().Addr()
	}

	for _, addrs := range n.broadcast.Configured() {
		if !slices.ContainsFunc(addrs, isOwn) {
			f.Others = append(f.Others, addrs)
		}
	}
	return f
}
