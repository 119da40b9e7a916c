package election

import (
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// beginStop makes this instance leave the cluster. A master hands over first.
func (m *Machine) beginStop(cause Cause) {
	if !m.leaving {
		m.leavingSince = m.now
	}
	m.leaving, m.leaveBy = true, m.now+m.cfg.HandoverWait
	m.offerSeat()
	if m.state == heartbeat.StateMaster {
		m.startOrEscalateHandover(Handover{Reason: "this instance is shutting down", Cause: cause}, true)
	}
}

// tickLeave completes a requested shutdown by leaving the cluster. It waits until this instance is no longer
// master, and the cluster needs neither its copy of the cache nor its vote.
func (m *Machine) tickLeave() {
	switch {
	case !m.leaving || m.copyNeeded():
		return
	case m.state == heartbeat.StateClaiming:
		m.withdraw("this instance is shutting down")
	case m.state == heartbeat.StateOpening:
		m.loseMastership(CauseStop, "this instance is shutting down", heartbeat.InstanceID{})
	}
	if !m.state.Reigns() && m.state != heartbeat.StateStopping && !m.seatNeeded() && !m.masterNeedsSlave() {
		m.leave()
	}
}

// masterNeedsSlave reports whether this slave must delay its shutdown for the sake of its master. When all instances
// are stopped at once, the master needs a majority until its work has stopped, to renew its lease and to commit.
// See PROTOCOL.md §6.6.
func (m *eligibility) masterNeedsSlave() bool {
	master := m.peer(m.follow.Instance)
	if master == nil || !m.masterLive() || !m.isConfirmed(master) || m.cfg.HandoverWait == 0 {
		return false
	}
	if !m.hasVote() || master.Quorum == 0 {
		return false
	}
	stays := func(p *peer) bool {
		return p != &m.me && m.isConfirmed(p) && m.isListed(p) && (p == master || !m.isLeaving(p))
	}
	// Another slave can replace this one if it has a complete copy of the cache, and knows that this one stops. If that
	// slave is then stopped too, it will be the one that waits.
	replacesUs := func(p *peer) bool {
		informed := m.offersSeat && p.ackedSendTime >= m.leavingSince
		return stays(p) && (p == master || informed && !p.keepsNoCopy() && !m.peerCopyIsPartial(p))
	}
	switch {
	case m.sumVotes(replacesUs) >= m.votesNeeded():
		return false
	case m.now < m.awaitMasterStopUntil():
		return true
	case master.State == heartbeat.StateDraining: // only the master knows how long its work may take to stop
		return m.isLeaving(master) || m.sumVotes(stays) < m.votesNeeded()
	}
	// The master still waits for a successor. It may have been told to stop a lease after this instance.
	return m.isLeaving(master) && m.now < m.leaveBy+2*m.t.Down
}

// answerSeatOffer sends a heartbeat at once if p is the first packet in which another slave announces that it stops.
// That slave waits to learn whether this one stays. The entry sender must still describe the previous packet.
func (m *Machine) answerSeatOffer(sender *peer, p *heartbeat.Packet) {
	offers := sender.Wish > 0 && p.Wish == 0 && p.State == heartbeat.StateSlave && p.Kind != heartbeat.KindLeave
	if offers && m.state == heartbeat.StateSlave {
		m.beat.next = m.now
	}
}

// awaitMasterStopUntil returns how long a stopping slave waits to see whether its master is stopped too.
func (m *eligibility) awaitMasterStopUntil() time.Duration {
	return m.leavingSince + min(m.t.Lease, maxStopWait)
}

// isLeaving reports whether the peer p is a voter that has been told to stop. It shows that by asking for 0 votes.
// Releases up to 0.1.0 do not show it.
func (m *leadership) isLeaving(p *peer) bool { return m.isListed(p) && p.seat().Votes == 0 }

// copyNeeded reports whether this instance must delay its shutdown because it has the only complete copy of
// the cache. This can happen in a rolling restart if the cache is not persisted. During the delay, this
// instance may still become master, so that its peers can replicate the cache.
func (m *eligibility) copyNeeded() bool {
	if m.now >= m.leaveBy || m.copyIsPartial() || m.log == (heartbeat.LogPos{}) {
		return false
	}
	wanted := false
	for _, p := range m.peers {
		heard := m.isHeard(p) && !p.isWitness()
		if heard && !m.peerCopyIsPartial(p) {
			return false
		}
		wanted = wanted || heard || m.mayReturn(p) && !m.cfg.Kept
	}
	return wanted
}

// mayReturn reports whether the peer p left so recently that it may be restarting.
func (m *membership) mayReturn(p *peer) bool {
	return p.left && !p.provedDead && m.now-p.heardAt < m.t.Down
}

// leave informs the other instances that this one leaves, and reports to the caller that it has left.
func (m *Machine) leave() {
	if m.on(RuleGoodbye) {
		m.sendThrice(heartbeat.KindLeave)
	}
	m.left = true
	m.saveProgress()
	m.emit(Event{Type: EventStopped})
}
