package position

import (
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// tickSlave gives this slave a position in the order of takeover, and advances it when a position ahead is
// free. The slave at position 1 takes over if there is no master.
func (m *Machine) tickSlave() {
	if m.state == heartbeat.StateListening && m.now >= m.started+m.timers.quiet {
		m.setState(heartbeat.StateSlave, "listened")
	}
	if m.yieldAt > 0 || m.state != heartbeat.StateSlave || m.now < m.holdOffUntil {
		return
	}

	if !m.mayBecomeMaster() {
		m.leaveLine()
		if m.ruleOn(RuleMute) {
			return
		}
	}

	m.findPlace()
	m.moveUp()
	if !m.isNextToTakeOver() {
		m.readyAt = 0
		return
	}

	if m.readyAt == 0 {
		m.readyAt = max(m.now, 1) // 0 means not ready
	}
	if m.now >= m.readyAt+m.collisionDelay() {
		m.promote(election.CauseSilence, "position 1, and no master is heard")
	}
}

// isNextToTakeOver reports whether there is no master and this slave is the next to take over. The caller must still
// wait for the delay that m.collisionDelay returns.
func (m *Machine) isNextToTakeOver() bool {
	settled := m.place.sentAt > 0 && m.now >= m.place.sentAt+m.timers.settle
	isFirst := m.place.n == 1 && (settled || !m.ruleOn(RuleSettle))
	noMaster := m.master == nil && m.now >= m.listenUntil()
	return isFirst && noMaster && m.mayBecomeMaster()
}

// listenUntil returns the earliest time at which this instance may become master. After its start, it first
// listens for an existing master.
func (m *Machine) listenUntil() time.Duration {
	switch {
	case m.heardMaster || !m.ruleOn(RuleListen):
		return m.stallHoldUntil
	case m.javaHeardAt > 0:
		// Listen longer, because a Java instance may be about to take over. It checks for a missing master
		// only every 5 s.
		return max(m.stallHoldUntil, m.started+m.timers.timeout+m.timers.java)
	}
	return max(m.stallHoldUntil, m.started+m.timers.timeout)
}

// collisionDelay returns an extra delay before this slave takes over. It applies if another slave has the same
// position or none, and so might take over too. A Java instance or an instance with a higher id would win
// that conflict, so the delay lets it go first.
func (m *Machine) collisionDelay() time.Duration {
	clash, zero := m.findCollision()
	if (clash == nil && !zero) || !m.ruleOn(RuleCollision) {
		return 0
	}

	wait := 2 * m.timers.interval
	if m.hearsJava() {
		wait = m.timers.java
	}

	// Wait longer if an instance of this program with a higher id has the same position, so that it goes first.
	if slices.ContainsFunc(m.line(), func(p *peer) bool {
		return p.isInterlokHA && p.place == m.place.n && m.hasHigherID(p)
	}) {
		wait += 2 * m.timers.interval
	}
	return wait
}

// handleHealth handles the result of a health check of the workload. If the check fails, a master hands over.
func (m *Machine) handleHealth(ok bool) {
	m.unhealthy = !ok
	if m.unhealthy {
		m.beginHandover(election.CauseHealth, "its health check fails")
	}
}

// drain makes this instance hand over if it is master, and keeps it from becoming master until an operator
// resumes it.
func (m *Machine) drain() {
	if m.disk.Drained {
		return
	}
	m.disk.Drained = true
	m.disk.dirty = true
	m.beginHandover(election.CauseDrain, "drained")
}

// pause keeps this instance from becoming master until the duration d has passed.
func (m *Machine) pause(d time.Duration, why string) {
	if until := m.now + d; until > m.pauseUntil {
		m.pauseUntil = until
		m.pauseWhy = why
	}
}

// resume ends a drain or a pause, so that this instance may become master again.
func (m *Machine) resume() {
	if m.disk.Drained {
		m.disk.Drained = false
		m.disk.dirty = true
	}
	m.pauseUntil = 0
}

// promoteByOrder handles an operator's request to make this instance master, even if it is not the next to
// take over. It does nothing if there is a master.
func (m *Machine) promoteByOrder() {
	if m.idle() && m.master == nil && m.mayBecomeMaster() {
		m.promote(election.CauseOperator, "by order")
	}
}
