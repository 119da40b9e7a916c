package election

import (
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/rule"
)

// detectStall detects that this process was frozen or starved of CPU. It has not yet read the packets that arrived in
// the meantime, so it must not conclude that silent peers are dead.
func (m *Machine) detectStall() {
	late := m.now - m.wakeAt
	if m.state == heartbeat.StateOpening && late > min(m.timers.Delay, m.timers.Lease/4) && m.ruleOn(rule.Stall) {
		m.abandonOpening()
	}
	if late <= m.timers.Delay {
		return
	}

	m.reportStallUntil = m.now + m.timers.Delay
	m.emit(Event{Type: EventStalled, Detail: "late by " + late.Round(time.Millisecond).String()})
	if !m.ruleOn(rule.Stall) {
		return
	}

	if m.state == heartbeat.StateClaiming {
		m.withdrawClaim("stalled")
	}

	switch m.state {
	case heartbeat.StateListening, heartbeat.StateSlave, heartbeat.StateFault:
		if late < m.timers.Down {
			m.catchUpAfterShortStall()
		} else {
			m.listenAfterLongStall()
		}
	}
}

// abandonOpening ends the term of a master that has stalled before it began to work. The time in which it then listens
// for another master does not move listenUntil, because the wait for a better copy would begin again from there.
func (m *Machine) abandonOpening() {
	before := m.listenUntil
	m.loseMastership(CauseLease, "late while opening", heartbeat.InstanceID{})
	m.catchUpUntil = m.listenUntil
	m.listenUntil = before
}

// catchUpAfterShortStall postpones claims only until this instance has read what has arrived. All other waits go on,
// because a busy machine may never run for a whole lease without a stall.
func (m *Machine) catchUpAfterShortStall() {
	m.listeningSince = m.now
	m.catchUpUntil = max(m.catchUpUntil, m.now+m.timers.Delay)

	// A master whose timeout has come during the stall may have a heartbeat among the unread packets.
	if m.silenceLimit() >= m.wakeAt {
		m.followed.liveUntil = m.catchUpUntil
	}
}

// listenAfterLongStall makes this instance listen for a whole lease, because another master may have been elected.
func (m *Machine) listenAfterLongStall() {
	// Restart the master's timeout only if a packet of the master has arrived since the previous stall. Otherwise
	// repeated stalls would make a dead master seem alive for ever.
	heard := m.followed.heardAt > m.listeningSince
	m.listenForMaster(m.timers.Down)
	if heard && !m.followed.termEnded {
		m.followed.heardAt = m.now
	}
}
