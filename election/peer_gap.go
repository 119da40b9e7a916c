package election

import (
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/pauses"
)

// This file measures the silences that end a term needlessly, because the master was alive and is back soon after. The
// result is only reported, in View.Gap. Both the master and its successor measure them, because a master notices no gap
// if a hypervisor has stopped its clock.

// needlessWithin is used to recognise a needless failover, in which the master was only silent and not dead. The
// failover counts as needless if the master is back within this time after its lease has ended.
const needlessWithin = 10 * time.Second

// gapMeter measures how long a master was silent if that has ended its term although it was alive.
type gapMeter struct {
	silence silence
	result  pauses.Gap // the last silence that has ended a term needlessly
	// stalledFrom and stalledUntil are the start and the end of this process's last stall. Stalls that are at most one
	// heartbeat interval apart count as one.
	stalledFrom, stalledUntil time.Duration
}

// silence is a period without contact between a master and its peers that is being measured. Its Length is 0 until the
// instances are in contact again.
type silence struct {
	pauses.Gap
	master    heartbeat.InstanceID   // the master of the term; zero if nothing is being measured
	leaseEnd  time.Duration          // when that master had to stop its work
	peers     []heartbeat.InstanceID // the processes that were running before the gap, if the master is this instance
	succeeded bool                   // whether this instance has replaced the master
}

// watchForSilence records a stall of this process, and starts a measurement if the followed master has been silent for
// its lease. It runs before a step changes anything.
func (m *Machine) watchForSilence() {
	g := &m.gaps
	f := &m.followed

	// A step that runs more than a quarter of a heartbeat interval late counts as a stall.
	if m.now-m.wakeAt > m.timers.Delay/4 {
		if m.wakeAt-g.stalledUntil > m.timers.Delay {
			g.stalledFrom = m.wakeAt
		}
		g.stalledUntil = m.now
	}

	// A master may work for four fifths of the time after which its slaves consider it dead.
	leaseEnd := f.heardAt + f.lease*4/5
	if m.now < leaseEnd || f.termEnded || g.silence.Since == f.heardAt {
		return
	}
	if p := m.peer(f.Instance); p != nil && p.State == heartbeat.StateMaster {
		g.silence = silence{Gap: pauses.Gap{Master: p.Name, Since: f.heardAt}, master: f.Instance, leaseEnd: leaseEnd}
	}
}

// beginOwnSilence is called when this master loses its role. If the cause is that it has heard too little from its
// peers, it starts to measure that silence.
func (m *Machine) beginOwnSilence(cause Cause) {
	s := silence{Gap: pauses.Gap{Master: m.cfg.Name}, master: m.cfg.Self}
	switch {
	case m.state != heartbeat.StateMaster:
		return
	case cause == CauseIsolated:
		s.Since = m.lastReceivedAt
		s.leaseEnd = m.now
	case cause == CauseLease && m.now >= m.mayWorkUntil:
		s.Since = m.mayWorkUntil - m.lease()
		s.leaseEnd = m.mayWorkUntil
	default:
		return
	}

	// Remember the peers that were running before the silence. Only their answers can end it.
	for _, p := range m.peers {
		if p.firstHeardAt <= s.Since {
			s.peers = append(s.peers, p.Instance)
		}
	}
	m.gaps.silence = s
}

// noteSuccession is called when this instance has won an election. It records whether it replaces the master whose
// silence is being measured.
func (m *Machine) noteSuccession() {
	s := &m.gaps.silence
	s.succeeded = m.claim.kind == claimAfterSilence && s.master == m.followed.Instance && !m.masterResigned()
}

// tickSilence completes the measurement of a master's silence once the same processes are in contact again. The result
// is kept for the status only if the silence has ended that master's term.
func (m *Machine) tickSilence() {
	s := &m.gaps.silence
	if s.master.IsZero() || m.now > s.leaseEnd+needlessWithin {
		return
	}
	if s.Length == 0 {
		m.measureSilence(s)
	}

	master := m.peer(s.master)
	gaveWay := master != nil && !master.State.Reigns() && m.state.Reigns()
	endedTerm := s.master == m.cfg.Self || (s.succeeded && gaveWay)
	if s.Length > 0 && endedTerm {
		m.gaps.result = s.Gap
		*s = silence{}
	}
}

// measureSilence fills in the length of the silence and its causes, if the silence is over.
func (m *Machine) measureSilence(s *silence) {
	gap := s.Gap
	gap.Length = m.now - s.Since
	gap.Stalled = max(0, m.gaps.stalledUntil-max(m.gaps.stalledFrom, s.Since))

	// The silence is over when the silent master sends again, or when an earlier peer acknowledges a new packet of
	// ours. A master with a quorum needs a majority of such peers.
	isBack := func(p *peer) bool {
		acknowledges := p.ackedPacketSentAt >= s.leaseEnd && slices.Contains(s.peers, p.Instance)
		return acknowledges || (p.Instance == s.master && p.heardAt >= s.leaseEnd)
	}
	isOwn := s.master == m.cfg.Self
	isOver := slices.ContainsFunc(m.peers, isBack)
	if isOwn && m.cfg.Quorum > 0 {
		isOver = m.sumVotes(func(p *peer) bool { return p.Instance == m.cfg.Self || isBack(p) }) >= m.votesNeeded()
	}

	for _, p := range m.peers {
		if p.heardAt >= s.leaseEnd && p.Flags.Has(heartbeat.FlagStalled) {
			// Keep the name in s too, because the flag may be gone before the contact is confirmed.
			gap.StalledPeer = p.Name
			s.StalledPeer = p.Name
		}
	}

	// If this process was paused itself, that explains the silence, and no peer has to answer first.
	if isOver || (isOwn && gap.WasPaused()) {
		s.Gap = gap
	}
}
