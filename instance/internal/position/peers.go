package position

import (
	"bytes"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/instance/internal/ping33"
)

// maxPeers is how many other instances are remembered. Without this limit, forged pings could fill the
// memory.
const maxPeers = 256

// peer is another instance from which a ping has arrived recently.
type peer struct {
	id             heartbeat.InstanceID
	name           string
	addr           netip.AddrPort
	isMaster       bool // this peer's last ping says that it is master
	place          int
	heardAt        time.Duration
	resignedAt     time.Duration // when this peer sent its first ping as a slave after it had been master; 0 = never
	isInterlokHA   bool          // this peer runs this program, not the Java one
	configured     bool          // this peer runs this program, and its position is configured
	isOldJava      bool          // this peer is a Java instance of Interlok before 3.8, whose pings name no host
	collisionPlace int           // place in the order of slaves for which EventCollision was last reported
}

// hasAutomaticPlace reports whether p is an interlok-ha instance whose position in the order of takeover was assigned
// automatically. Such a peer moves if another instance is configured with the same position.
func (p *peer) hasAutomaticPlace() bool { return p.isInterlokHA && !p.configured }

// find returns the index of a peer in m.peers, or the index at which it has to be inserted.
func (m *Machine) find(id heartbeat.InstanceID) (i int, ok bool) {
	return slices.BinarySearchFunc(m.peers, id, func(p *peer, id heartbeat.InstanceID) int {
		return bytes.Compare(p.id[:], id[:])
	})
}

func (m *Machine) peer(id heartbeat.InstanceID) *peer {
	if i, ok := m.find(id); ok {
		return m.peers[i]
	}
	return nil
}

// receive handles a ping from another instance. p is nil if the ping could not be read. An unreadable ping
// may have come from a master, so this instance then does not become master for a while.
func (m *Machine) receive(p *heartbeat.Packet, from netip.AddrPort) {
	if p == nil {
		if m.ruleOn(RuleUnread) {
			m.pause(m.timers.timeout, "unreadable pings come from "+from.Addr().String())
		}
		return
	}
	if p.Instance == m.cfg.Self || p.Instance.IsZero() {
		return
	}

	q := m.peer(p.Instance)
	short := p.Name == p.Instance.UUID()
	switch {
	case q == nil:
		q = &peer{id: p.Instance, name: p.Name}
		q.isInterlokHA, q.configured = ping33.IsInstance(p.Instance)
		if short {
			q.name = from.Addr().String()
			q.isOldJava = !q.isInterlokHA
		}
		if q.isOldJava && !m.sendsShortPings() {
			// Send a short ping at once, because the new peer cannot read other pings, and may be about to become
			// master.
			m.nextPing = m.now
		}

		// A master's ping is processed even if there is no room to remember that master.
		added := m.addPeer(q, p.State.Reigns())
		if !added && !p.State.Reigns() {
			return
		}
	case !short: // keep the name from an earlier ping if this one has no host
		q.name = p.Name
	}

	q.addr = from
	q.heardAt = m.now
	if p.State.Reigns() && q.resignedAt > 0 && m.now < q.resignedAt+m.timers.interval {
		return // this ping was delayed: the master has resigned since it was sent
	}

	wasMaster := q.isMaster
	q.isMaster = p.State.Reigns()
	q.place = int(p.Position)
	if !q.isInterlokHA {
		m.javaHeardAt = max(m.now, 1) // 0 means never
	}

	if q.isMaster {
		q.place = 0
		m.handleMaster(q)
		return
	}
	if wasMaster && q.isInterlokHA && m.ruleOn(RuleResigned) {
		m.handleResigned(q)
	}
}

// sendsShortPings reports whether this instance must use the old ping format, which has no host field. That
// is the case if the cluster has Java instances, and all are older than Interlok 3.8.
func (m *Machine) sendsShortPings() (short bool) {
	for _, p := range m.peers {
		// Interlok 3.8 and later read only the new format, so one such peer is enough to choose it. Older
		// Java instances cannot read it, but that is safe: they then do not become master.
		if !p.isInterlokHA && !p.isOldJava {
			return false
		}
		short = short || p.isOldJava
	}
	return short
}

// addPeer adds q to the known peers, and reports whether it did. If the list is full and q is a master, q
// replaces the slave that has been silent longest. So forged slaves cannot crowd out the real master.
func (m *Machine) addPeer(q *peer, isMaster bool) bool {
	if len(m.peers) >= maxPeers {
		var oldest *peer
		for _, p := range m.peers {
			if !p.isMaster && (oldest == nil || p.heardAt < oldest.heardAt) {
				oldest = p
			}
		}
		if oldest == nil || !isMaster {
			return false
		}

		const why = "made room for a master in the full list of peers"
		m.event(election.Event{Type: election.EventPeerLeft, Peer: oldest.id, Detail: why})
		m.peers = slices.DeleteFunc(m.peers, func(p *peer) bool { return p == oldest })
	}

	i, _ := m.find(q.id)
	m.peers = slices.Insert(m.peers, i, q)
	m.event(election.Event{Type: election.EventPeerJoined, Peer: q.id, Detail: kindOf(q)})
	return true
}

// handleResigned handles a peer that has just stepped down as master. If this instance was following it, it
// follows another known master instead, if there is one. That can happen after a network partition.
func (m *Machine) handleResigned(q *peer) {
	q.resignedAt = m.now
	if m.master == nil || m.master.id != q.id {
		return
	}

	var other *peer
	for _, p := range m.peers {
		if p.isMaster && (other == nil || p.heardAt > other.heardAt) {
			other = p
		}
	}

	if other == nil || !m.ruleOn(RuleOther) {
		m.forgetMaster(election.CauseResignation, "it resigned")
		return
	}
	m.follow(other)
}

// kindOf returns the detail for the event that a peer has joined.
func kindOf(q *peer) string {
	if q.isInterlokHA {
		return ""
	}
	return "a Java instance"
}

// hearsJava reports whether a ping of a Java instance has arrived within the timeout.
func (m *Machine) hearsJava() bool {
	return m.javaHeardAt > 0 && m.now-m.javaHeardAt <= m.timers.timeout
}

// handleMaster processes a ping from another instance that is master. A slave follows that instance. A master
// gives way to it if it is a Java instance, or if it has a higher id.
func (m *Machine) handleMaster(q *peer) {
	if !m.state.Reigns() {
		// Ignore a Java master's ping soon after giving way to it. The ping may be an old one, and the Java master may
		// have ended itself because of this instance.
		if m.yieldAt == 0 || m.now >= m.yieldAt+m.timers.interval || q.isInterlokHA {
			m.follow(q)
		}
		return
	}

	m.event(election.Event{Type: election.EventConflict, Peer: q.id})
	switch {
	case !q.isInterlokHA || !m.ruleOn(RuleIDs):
		m.loseMastership(election.CauseConflict, "a Java instance reigns", q.id)
		// The Java master may have ended itself after this instance's last ping, so wait for its next one.
		if m.ruleOn(RuleReturn) {
			m.yieldAt = m.now
		}
	case m.hasHigherID(q):
		m.loseMastership(election.CauseConflict, "another instance with a higher id reigns", q.id)
		// Send no pings for now. The slave at position 1 may still follow this instance, and would become master if
		// this one called itself a slave.
		if m.ruleOn(RuleHush) {
			m.holdOffUntil = m.now + m.timers.quiet
		}
		m.follow(q)
	}
}

// follow records q as the master that this instance follows. If it already follows another master that is
// still sending pings, it keeps that one.
func (m *Machine) follow(q *peer) {
	m.readyAt = 0
	m.yieldAt = 0
	m.heardMaster = true

	// With two live masters, stay with the followed one, and count the other's ping as a sign that there is a master.
	if m.master != nil && m.master.id != q.id {
		if p := m.peer(m.master.id); p != nil && p.isMaster && m.now < p.heardAt+m.timers.settle {
			m.master.heardAt = q.heardAt
			return
		}
	}

	if m.master == nil || m.master.id != q.id || m.master.name != q.name {
		m.event(election.Event{Type: election.EventMaster, Peer: q.id, Name: q.name})
	}
	master := *q
	m.master = &master
}

func (m *Machine) forgetMaster(cause election.Cause, why string) {
	if m.master == nil {
		return
	}
	m.event(election.Event{Type: election.EventMaster, Detail: why, Cause: cause, Ago: m.now - m.master.heardAt})
	m.master = nil
}

// removeSilentPeers removes the peers whose last ping is older than the timeout.
func (m *Machine) removeSilentPeers() {
	m.peers = slices.DeleteFunc(m.peers, func(p *peer) bool {
		if m.now-p.heardAt < m.timers.timeout {
			return false
		}
		why := "silent for " + (m.now - p.heardAt).Round(time.Millisecond).String()
		m.event(election.Event{Type: election.EventPeerLeft, Peer: p.id, Name: p.name, Detail: why})
		return true
	})

	if m.master != nil && m.now-m.master.heardAt >= m.timers.timeout {
		m.forgetMaster(election.CauseSilence, "silent for "+(m.now-m.master.heardAt).Round(time.Millisecond).String())
	}
}

// reportOrder reports the order in which the slaves become master, if it has changed.
func (m *Machine) reportOrder() {
	line := append([]*peer{{place: m.place.n, name: m.cfg.Name}}, m.peers...)
	slices.SortStableFunc(line, func(a, b *peer) int { return a.place - b.place })
	var order []string
	for _, p := range line {
		if p.place > 0 && !p.hasLeftLine() { // a master has no position in the line
			order = append(order, strconv.Itoa(p.place)+" "+p.name)
		}
	}

	if text := strings.Join(order, ", "); text != m.order {
		m.order = text
		m.event(election.Event{Type: election.EventOrder, Detail: text})
	}
}
