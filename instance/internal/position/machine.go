package position

import (
	"cmp"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// Machine decides for one instance whether it is master, by version 3.3 of the protocol. Its outputs depend
// only on Config, on the saved State, and on the inputs with their times. It is not safe for concurrent use.
type Machine struct {
	cfg    Config
	timers timers

	now     time.Duration // time that was passed to the present call of Step
	started time.Duration
	wakeAt  time.Duration
	out     election.Output

	state    heartbeat.State
	seq      uint64
	nextPing time.Duration
	place    place
	peers    []*peer // the other instances that are known, sorted by instance id
	// master is a copy of the entry of the master that this instance follows, as of its last ping, or nil.
	master *peer
	lease  lease
	// yieldAt is when this instance gave way to a Java master whose next ping it still waits for, or 0.
	yieldAt time.Duration

	holdOffUntil   time.Duration // this instance takes no position in the line before this time
	heardMaster    bool          // this instance has received a master's ping since its start
	stallHoldUntil time.Duration // this instance does not become master before this time, because its process ran late
	promotions     uint64
	// readyAt is when this instance became ready to be master, or 0 if it is not ready. Other slaves with the same
	// position may still delay it, see collisionDelay.
	readyAt     time.Duration
	javaHeardAt time.Duration // when the last ping of a Java instance arrived; 0 = never
	pauseUntil  time.Duration // this instance does not become master before this time, see the method pause
	pauseWhy    string        // reason why this instance does not become master before pauseUntil; shown in the status
	healthPause time.Duration // see election.Health.NoClaimFor

	copyIsUnreadable bool // as last reported in election.LogAt, unless an operator has forced a promotion since

	unhealthy bool
	leaving   bool   // this instance has received election.Stop
	hasLeft   bool   // this instance has reported election.EventStopped, and sends nothing more
	order     string // order in which the slaves become master, as last reported by EventOrder
	disk      struct {
		election.State // only the field Drained is used in this package
		dirty          bool
		seq            uint64
		retryAt        time.Duration // when to try again to store the state; 0 = storing it did not fail
	}
}

// New returns a state machine that starts by listening for other instances. It uses only one field of the
// saved state: Drained, which bars this instance from becoming master. If cfg is invalid, the error lists all
// problems.
func New(cfg Config, saved election.State, now time.Duration) (*Machine, error) {
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	m := &Machine{
		cfg: cfg, timers: newTimers(cfg.Interval, cfg.Timeout), now: now, started: now, wakeAt: now,
		state: heartbeat.StateListening,
	}
	m.disk.State = saved
	return m, nil
}

// ruleOn reports whether the protocol rule r applies. Only the simulator switches rules off.
func (m *Machine) ruleOn(r Rules) bool { return m.cfg.Off&r == 0 }

// WakeAt returns the time at which the caller must call Step with election.Wake, unless another input comes
// first.
func (m *Machine) WakeAt() time.Duration { return m.wakeAt }

// Step processes an input and returns what the caller has to do. The argument now is the time on
// CLOCK_BOOTTIME, and must not go backwards. Inputs that have no meaning in protocol version 3.3 are ignored.
// Nothing is sent after election.EventStopped.
func (m *Machine) Step(now time.Duration, in election.Input) election.Output {
	m.now = max(now, m.now)
	m.out = election.Output{Send: m.out.Send[:0], Events: m.out.Events[:0]}
	if m.hasLeft {
		m.flush()
		return m.out
	}

	m.noteStall()
	m.checkGuard()

	switch in := in.(type) {
	case election.Received:
		m.receive(in.Packet, in.From)
	case election.SendFailed:
		m.sendFailed(in.Seq)
	case election.Saved:
		m.disk.retryAt = 0
	case election.SaveFailed:
		m.disk.dirty = true
		m.disk.retryAt = m.now + m.timers.interval
	case election.BarrierDone:
		m.startWork(in.Epoch)
	case election.WorkStopped:
		m.workStopped()
	case election.Health:
		m.healthPause = in.NoClaimFor
		m.handleHealth(in.OK)
	case election.Handover:
		m.handOver(in)
	case election.Drain, election.OptionalDrain:
		m.drain()
	case election.Resume:
		m.resume()
	case election.LogAt:
		m.copyIsUnreadable = in.Unreadable
	case election.Promote:
		m.copyIsUnreadable = m.copyIsUnreadable && (!in.Force || m.master != nil)
		m.promoteByOrder()
	case election.Stop:
		m.leaving = true
		m.beginHandover(cmp.Or(in.Cause, election.CauseStop), "stopped")
	}

	m.tick()
	m.flush()
	return m.out
}

// noteStall detects that this process was frozen or starved of CPU. It may have missed pings in the meantime,
// so it must not conclude that silent peers are dead.
func (m *Machine) noteStall() {
	late := m.now - m.wakeAt
	if m.wakeAt == 0 || late <= m.timers.interval {
		return
	}
	m.event(election.Event{Type: election.EventStalled, Detail: "late by " + late.Round(time.Millisecond).String()})
	if !m.ruleOn(RuleStall) {
		return
	}

	// Do not become master until every peer has had time to send a new ping. Wait longer if a peer runs the
	// Java implementation: it may have moved ahead of this instance in the takeover order during the stall,
	// and it checks only every JavaMonitor whether to become master.
	hold := m.timers.quiet
	java := m.javaHeardAt > 0 && m.wakeAt-m.javaHeardAt <= m.timers.timeout // Java ran when the stall began
	if java {
		hold += JavaMonitor
	}
	m.stallHoldUntil = max(m.stallHoldUntil, m.now+hold)

	// Move the peers' last pings forward, so that none of them times out before the wait is over.
	fresh := min(m.now, m.now+hold-m.timers.timeout)
	for _, p := range m.peers {
		p.heardAt = max(p.heardAt, fresh)
	}
	if m.master != nil {
		m.master.heardAt = max(m.master.heardAt, fresh)
	}
	if java {
		m.javaHeardAt = max(m.javaHeardAt, fresh)
	}
}

// tick runs the timed actions that are due. During shutdown, it leaves the cluster as soon as this instance's
// work has ended.
func (m *Machine) tick() {
	if m.leaving && m.idle() {
		m.leaveLine()
		m.hasLeft = true
		m.event(election.Event{Type: election.EventStopped})
		return
	}

	if m.unhealthy && m.healthPause > 0 && m.idle() {
		m.unhealthy = false
		m.pause(m.healthPause, election.PauseHealth)
	}

	m.removeSilentPeers()
	m.tickYield()
	m.tickSlave()
	m.reportOrder()

	if m.shouldPing() && m.now >= m.nextPing {
		m.ping()
	}
}

// idle reports whether this instance is neither master nor still ending its work.
func (m *Machine) idle() bool { return !m.state.Reigns() && m.state != heartbeat.StateStopping }

// shouldPing reports whether this instance should currently send pings. A master always does. A slave does once it
// has a position in the takeover order.
func (m *Machine) shouldPing() bool {
	return m.state.Reigns() || (m.state == heartbeat.StateSlave && m.place.n > 0)
}

// ping sends a ping and schedules the next one.
func (m *Machine) ping() {
	m.nextPing += m.timers.interval
	if m.nextPing <= m.now {
		m.nextPing = m.now + m.timers.interval
	}

	m.send(m.state, m.place.n)
	if m.state == heartbeat.StateSlave && m.place.sentAt == 0 {
		m.place.sentAt = m.now
	}
}

// pingAtOnce sends a ping now, and counts the interval to the next one from now.
func (m *Machine) pingAtOnce() {
	m.nextPing = m.now
	m.ping()
}

// send adds a ping with the given state and position to the output. A master's ping also renews its lease.
func (m *Machine) send(s heartbeat.State, place int) {
	m.seq++
	if s.Reigns() {
		place = 0
		m.renewLease()
	}

	name := m.cfg.Name
	if m.sendsShortPings() && m.ruleOn(RuleSize) {
		name = m.cfg.Self.UUID()
	}

	m.out.Send = append(m.out.Send, election.Message{Everyone: true, Packet: &heartbeat.Packet{
		Kind: heartbeat.KindHeartbeat, State: s, Instance: m.cfg.Self, Seq: m.seq,
		Position: uint16(place), Name: name,
	}})
}

func (m *Machine) setState(s heartbeat.State, why string) {
	if m.state == s {
		return
	}
	m.state = s
	m.event(election.Event{Type: election.EventState, State: s, Detail: why})
}

func (m *Machine) event(e election.Event) {
	if p := m.peer(e.Peer); p != nil && e.Name == "" {
		e.Name = p.name
	}
	m.out.Events = append(m.out.Events, e)
}

// flush fills in the remaining fields of Step's output: the state to save, the end of the master's lease, and
// the next wake-up time.
func (m *Machine) flush() {
	if m.disk.dirty && m.now >= m.disk.retryAt {
		m.disk.dirty = false
		m.disk.seq++
		s := m.disk.State
		m.out.Save = &s
		m.out.SaveSeq = m.disk.seq
	}

	m.out.Guard = m.guard()
	m.wakeAt = m.nextWake()
	m.out.WakeAt = m.wakeAt
}

// nextWake returns the earliest pending deadline. Waking up too early is harmless, so it does not check which
// deadlines apply in the current state.
func (m *Machine) nextWake() time.Duration {
	next := m.now + m.timers.interval
	due := func(times ...time.Duration) {
		for _, t := range times {
			if t > m.now && t < next {
				next = t
			}
		}
	}

	due(m.nextPing, m.started+m.timers.quiet, m.listenUntil(), m.disk.retryAt, m.holdOffUntil, m.pauseUntil)
	due(m.yieldAt+m.timers.yield, m.lease.until, m.readyAt+m.collisionDelay())
	due(m.place.sentAt+m.timers.interval, m.place.sentAt+m.timers.settle)
	if m.master != nil {
		due(m.master.heardAt + m.timers.timeout)
	}
	for _, p := range m.peers {
		due(p.heardAt + m.timers.timeout)
	}
	return next
}
