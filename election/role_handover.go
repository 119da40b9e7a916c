package election

import (
	"cmp"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// handover is a planned change of master. It begins when this master first asks a peer to take over, and ends
// when this master resigns.
type handover struct {
	active    bool
	requested heartbeat.InstanceID   // successor that the order to hand over names; zero = the best peer takes over
	successor heartbeat.InstanceID   // peer that this master has asked to take over, and that may have agreed
	tried     []heartbeat.InstanceID // peers that this master has already asked to take over
	sealing   bool                   // the caller was asked to add no more records to the cache's log, see EventSeal
	// deadline is when this master stops waiting for the successor, which has to answer first, and later to copy the
	// rest of the log. It is 0 if it does not wait.
	deadline     time.Duration
	waitUntil    time.Duration // until when this master waits for a successor that is not ready yet
	repeatAt     time.Duration // when to ask the successor again whether it can take over
	waitReported bool          // an event has already reported that this master waits for a successor
	mustResign   bool          // this master resigns even if there is no successor
	reason       string
	cause        Cause
	// orderedBy is the peer that sent the order to hand over. It is zero if the order was given to this instance.
	orderedBy heartbeat.InstanceID
	// saveSeq is the Output.SaveSeq of a write that only tests this master's disk. The successor may need this
	// instance's vote, which counts only once it is on disk.
	saveSeq uint64

	// askedAt is when this master began to ask the present successor.
	askedAt     time.Duration
	testWriters []testWriter
}

// orderHandover begins a hand-over that an operator or a program has ordered at this instance.
func (m *Machine) orderHandover(in Handover) {
	if in.NoClaimFor > 0 {
		m.pauseUntil, m.pauseReason = m.now+in.NoClaimFor, cmp.Or(in.Reason, "by order")
	}
	m.startOrEscalateHandover(in, in.NoClaimFor > 0)
}

// startOrEscalateHandover starts a hand-over. If one is under way already, mustResign makes it end the term even
// without a successor.
func (m *Machine) startOrEscalateHandover(in Handover, mustResign bool) {
	if m.handover.active {
		if mustResign {
			// This master has to resign, so any successor will do.
			m.handover.mustResign, m.handover.requested = true, heartbeat.InstanceID{}
			m.handover.waitUntil = m.successorDeadline(mustResign)
		}
		return
	}
	switch {
	case m.state == heartbeat.StateMaster:
		m.startHandover(handover{requested: in.To, mustResign: mustResign, reason: in.Reason, cause: in.Cause})
	case m.state == heartbeat.StateOpening && mustResign:
		// This new master has not started its work, so there is nothing to hand over.
		m.loseMastership(in.Cause, in.Reason, heartbeat.InstanceID{})
	}
}

func (m *Machine) startHandover(h handover) {
	h.active, h.waitUntil = true, m.successorDeadline(h.mustResign)
	m.handover = h
	m.emit(Event{Type: EventHandover, Peer: h.requested, Detail: h.reason})
	m.tryNextSuccessor()
}

// successorDeadline returns until when this master keeps working while it waits for a successor to become
// ready. It returns the current time if the master cannot wait, for example because it is unhealthy.
func (m *eligibility) successorDeadline(mustResign bool) time.Duration {
	switch {
	case m.leaving:
		return m.leaveBy
	case mustResign && !m.disk.Drained:
		return m.now
	}
	return m.now + m.cfg.HandoverWait
}

// isReady reports whether the peer p could become master at once.
func (m *eligibility) isReady(p *peer) bool {
	// While this master commits with borrowed votes, no slave has all committed records.
	if m.term.borrowSeq > 0 {
		return false
	}
	delayed := p.Flags.Has(heartbeat.FlagEmbargo) || m.peerCopyIsPartial(p) || p.Why().Has(heartbeat.Passing)
	return m.isConfirmed(p) && !delayed
}

// leavesWithoutMajority reports whether this master is shutting down and cannot renew its lease, because too many
// voters have left already. Its work then needs the rest of the lease to stop.
func (m *eligibility) leavesWithoutMajority() bool {
	return m.leaving && m.needsVotes() && m.votesHeard() < m.votesNeeded()
}

// tryNextSuccessor asks the best remaining peer to take over as master. If no peer is left, the hand-over is
// cancelled. But with handover.mustResign set, this master resigns without a successor.
func (m *Machine) tryNextSuccessor() {
	h := &m.handover
	// A peer may be about to become ready to take over. Stop waiting for that peer when the lease runs low,
	// because the work needs time to stop cleanly.
	patient := m.now < min(h.waitUntil, m.leaseUntil()-m.t.Lease/4) && !m.leavesWithoutMajority()
	soon := false
	var best *peer
	for _, p := range m.peers {
		switch {
		case !m.mayAskToTakeOver(p):
		case !h.mustResign && h.requested.IsZero() && p.Why().Has(heartbeat.Hindering):
			// Skip a peer that lacks, for example, a network carrier: as master it would be no better than this
			// instance.
		case !h.mustResign && !patient && p.Why().Has(heartbeat.ReasonStarting):
			// Do not stop a working service for a peer whose service may never get ready.
		case !m.isReady(p) && (patient || !m.isConfirmed(p)):
			soon = true
		case best == nil || m.isBetterSuccessor(p, best):
			best = p
		}
	}
	awaitsDisk := best == nil && m.awaitsTestWrite() && (patient || !h.mustResign)
	if awaitsDisk || patient && (best == nil && soon || m.votersAreStarting()) {
		if !h.waitReported {
			h.waitReported = true
			const detail = "the hand-over is waiting for a peer to start or restart, or for a write to a disk"
			m.emit(Event{Type: EventHandover, Peer: h.requested, Detail: detail})
		}
		h.successor, h.tried, h.deadline = heartbeat.InstanceID{}, nil, m.now+m.t.Prepared
		return
	}
	if best == nil || m.inMaintenance() && h.mustResign || m.votersAreStarting() && !h.mustResign {
		if h.mustResign {
			h.successor = heartbeat.InstanceID{}
			m.becomeDraining()
			return
		}
		m.emit(Event{Type: EventHandoverFails, Peer: h.requested, Detail: m.whyNoSuccessor()})
		m.refusedRequest = pendingRequest{master: h.orderedBy, to: h.requested, until: m.now + requestDuration}
		m.handover = handover{}
		return
	}
	h.successor, h.askedAt = best.Instance, m.now
	h.tried = append(h.tried, best.Instance)
	// Store the state only once: if each question to a peer needed a new write, a slow disk might never confirm one in
	// time.
	if h.deadline = m.now + m.t.Prepared; h.saveSeq == 0 {
		h.saveSeq = m.requestSave()
	}
	m.sendPrepare(best)
}

// mayAskToTakeOver reports whether the peer p is a possible successor that this hand-over has not tried yet.
func (m *eligibility) mayAskToTakeOver(p *peer) bool {
	h := &m.handover
	wanted := h.requested.IsZero() || p.Instance == h.requested
	reachable := m.isHeard(p) || m.mayReturn(p)
	return wanted && reachable && isEligible(p) && !slices.Contains(h.tried, p.Instance)
}

// isBetterSuccessor reports whether p should take over rather than q. A peer that is ready goes first.
func (m *eligibility) isBetterSuccessor(p, q *peer) bool {
	return cmp.Or(
		-compareBool(m.isReady(p), m.isReady(q)),
		compareClaimOrder(m.peerClaimOrder(p), m.peerClaimOrder(q)),
	) < 0
}

// sendPrepare asks a peer whether it can take over as master. The question is repeated, because a packet may be
// lost.
func (m *Machine) sendPrepare(successor *peer) {
	m.handover.repeatAt = m.now + m.t.Prepared/4
	m.sendTo(heartbeat.KindPrepare, successor.addr)
	p := m.out.Send[len(m.out.Send)-1].Packet
	p.Resigned = heartbeat.Resignation{Heir: successor.Instance, Epoch: m.testWriteNumber()}
}

// handlePrepare handles the master's request to take over. This instance replies only if it is ready to
// become master.
func (m *Machine) handlePrepare(master *peer, p *heartbeat.Packet) {
	if p.Resigned.Heir != m.cfg.Self || !m.canTakeOverFrom(master) {
		return
	}
	// Stop requesting a hand-over, because it has begun, and a further REQUEST could overtake the answer.
	m.pendingRequest = pendingRequest{}
	if m.checkTestWrite(master, p.Resigned.Epoch) {
		m.sendTo(heartbeat.KindReady, master.addr)
	}
}

// canTakeOverFrom reports whether this instance is a slave of the given master, and could take over at once.
func (m *eligibility) canTakeOverFrom(master *peer) bool {
	follows := m.follow.Instance == master.Instance && m.state == heartbeat.StateSlave
	return follows && m.mayBeSuccessor() && !m.copyIsPartial() && m.now >= m.embargoUntil
}

// mayBeSuccessor reports whether this instance may become master if the present master asks it to.
func (m *eligibility) mayBeSuccessor() bool {
	barred := m.disk.Drained || m.unhealthy || m.fault != "" || m.whyPaused() != ""
	return m.isCandidate() && !barred && (!m.leaving || m.copyNeeded())
}

// handleReady processes a peer's answer that it can take over. This master then stops its work.
func (m *Machine) handleReady(sender *peer) {
	// Only the answer of the present successor completes a test write. Any other peer will be asked again.
	if h := &m.handover; h.successor == sender.Instance {
		h.testWriters = slices.DeleteFunc(h.testWriters, func(w testWriter) bool { return w.peer == sender })
	}
	asked := m.state == heartbeat.StateMaster && m.handover.active && m.handover.successor == sender.Instance
	if asked && (m.isReady(sender) && !m.votersAreStarting() || m.now >= m.handover.waitUntil) {
		m.becomeDraining()
	}
}

// becomeDraining asks the caller to stop the workload for a hand-over. This master keeps renewing its lease
// until the workload has stopped.
func (m *Machine) becomeDraining() {
	m.handover.deadline = 0
	m.setState(heartbeat.StateDraining, m.handover.reason)
	m.emit(Event{Type: EventStopWork, Epoch: m.term.epoch, Detail: m.handover.reason, Cause: m.handover.cause})
}

// sealLog closes the cache's log to new records, after the workload has stopped for a hand-over. The
// successor then gets a short time to replicate the remaining records.
func (m *Machine) sealLog() {
	h := &m.handover
	if !m.on(RuleSeal) {
		m.finishHandover(false)
		return
	}
	h.sealing = true
	h.deadline = m.now + m.t.Seal
	e := Event{Type: EventSeal, Peer: h.successor, Epoch: m.term.epoch}
	if successor := m.peer(h.successor); successor != nil {
		e.Addr = successor.Cache
	}
	m.emit(e)
}

// handleSealed handles the Sealed input, which reports that the cache's log is closed to new records. It completes
// the hand-over, whether or not the successor has received the whole log.
func (m *Machine) handleSealed(in Sealed) {
	if m.state != heartbeat.StateDraining || !m.handover.sealing || in.Epoch != 0 && in.Epoch != m.term.epoch {
		return
	}
	m.log = in.Log
	m.finishHandover(in.Acked)
}

// tickHandover handles the retries and timeouts of a hand-over.
func (m *Machine) tickHandover() {
	h := &m.handover
	if !h.active || h.deadline == 0 {
		return
	}
	switch m.state {
	case heartbeat.StateMaster:
		if m.now >= h.deadline {
			m.tryNextSuccessor()
		} else if successor := m.peer(h.successor); successor != nil && m.now >= h.repeatAt {
			m.sendPrepare(successor)
		}
	case heartbeat.StateDraining:
		successor := m.peer(h.successor)
		successorLost := !h.successor.IsZero() && (successor == nil || !m.isHeard(successor))
		if m.now >= h.deadline || successorLost {
			m.finishHandover(false)
		}
	}
}

// finishHandover ends this master's term and names the successor. If the successor did not receive the whole
// log in time, it copies the rest from this instance later. A successor that has left, died or paused is not
// named.
func (m *Machine) finishHandover(acked bool) {
	successor := m.handover.successor
	if p := m.peer(successor); p == nil || p.left || p.provedDead || p.Why().Has(heartbeat.ReasonPaused) {
		successor = heartbeat.InstanceID{}
	}
	e := Event{Type: EventSealed, Peer: successor, Epoch: m.term.epoch, To: m.log}
	if !acked && !successor.IsZero() {
		e.Detail = "the successor did not acknowledge all of the cache's log in time"
	}
	m.emit(e)
	m.resign(successor)
}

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
	m.resigned = resignation{Resignation: r, cause: m.handover.cause, repeatUntil: m.now + m.t.Down}
	m.handover = handover{}
	if m.promise.to == m.cfg.Self {
		m.promise = promise{}
	}
	own := heartbeat.Sighting{Instance: m.cfg.Self, Epoch: r.Epoch}
	m.follow = followedMaster{Sighting: own, heardAt: m.now, termEnded: true}
	m.noMasterSince = m.now
	m.turn = claimTurn{}
	// Stopping the work may have taken all the time for passing the seat to a spare. So this voter stays a little
	// longer, until the successor is elected and can do that.
	if m.offersSeat {
		m.seatOfferUntil = max(m.seatOfferUntil, m.now+min(m.t.Delay, time.Second))
	}
	m.setState(heartbeat.StateSlave, "resigned")
	m.sendThrice(heartbeat.KindResign)
}

// noteResignation handles the news that a master has resigned. A resignation from an earlier term of that
// master does not end its current term.
func (m *Machine) noteResignation(r *heartbeat.Resignation, cause Cause) {
	if r.Instance.IsZero() || r.Instance == m.cfg.Self {
		return
	}
	if m.promise.to == r.Instance {
		if master := m.peer(r.Instance); master != nil && master.Epoch <= r.Epoch {
			m.promise = promise{}
			m.turn = claimTurn{}
		}
	}
	if m.follow.Instance != r.Instance || m.follow.Epoch > r.Epoch {
		return
	}
	m.follow.termEnded = true
	m.noteNoMaster(cause, m.now)
	if m.resigned.Resignation != *r {
		m.resigned.Resignation, m.resigned.cause = *r, cause
		// Do not repeat the resignation in packets of this instance; only the master that resigned does that.
		m.resigned.repeatUntil = m.now
		m.resigned.receivedAt = m.now
		m.turn = claimTurn{}
	}
}

// masterResigned reports whether the master that this instance followed has resigned. An old resignation does
// not count: the same instance may have been elected again since, and then have crashed.
func (m *leadership) masterResigned() bool {
	f := &m.follow
	return f.termEnded && m.resigned.Instance == f.Instance && m.resigned.Epoch >= f.Epoch
}

// claimAsSuccessor starts a candidacy at once if the master has resigned and named this instance as its
// successor. It reports whether the candidacy has started.
func (m *Machine) claimAsSuccessor() bool {
	named := m.masterResigned() && m.resigned.Heir == m.cfg.Self && m.on(RuleHeir)
	missedTurn := m.failedClaims > 0 || m.now-m.resigned.receivedAt > m.t.Backoff
	if !named || missedTurn || !m.mayBeSuccessor() || !m.voteIsFree() {
		return false
	}
	m.startClaim(claimSuccessor)
	return true
}
