package election

import (
	"net/netip"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/release"
)

// Only some releases may share a cluster, and the newcomer gives way: an instance that meets another release while it
// is starting leaves at once. An instance that takes part already treats every peer alike, because a stray machine must
// neither stop the service nor split the cluster. See PROTOCOL.md §4.4.

// mayRefusePeers reports whether this instance is still starting, and so has neither voted, claimed nor followed.
func (m *Machine) mayRefusePeers() bool {
	return m.state == heartbeat.StateListening && !m.wasAskedToVote
}

// checkLevels applies the rule to a packet, and reports whether the election may act on that packet.
func (m *Machine) checkLevels(p *heartbeat.Packet, from netip.AddrPort) bool {
	if err := levelsOf(p).Check(p.Name); err != nil && m.mayRefusePeers() {
		m.emit(Event{Type: EventUnsupported, Name: p.Name, Detail: err.Error()})
		m.leave()
		return false
	}
	if m.isEarlyReportOfDatabase(p, from) {
		return false
	}

	if p.Asks > 0 {
		m.wasAskedToVote = true
	}
	return true
}

// isEarlyReportOfDatabase reports whether the witness database names a master before its heartbeat was due.
// To follow it would end the start before any level is known. Waiting costs nothing, because only that heartbeat has
// the address of the master's cache.
func (m *Machine) isEarlyReportOfDatabase(p *heartbeat.Packet, from netip.AddrPort) bool {
	namesMaster := !from.IsValid() && !p.Master.Instance.IsZero()
	return namesMaster && m.mayRefusePeers() && m.now < m.startedAt+2*m.timers.Delay
}

// levelsOf returns the levels of the sender of a packet. A sender without a cache, such as the witness database, need
// not be an instance of any release, so it may lack them.
func levelsOf(p *heartbeat.Packet) release.Levels {
	if !p.Cache.IsValid() {
		return p.Levels
	}
	return p.Levels.OrTooOld()
}
