package election

import (
	"maps"
	"net/netip"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/release"
)

// Only some releases may share a cluster, and the newcomer gives way: an instance that meets another release while it
// is starting leaves at once. An instance that takes part already treats every peer alike, because a stray machine must
// neither stop the service nor split the cluster. See PROTOCOL.md §4.4.

// levelCheck is the state of that rule.
type levelCheck struct {
	// takesPart is true once this instance has accepted a request for votes, or has waited for the answers about its
	// peers. It is then too late to refuse a peer, even in StateListening.
	takesPart bool

	// UPGRADE(0.13.0): The heartbeats of 0.13.0 have no level, and equal those of the releases before it, so the caller
	// has to ask such a peer. The following fields and all code that uses them serve only that.

	// waitUntil is the earliest end of the wait for the answers. It is 0 if this instance is not waiting.
	waitUntil time.Duration
	// queries has the peers that announce no level.
	queries map[heartbeat.InstanceID]levelQuery
}

// levelQuery is what this instance knows of a peer that announces no level.
type levelQuery struct {
	name    string
	answer  release.Levels
	isOpen  bool          // isOpen is true until the caller has answered the last EventAskLevels.
	askedAt time.Duration // askedAt is the time of that event.
	heardAt time.Duration // heardAt is when the peer's last packet arrived.
}

// maxLevelQueries limits levelCheck.queries, because anybody can forge packets if the cluster has no key.
const maxLevelQueries = 1024

// mayRefusePeers reports whether this instance is still starting, and so has neither voted, claimed nor followed.
func (m *Machine) mayRefusePeers() bool {
	return m.state == heartbeat.StateListening && !m.levels.takesPart
}

// awaitsLevels reports whether this instance ignores all packets until it knows the levels of its peers.
func (m *Machine) awaitsLevels() bool { return m.mayRefusePeers() && m.levels.waitUntil > 0 }

// checkLevels applies the rule to a packet, and reports whether the election may act on that packet.
func (m *Machine) checkLevels(p *heartbeat.Packet, from netip.AddrPort) bool {
	if m.refusesPeer(p.Name, p.Levels) {
		return false
	}

	// The witness database has no address and no release. A goodbye may come from another instance, see forget.
	isRunningInstance := from.IsValid() && p.Kind != heartbeat.KindLeave
	if m.cfg.AsksLevels && isRunningInstance && !p.Levels.IsKnown() {
		m.askLevels(p)
	}
	if m.awaitsLevels() || m.isEarlyReportOfDatabase(p, from) {
		return false
	}

	if p.Asks > 0 {
		m.levels.takesPart = true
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

// refusesPeer makes this instance leave the cluster if it is starting, and may not share a cluster with the named peer.
// It reports whether that is so.
func (m *Machine) refusesPeer(name string, levels release.Levels) bool {
	if !m.mayRefusePeers() {
		return false
	}

	err := levels.Check(name)
	if err != nil {
		m.emit(Event{Type: EventUnsupported, Name: name, Detail: err.Error()})
		m.leave()
	}
	return err != nil
}

// askLevels asks the caller for the levels of the sender of p, unless they are known. It asks once in each lease.
func (m *Machine) askLevels(p *heartbeat.Packet) {
	c := &m.levels
	q, isListed := c.queries[p.Instance]
	if !isListed {
		maps.DeleteFunc(c.queries, func(_ heartbeat.InstanceID, q levelQuery) bool {
			return !q.isOpen && m.now-q.heardAt > 4*m.timers.Down
		})
		if len(c.queries) >= maxLevelQueries {
			return
		}
	}

	// Each running peer is heard within one heartbeat of the start. The wait must not be longer, because the master may
	// need the vote of this instance again before its lease ends.
	if m.mayRefusePeers() && c.waitUntil == 0 {
		interval := max(m.timers.Delay, p.Delay)
		c.waitUntil = max(m.now, m.startedAt+interval) + interval/10
	}

	// A question that came after that time could prolong the wait for ever, so it is asked when the wait is over.
	isTooLate := m.awaitsLevels() && m.now >= c.waitUntil
	isDue := q.askedAt == 0 || m.now-q.askedAt >= m.timers.Down
	needsQuestion := !q.isOpen && !q.answer.IsKnown()
	if needsQuestion && isDue && !isTooLate {
		q.isOpen = true
		q.askedAt = m.now
		m.emit(Event{Type: EventAskLevels, Peer: p.Instance, Name: p.Name, Addr: p.Cache})
	}

	q.name = p.Name
	q.heardAt = m.now
	c.queries[p.Instance] = q
}

// handlePeerLevels stores the caller's answer to an EventAskLevels.
func (m *Machine) handlePeerLevels(in PeerLevels) {
	q := m.levels.queries[in.Peer]
	if !q.isOpen {
		return
	}

	q.isOpen = false
	q.answer = in.Levels
	m.levels.queries[in.Peer] = q
	m.refusesPeer(q.name, q.answer)
}

// tickLevelWait ends the wait for the peers' levels when it is over. Until then this instance ignores the heartbeats of
// a master too, so its time of listening begins again with each step.
func (m *Machine) tickLevelWait() {
	if !m.awaitsLevels() {
		return
	}
	m.listenForMaster(m.timers.Down)

	for _, q := range m.levels.queries {
		if q.isOpen {
			return
		}
	}
	m.levels.takesPart = m.now >= m.levels.waitUntil
}

// levelsOf returns the levels that the peer has announced, or else those that the caller has found.
func (m *Machine) levelsOf(p *peer) release.Levels {
	if p.Levels.IsKnown() {
		return p.Levels
	}
	return m.levels.queries[p.Instance].answer
}
