package election

import (
	"cmp"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// resolveConflict decides whether this master steps down after it has received a packet from a second master,
// pe. Normally the master with the lower rank steps down.
func (m *Machine) resolveConflict(pe *peer) {
	if pe.conflictAt == 0 {
		pe.conflictAt = m.now
		m.event(Event{Type: EventConflict, Peer: pe.Instance, Epoch: pe.Epoch})
	}
	switch {
	case m.confirmedWithin(pe, m.t.Mute):
		if m.rankOf(pe.Traits.Has(heartbeat.TraitLone), pe.Epoch, pe.Instance).outranks(m.ownRank()) && m.on(RuleYield) {
			m.yield(pe, "another master outranks this one")
			return
		}
		m.sendExtra(heartbeat.KindHeartbeat)
	case m.now-pe.conflictAt < m.t.Mute:
		m.sendExtra(heartbeat.KindHeartbeat) // the other master has to hear of this one before either of them gives way, so send a heartbeat at once
	case m.deaf(pe) && m.on(RuleDeaf):
		m.event(Event{Type: EventDeafPeer, Peer: pe.Instance})
		pe.conflictAt = m.now
	case !pe.everConfirmed && rank{false, m.term.epoch, m.cfg.Self}.outranks(rank{false, pe.Epoch, pe.Instance}):
		// The peer has never acknowledged our packets, so what we receive from it may be replayed old
		// traffic. This master also has the higher rank, so it can safely keep working.
		m.event(Event{Type: EventDeafPeer, Peer: pe.Instance, Detail: "this peer has never acknowledged a packet, so its packets may be replays from an earlier master"})
		pe.conflictAt = m.now
	case m.on(RuleMute):
		// The other master does not receive our packets, so it will never step down. This one has to.
		m.event(Event{Type: EventMute, Peer: pe.Instance})
		m.yield(pe, "the other master does not hear this one")
	}
}

// deaf reports whether the peer pe can send packets but receives none. Another peer must be receiving our
// packets, to show that the fault is on pe's side.
func (m *membership) deaf(pe *peer) bool {
	return pe.deaf && slices.ContainsFunc(m.peers, func(p *peer) bool { return p != pe && m.confirmed(p) })
}

// yield makes this master stop, and follow the other master pe.
func (m *Machine) yield(pe *peer, why string) {
	m.lose(CauseConflict, why, pe.Instance)
	m.followMaster(pe)
}

// recordTerm records that an instance was master in the given epoch. Two masters must not share an epoch,
// because it is part of the fencing token. If they did, recordTerm records the next epoch instead. Our
// packets carry that higher epoch, which makes the current master move to a new one.
func (m *Machine) recordTerm(epoch uint64, by heartbeat.InstanceID) {
	switch {
	case epoch < m.disk.Reigned || epoch == m.disk.Reigned && by == m.lastMaster:
	case epoch > m.disk.Reigned || m.lastMaster.IsZero():
		m.disk.Reigned, m.lastMaster = epoch, by
		if m.disk.Granted == epoch && m.disk.GrantedTo != by { // this instance had voted for another one, whose claim failed; after a restart, New must not count that one as master too
			m.disk.GrantedTo = by
			m.store()
		}
	default:
		m.disk.Reigned, m.lastMaster = min(epoch+1, heartbeat.MaxEpoch), heartbeat.InstanceID{}
		m.store()
	}
}

// inConflict reports whether there seems to be another master: this instance receives its packets, or a peer
// has reported it.
func (m *leadership) inConflict() bool {
	return m.rival.last > 0 && m.now-m.rival.last < m.t.Down ||
		slices.ContainsFunc(m.peers, func(p *peer) bool { return p.conflictAt > 0 && m.isHeard(p) })
}

// checkIsolation detects whether this instance was cut off from the network. It assumes so if all peers are
// silent, and at least two of them fell silent unexpectedly at about the same time.
func (m *Machine) checkIsolation() {
	if m.isolated || m.cfg.Isolation != IsolationAuto || m.needsVotes() || !m.on(RuleIsolation) ||
		m.state != heartbeat.StateSlave && (!m.state.Reigns() || m.term.forced) {
		return
	}
	var last time.Duration
	for _, p := range m.peers {
		if m.now-p.heardAt <= max(m.t.Lease, p.Lease()*4/5)-m.isolationMargin() && !p.left && !p.gone {
			return
		}
		if p.mayBeCutOff() {
			last = max(last, p.heardAt)
		}
	}
	lost := 0
	for _, p := range m.peers {
		if p.mayBeCutOff() && last-p.heardAt <= max(m.t.Down, p.Lease()) {
			lost++
		}
	}
	if lost < 2 {
		return
	}
	m.isolated = true
	m.event(Event{Type: EventIsolated, Detail: "no peer is heard any more, so this instance may be cut off; if the peers are really gone, use: promote --force"})
	if m.state.Reigns() {
		m.lose(CauseIsolated, "isolated", heartbeat.InstanceID{})
	}
}

// mayBeCutOff reports whether the peer p's silence could be due to a network failure: p was reachable
// earlier, and is not known to have stopped.
func (p *peer) mayBeCutOff() bool { return p.everConfirmed && !p.left && !p.gone && !p.refused }

// rank is the priority of a master in a conflict between two masters. A master that was elected in isolation
// (lone) loses to one that was not. Otherwise the greater epoch wins, and then the greater instance id.
//
// A master was elected in isolation if its network link was down, or if it had not received any packet yet.
type rank struct {
	lone     bool
	epoch    uint64
	instance heartbeat.InstanceID
}

// outranks reports whether a master with rank r wins a conflict against one with rank s.
//
// Time as master and the number of slaves deliberately do not count. After a network partition they would let
// the old master win, which would discard the work that the new master has done since.
func (r rank) outranks(s rank) bool {
	return cmp.Or(compareBool(s.lone, r.lone), cmp.Compare(r.epoch, s.epoch), compareID(r.instance, s.instance)) > 0
}

// rankOf returns a master's priority in a conflict between two masters. A master that was elected in
// isolation (lone) ranks lower, but only if all peers run a release that knows this rule.
func (m *membership) rankOf(lone bool, epoch uint64, id heartbeat.InstanceID) rank {
	return rank{lone && m.allSendTraits() && m.on(RuleLone), epoch, id}
}

// allSendTraits reports whether every peer's packets have the Traits field. Instances that run the first
// release of interlok-ha do not send it.
func (m *membership) allSendTraits() bool {
	return !slices.ContainsFunc(m.peers, func(p *peer) bool { return !p.left && !p.gone && !p.Traits.Has(heartbeat.TraitTold) })
}

func (m *leadership) ownRank() rank { return m.rankOf(m.term.lone, m.term.epoch, m.cfg.Self) }

// noteFollower clears term.lone if the sender of p follows this master. A master that has a follower no
// longer counts as isolated (see rank).
func (m *leadership) noteFollower(p *heartbeat.Packet) {
	if m.state.Reigns() && p.Master.Instance == m.cfg.Self && !p.State.Reigns() && p.State != heartbeat.StateClaiming {
		m.term.lone = false
	}
}

// alone reports whether this newly started instance has heard from too few peers to try to become master.
// That is the case if a new cluster still lacks voters, or if no packet has arrived and the network may not
// be up yet.
func (m *leadership) alone() bool {
	if m.isFirst() && m.votesHeard() < m.votesNeeded() {
		return true
	}
	// An instance whose own votes are a majority need not wait for the network.
	enough := m.cfg.Quorum > 0 && m.votesOf(m.self()) >= m.votesNeeded()
	return m.heardAt == 0 && !enough && (m.cfg.Acquainted || m.disk.Reigned > 0 && !m.disk.Solo) && m.on(RuleAlone)
}

// rival is a second master that this instance has learned of from a peer that follows it.
type rival struct {
	id    heartbeat.InstanceID
	since time.Duration
	last  time.Duration
}

// handleRival handles a peer's report that it follows a different master. This master steps down if the other
// one outranks it. Without this, both would stay master and keep raising their epochs.
func (m *Machine) handleRival(pe *peer, s heartbeat.Sighting) {
	r := &m.rival
	if m.cfg.Quorum > 0 || !m.confirmed(pe) || !m.on(RuleShared) {
		return
	}
	if r.id != s.Instance || m.now-r.last > m.t.Down {
		*r = rival{id: s.Instance, since: m.now}
		m.event(Event{Type: EventConflict, Peer: s.Instance, Epoch: s.Epoch, Detail: pe.Name + " follows it"})
	}
	r.last = m.now
	if m.now-r.since >= m.t.Delay && m.rankOf(pe.Traits.Has(heartbeat.TraitLone), s.Epoch, s.Instance).outranks(m.ownRank()) {
		m.rival = rival{}
		m.lose(CauseConflict, "a peer follows another master, which outranks this one", s.Instance)
		m.followRelayed(s)
	}
}
