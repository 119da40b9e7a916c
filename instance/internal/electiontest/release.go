package electiontest

import (
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/release"
)

// applyRelease gives a packet the levels of the node's release. A node with the option release has today's election,
// and differs only in those levels.
func (n *node) applyRelease(p *heartbeat.Packet) {
	if level := uint8(n.spec.Release); level != 0 {
		p.Levels = release.Levels{Level: level}
	}
}

// asReadByRelease returns a packet as the node's release reads it. An earlier release refuses none of the nodes.
func (n *node) asReadByRelease(p *heartbeat.Packet) *heartbeat.Packet {
	if n.spec.Release == 0 {
		return p
	}

	accepted := *p
	accepted.Levels = release.Own()
	return &accepted
}

// checkRefusal makes sure that a node which refuses a peer has only listened, and has stored no vote, epoch or voter.
func (n *node) checkRefusal() {
	was, is := n.startedWith, n.disk
	hasStored := is.Granted != was.Granted || is.Reigned > max(was.Reigned, was.Granted) || is.Voters != was.Voters
	if n.state != heartbeat.StateListening || hasStored {
		n.s.violate("refusal", "%s refuses a peer as %v, with the state %+v after %+v", n.spec.Name, n.state, is, was)
	}
}
