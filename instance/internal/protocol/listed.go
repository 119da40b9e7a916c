package protocol

import (
	"hash/crc32"
	"net/netip"
	"slices"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
	"github.com/interlok-ha/interlok-ha/internal/host/statedir"
	"github.com/interlok-ha/interlok-ha/listen"
)

// listedConn is the heartbeat connection of an instance that has both failover.peers and failover.cluster.id. Its
// methods make package listen ignore multicast from senders that are not members of this cluster. A new machine can
// still join, because it also sends by unicast.
type listedConn struct {
	listen.Conn
	members func() statedir.List
	peers   func() []netip.AddrPort // the present addresses of failover.peers
	// idChecksum is the checksum of failover.cluster.id in a cluster without a quorum, and otherwise 0. Unless it is 0,
	// it identifies the heartbeats of the members.
	idChecksum uint32
}

// idChecksum returns a checksum of failover.cluster.id, by which instances without a quorum recognise each other's
// heartbeats. They send it in place of the digest of the list of members, which they do not store. The result is 0 only
// with a quorum, or without an id.
func idChecksum(s *config.Settings) uint32 {
	if s.ClusterID == "" || s.Election.Quorum > 0 {
		return 0
	}
	return max(crc32.ChecksumIEEE([]byte(s.ClusterID)), 1)
}

// receivingConn returns the connection from which this instance receives its packets. If the cluster has an id and
// lists its peers, the connection ignores other senders in the multicast group.
func (p *elections) receivingConn() listen.Conn {
	if s := p.cfg.Settings; s.ClusterID == "" || len(s.Network.Peers) == 0 {
		return p.conn
	}
	return listedConn{
		Conn:    p.conn,
		members: p.cfg.Members,
		peers:   func() []netip.AddrPort { return p.network.Broadcast.Targets() }, // the broadcaster is made later

		idChecksum: idChecksum(p.cfg.Settings),
	}
}

// IsMember reports whether p comes from an instance of this cluster.
func (c listedConn) IsMember(p *heartbeat.Packet) bool {
	if c.idChecksum != 0 {
		// A sender without a checksum may be a member that has no id yet.
		return p.Members == c.idChecksum || p.Members == 0
	}
	// The name alone does not identify a member, because a neighbouring cluster that was made from the same manifest
	// has the same names. So the mark, a random number of each state directory, is compared too.
	sender := announce.Machine{Node: [4]byte(p.Node[:4]), Mark: p.Mark}
	return slices.ContainsFunc(c.members().Members, func(m statedir.Member) bool { return m.ID == sender })
}

// HasAddress reports whether a is in failover.peers, or is the last address of a member.
func (c listedConn) HasAddress(a netip.Addr) bool {
	isAt := func(at netip.AddrPort) bool { return at.Addr().Unmap().WithZone("") == a.Unmap().WithZone("") }
	return slices.ContainsFunc(c.peers(), isAt) ||
		slices.ContainsFunc(c.members().Members, func(m statedir.Member) bool { return isAt(m.Addr) })
}
