package protocol

import (
	"net/netip"
	"slices"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/statedir"
	"github.com/interlok-ha/interlok-ha/listen"
)

// listedConn is the connection of a cluster that lists its peers and stores its members. Its methods make package
// listen ignore all others in the multicast group. A new machine is not affected, because it sends by unicast.
type listedConn struct {
	listen.Conn
	members func() statedir.List
	peers   func() []netip.AddrPort // the present addresses of failover.peers
}

// screened returns the connection from which this instance receives its packets.
func (p *elections) screened() listen.Conn {
	if p.cfg.Members == nil || len(p.cfg.Settings.Network.Peers) == 0 {
		return p.conn
	}
	return listedConn{
		Conn:    p.conn,
		members: p.cfg.Members,
		peers:   func() []netip.AddrPort { return p.network.Broadcast.Targets() }, // the broadcaster is made later
	}
}

// IsMember compares the mark too, because a neighbour that was made from the same manifest has the same names.
func (c listedConn) IsMember(p *heartbeat.Packet) bool {
	sender := heartbeat.Machine{Node: [4]byte(p.Node[:4]), Mark: p.Mark}
	return slices.ContainsFunc(c.members().Members, func(m statedir.Member) bool { return m.ID == sender })
}

// HasAddress reports whether a is in failover.peers, or is the last address of a member.
func (c listedConn) HasAddress(a netip.Addr) bool {
	isAt := func(at netip.AddrPort) bool { return at.Addr().Unmap().WithZone("") == a.Unmap().WithZone("") }
	return slices.ContainsFunc(c.peers(), isAt) ||
		slices.ContainsFunc(c.members().Members, func(m statedir.Member) bool { return isAt(m.Addr) })
}
