package election

import "github.com/interlok-ha/interlok-ha/heartbeat"

// stop makes this instance leave the cluster. A master hands over first.
func (m *Machine) stop(cause Cause) {
	m.leaving, m.leaveBy = true, m.now+m.cfg.HandoverWait
	m.offerSeat()
	if m.state == heartbeat.StateMaster {
		m.beginHandover(Handover{Reason: "this instance is shutting down", Cause: cause}, true)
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
		m.lose(CauseStop, "this instance is shutting down", heartbeat.InstanceID{})
	}
	if !m.state.Reigns() && m.state != heartbeat.StateStopping && !m.seatNeeded() {
		m.leave()
	}
}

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
	return p.left && !p.gone && m.now-p.heardAt < m.t.Down
}

// leave informs the other instances that this one leaves, and reports to the caller that it has left.
func (m *Machine) leave() {
	if m.on(RuleGoodbye) {
		m.sendThrice(heartbeat.KindLeave)
	}
	m.left = true
	m.saveProgress()
	m.event(Event{Type: EventStopped})
}
