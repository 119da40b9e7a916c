package election

import (
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/rule"
)

// resignation is a master's announcement that it has stepped down. The former master repeats it in its
// packets for a while, in case some are lost.
type resignation struct {
	heartbeat.Resignation
	cause       Cause
	repeatUntil time.Duration
	receivedAt  time.Duration // when this instance received the resignation
}

// resign ends this instance's term as master, and names the successor to all instances.
func (m *Machine) resign(successor heartbeat.InstanceID) {
	r := heartbeat.Resignation{Instance: m.cfg.Self, Epoch: m.term.epoch, Heir: successor, Log: m.log}
	m.resignation = resignation{Resignation: r, cause: m.handover.cause, repeatUntil: m.now + m.timers.Down}
	m.handover = handover{}
	if m.promise.to == m.cfg.Self {
		m.promise = promise{}
	}

	own := heartbeat.Sighting{Instance: m.cfg.Self, Epoch: r.Epoch}
	m.followed = followedMaster{Sighting: own, heardAt: m.now, termEnded: true}
	m.noMasterSince = m.now
	m.claimTurn = claimTurn{}

	// A voter that shuts down waits a limited time for a spare to replace it. If that voter is the master, the
	// replacement has to wait for the next master. Stopping the service may already have used up the time limit, so
	// extend the limit a little.
	if m.offersSeat {
		m.seatOfferUntil = max(m.seatOfferUntil, m.now+min(m.timers.Delay, time.Second))
	}

	m.setState(heartbeat.StateSlave, "resigned")
	m.sendThrice(heartbeat.KindResign)
}

// handleResignation handles the news that a master has resigned. A resignation from an earlier term of that
// master does not end its current term.
func (m *Machine) handleResignation(r *heartbeat.Resignation, cause Cause) {
	if r.Instance.IsZero() || r.Instance == m.cfg.Self {
		return
	}

	// The master has resigned, so the vote that this instance has given it is free again.
	if m.promise.to == r.Instance {
		if master := m.peer(r.Instance); master != nil && master.Epoch <= r.Epoch {
			m.promise = promise{}
			m.claimTurn = claimTurn{}
		}
	}

	if m.followed.Instance != r.Instance || m.followed.Epoch > r.Epoch {
		return
	}

	m.followed.termEnded = true
	m.reportNoMaster(cause, m.now)
	if m.resignation.Resignation != *r {
		m.resignation.Resignation = *r
		m.resignation.cause = cause
		// Do not repeat the resignation in packets of this instance; only the master that resigned does that.
		m.resignation.repeatUntil = m.now
		m.resignation.receivedAt = m.now
		m.claimTurn = claimTurn{}
	}
}

// masterResigned reports whether the master that this instance followed has resigned. A resignation from an earlier
// term does not count, because the same instance may have been elected again since, and then have crashed.
func (m *leadership) masterResigned() bool {
	f := &m.followed
	return f.termEnded && m.resignation.Instance == f.Instance && m.resignation.Epoch >= f.Epoch
}

// claimAsSuccessor starts a candidacy at once if the master has resigned and named this instance as its
// successor. It reports whether the candidacy has started.
func (m *Machine) claimAsSuccessor() bool {
	named := m.masterResigned() && m.resignation.Heir == m.cfg.Self && m.ruleOn(rule.Heir)

	// The successor has priority only for its first attempt, and only for Timers.Backoff. Once that attempt has failed
	// or that time has passed, the other slaves may claim mastership.
	missedTurn := m.failedClaims > 0 || m.now-m.resignation.receivedAt > m.timers.Backoff
	if !named || missedTurn {
		return false
	}
	if !m.mayBeSuccessor() || !m.voteIsFree() {
		return false
	}

	m.startClaim(claimAfterHandover)
	return true
}
