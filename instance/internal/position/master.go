package position

import (
	"math"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// lease is the time for which this instance may work as master. Each ping that the master sends renews it.
type lease struct {
	until time.Duration // time at which the right to work as master ends
	prev  time.Duration // value of until before the last ping; applies again if that ping could not be sent
	seq   uint64        // sequence number of the last ping that this master has sent
}

// promote makes this instance master, and informs the others at once. The work starts later, when the cache
// is ready.
func (m *Machine) promote(cause election.Cause, why string) {
	m.event(election.Event{Type: election.EventPromoting, Detail: why, Cause: cause})
	m.promotions++

	m.place = place{}
	m.master = nil
	m.lease = lease{}
	m.readyAt = 0
	m.yieldAt = 0

	m.setState(heartbeat.StateOpening, why)
	m.pingAtOnce()
	m.event(election.Event{Type: election.EventBarrier, Epoch: m.promotions})
}

// startWork starts the work of a new master, once the cache has reported that it is ready. barrier is the number
// of the promotion that the report is for. A report for an earlier promotion is ignored.
func (m *Machine) startWork(barrier uint64) {
	if m.state != heartbeat.StateOpening || barrier != m.promotions {
		return
	}
	m.setState(heartbeat.StateMaster, "open")
	m.event(election.Event{Type: election.EventOpened})
}

// guard returns the deadline until which this instance may work as master, or zero if it may not work.
func (m *Machine) guard() election.Guard {
	switch {
	case m.state != heartbeat.StateMaster && m.state != heartbeat.StateDraining:
		return election.Guard{}
	case !m.ruleOn(RuleGuard):
		return election.Guard{Until: math.MaxInt64}
	}
	return election.Guard{Until: m.lease.until}
}

// renewLease extends this master's lease, just before it sends a ping. The lease is shorter if the cluster has
// Java instances, because a Java instance that has just started may take over sooner than other slaves.
func (m *Machine) renewLease() {
	d := m.timers.guard

	// With a longer interval, a shorter lease would not help: a Java instance could become master before it receives
	// any ping.
	if m.javaHeardAt > 0 && m.timers.interval <= JavaMonitor {
		d = min(d, javaStart*9/10)
	}
	m.lease = lease{until: m.now + d, prev: m.lease.until, seq: m.seq}
}

// sendFailed undoes the effects of a ping that could not be sent: the renewal of the lease if this instance
// is master, or the announcement of its position if it is a slave.
func (m *Machine) sendFailed(seq uint64) {
	if seq == m.lease.seq {
		m.lease.until = m.lease.prev
		// Try again soon, because the lease may end before the next regular ping.
		m.nextPing = min(m.nextPing, m.now+m.timers.interval/4)
	}
	if seq == m.seq && m.state == heartbeat.StateSlave {
		m.place.sentAt = 0
	}
	m.checkGuard()
}

// checkGuard ends mastership if the lease has expired. Machine.Step calls it before handling any input, so
// that a master without a lease sends no further ping.
func (m *Machine) checkGuard() {
	if m.state.Reigns() && m.now >= m.lease.until && m.ruleOn(RuleGuard) {
		m.loseMastership(election.CauseLease, "mastership was not renewed in time", heartbeat.InstanceID{})
	}
}

// loseMastership ends mastership without a handover, for example because there is another master. If the work is
// running, this instance sends no pings until the work has stopped, and only then becomes a slave.
func (m *Machine) loseMastership(cause election.Cause, why string, to heartbeat.InstanceID) {
	working := m.state != heartbeat.StateOpening
	m.lease = lease{}
	m.master = nil
	m.place = place{staysLast: true}

	if !working {
		m.setState(heartbeat.StateSlave, why)
		return
	}
	m.event(election.Event{Type: election.EventLost, Peer: to, Detail: why, Cause: cause})
	m.setState(heartbeat.StateStopping, why)
}

// tickYield takes mastership back if this instance stepped down for a Java master, and that master has been silent
// since. A Java master ends its process when it sees a second master, so both may have given up. This has to happen
// before the other slaves time out and take over.
func (m *Machine) tickYield() {
	since := m.now - m.yieldAt
	if m.yieldAt == 0 || since < m.timers.yield || m.state != heartbeat.StateSlave {
		return
	}

	m.yieldAt = 0
	if m.mayBecomeMaster() && since < m.timers.timeout-m.timers.interval {
		m.promote(election.CauseSilence, "the instance that it gave way to is silent")
	}
}

// JavaNext returns the warning that operators see when the next master will be a Java instance. A Java
// instance takes longer to take over than an interlok-ha instance.
func JavaNext(timeout time.Duration) string {
	return "a Java instance is next: after a hand-over nobody is master for up to " + (timeout + JavaMonitor).String()
}

// beginHandover begins a handover, if this instance is master. The work gets the time that it needs to end
// in an orderly way.
func (m *Machine) beginHandover(cause election.Cause, why string) {
	switch m.state {
	case heartbeat.StateOpening: // the other instances know of this master already, so they must be informed of its end
		m.resign(why)
	case heartbeat.StateMaster:
		if successor := m.successor(); successor != nil {
			e := election.Event{Type: election.EventHandover, Peer: successor.id, Detail: why}
			if !successor.isInterlokHA {
				e.Detail += "; " + JavaNext(m.timers.timeout)
			}
			m.event(e)
		}
		m.setState(heartbeat.StateDraining, why)
		m.event(election.Event{Type: election.EventStopWork, Detail: why, Cause: cause})
	}
}

// handOver stops this master's work. After that, the slave at position 1 becomes master.
func (m *Machine) handOver(in election.Handover) {
	if m.state != heartbeat.StateMaster {
		return
	}

	// A master that has to pause resigns even if there is no successor.
	if in.NoClaimFor == 0 && m.successor() == nil {
		const why = "no other instance is heard, so none can take over"
		m.event(election.Event{Type: election.EventHandoverFails, Detail: why})
		return
	}

	m.pause(in.NoClaimFor, in.Reason)
	m.beginHandover(in.Cause, in.Reason)
}

// successor returns the slave that becomes master next, or nil if there is none.
func (m *Machine) successor() (successor *peer) {
	for _, p := range m.line() {
		if p.place > 0 && (successor == nil || p.place < successor.place) {
			successor = p
		}
	}
	return successor
}

// workStopped makes this former master a slave, now that all of its work has stopped.
func (m *Machine) workStopped() {
	switch m.state {
	case heartbeat.StateDraining:
		m.resign("the work has ended")
	case heartbeat.StateStopping:
		m.setState(heartbeat.StateSlave, "the work has ended")
	}
}

// resign turns this master into a slave at the end of a handover. It sends a ping at once, so that an
// interlok-ha successor need not wait for the timeout.
func (m *Machine) resign(why string) {
	m.lease = lease{}
	m.setState(heartbeat.StateSlave, why)
	m.place = place{staysLast: true}

	// Go to the end of the line, so as not to take the position of a Java instance.
	if m.mayBecomeMaster() {
		m.setPlace(m.lastPlace(), "the end of the line")
		m.pingAtOnce()
		return
	}
	m.sayGoodbye()
}
