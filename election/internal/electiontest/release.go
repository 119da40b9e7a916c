package electiontest

import (
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/release"
)

// UPGRADE(0.13.0): 0.13.0 has the election of 0.12.0, and neither announces a level. A node with the option release is
// such a peer, which a starting node has to accept or to refuse.

// applyRelease removes the levels from a packet if the node's release announces none.
func (n *node) applyRelease(p *heartbeat.Packet) {
	if n.spec.Release != 0 {
		p.Levels = release.Levels{}
	}
}

// levelsOf returns what an instance answers if it is asked for its levels. A dead or frozen one does not answer.
func (s *sim) levelsOf(id heartbeat.InstanceID) release.Levels {
	for _, n := range s.nodes {
		if n.id == id && n.up && !n.frozen {
			return release.Levels{Level: uint8(n.spec.Release)}
		}
	}
	return release.Levels{}
}

// checkRefusal makes sure that a node which refuses a peer has only listened, and has stored no vote, epoch or voter.
func (n *node) checkRefusal() {
	was, is := n.startedWith, n.disk
	hasStored := is.Granted != was.Granted || is.Reigned > max(was.Reigned, was.Granted) || is.Voters != was.Voters
	if n.state != heartbeat.StateListening || hasStored {
		n.s.violate("refusal", "%s refuses a peer as %v, with the state %+v after %+v", n.spec.Name, n.state, is, was)
	}
}
