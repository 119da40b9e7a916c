package election

import (
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// claimKind is the reason why an instance claims, that is, tries to become master.
type claimKind uint8

const (
	claimTimeout   claimKind = iota // the master fell silent
	claimSuccessor                  // the previous master handed over to this instance
	claimDead                       // the master is proved dead
	claimForced                     // an operator ordered this instance to become master
	claimRefused                    // the master's host refuses connections
)

// claimTexts describes each claimKind for the log.
var claimTexts = [...]string{
	claimTimeout:   "the master fell silent",
	claimSuccessor: "the master resigned",
	claimDead:      "the master is dead",
	claimForced:    "ordered by an operator",
	claimRefused:   "the master's host refuses",
}

// claim is an attempt of this instance to become master. Other instances can object to it.
type claim struct {
	kind  claimKind
	epoch uint64
	// order decides which instance goes first if several try to become master. It does not change during this claim.
	order    claimOrder
	resigned heartbeat.Resignation
	obituary heartbeat.Obituary

	previousGrant grant // the vote that preceded the one for this claim's epoch
	saveSeq       uint64
	stored        bool // the epoch of this claim is stored on disk, so the claim may be sent
	// firstSeq is the sequence number of the claim's first packet; votes that answer an earlier packet do not count.
	firstSeq    uint64
	start       time.Duration // when this claim began to wait for objections of other instances
	window      time.Duration
	nextSend    time.Duration
	until       time.Duration // time at which this claim fails, unless it is won earlier
	epochRaised bool          // the epoch of this claim was already raised once because of a competing claim
	coldStart   bool          // no instance is known to have a cache record, so no record can be lost
}

// forcedEpochGap is how many epochs a forced claim skips if no majority is reachable. The missing voters may have
// elected masters with later epochs. The forced master's epoch must exceed those, or their log would replace all that
// it commits.
const forcedEpochGap = 1_000_000

// startClaim begins an attempt to become master. It picks a new epoch, which must be saved to disk before the
// attempt is announced to the peers.
func (m *Machine) startClaim(kind claimKind) {
	c := claim{
		kind:      kind,
		order:     m.ownClaimOrder(),
		window:    m.t.Window,
		until:     m.now + m.t.Down,
		coldStart: m.isColdStart(),
	}
	// A claim's packets cannot say that the claimer is less fit to be master, for example because its disk fails. Such
	// an instance claims with position 0 instead, which comes last.
	if c.order.successor = kind == claimSuccessor; c.order.burden > 0 {
		c.order.burden, c.order.position, c.order.logLength = 0, 0, 0
	}
	switch kind {
	case claimTimeout:
		c.window = m.windowAfterQuery()
	case claimSuccessor:
		c.resigned = m.resigned.Resignation
		if m.cfg.Quorum == 0 {
			// No other instance can object, because the previous master has named this instance as its successor.
			c.window = 0
		}
	case claimDead:
		c.obituary = m.follow.obituary
		c.window = m.shortWindow()
	case claimRefused:
		c.window = m.refusedWindow()
	}
	if !m.on(RuleWindow) {
		c.window = 0
	}
	// An instance that knows of no term skips no epochs, because its empty log must not outrank any other.
	if kind == claimForced && m.cfg.Quorum > 0 && m.disk.Reigned > 0 && !m.hearsListedQuorum() {
		m.disk.MaxEpoch = min(m.disk.MaxEpoch+forcedEpochGap, heartbeat.MaxEpoch)
	}
	// raiseClaimEpoch will choose this epoch below. It is set here already, because the event of setState contains it.
	c.epoch = min(m.disk.MaxEpoch+1, heartbeat.MaxEpoch)
	m.claim = c
	m.notePullTargets()
	m.setState(heartbeat.StateClaiming, claimTexts[kind])
	m.out.Events[len(m.out.Events)-1].Cause = ClaimCauses[kind]
	m.raiseClaimEpoch()
}

// raiseClaimEpoch gives this instance's claim an epoch greater than every epoch seen so far. Once the new epoch is
// stored, the claim waits for objections again.
func (m *eligibility) raiseClaimEpoch() {
	c := &m.claim
	c.epoch = m.nextEpoch()
	c.previousGrant = grant{m.disk.Granted, m.disk.GrantedTo}
	m.disk.Granted, m.disk.GrantedTo = c.epoch, m.cfg.Self
	c.saveSeq = m.requestSave()
	c.stored = false
	if !m.on(RuleSaveFirst) {
		m.announceClaim()
	}
}

// announceClaim starts sending this instance's bid to become master, once its epoch is saved to disk. The
// wait for objections begins here.
func (m *eligibility) announceClaim() {
	c := &m.claim
	if m.state != heartbeat.StateClaiming || c.stored || !m.isStored(c.saveSeq) {
		return
	}
	c.stored = true
	// Allow twice the time after a failed claim, because a voter's disk may be slow.
	c.until = max(c.until, m.now+m.t.Down*time.Duration(1+min(m.failedClaims, 1)))
	c.firstSeq = m.seq + 1
	c.start = m.now
	c.nextSend = m.now
}

// tickClaim repeats this instance's claim until it is won or has failed.
func (m *Machine) tickClaim() {
	if m.state != heartbeat.StateClaiming {
		return
	}
	c := &m.claim
	if !c.stored && m.now >= c.until {
		m.handleSlowClaimSave()
	}
	if !c.stored {
		return
	}
	if m.awaitsStoredVotes() {
		c.until = max(c.until, m.now+m.t.Delay)
	}
	if m.now >= c.until {
		m.failedClaims++
		if m.needsVotes() {
			m.emit(Event{Type: EventNoMajority, Detail: m.missingVotesText()})
		}
		m.withdraw("nobody confirmed the claim")
		m.backoffUntil = m.now + m.t.Backoff + m.rng.upTo(min(m.t.Down, m.t.Delay<<min(m.failedClaims, 10)))
		return
	}
	if m.now >= c.nextSend {
		m.sendEverywhere(heartbeat.KindClaim)
		gap := m.t.Window / 3
		if c.kind == claimDead || c.kind == claimRefused {
			gap = min(gap, (m.now-c.start)/2) // repeat the claim soon at first, and then less and less often
		}
		c.nextSend = m.now + max(time.Millisecond, c.window/3, gap)
	}
	// Call updateVoters first, because it may give a vote to a peer that has just joined.
	if m.updateVoters(); m.claimWon() {
		m.becomeOpening()
	}
}

// handleSlowClaimSave handles a claim that times out before its epoch is saved to disk. If no quorum is configured, the
// claim continues as if the epoch were saved. Otherwise the timeout is extended, because a new claim would
// have to wait for the same slow disk.
func (m *Machine) handleSlowClaimSave() {
	if m.cfg.Quorum == 0 {
		m.handleSaved(m.claim.saveSeq)
		return
	}
	m.claim.until = m.now + m.t.Down
	const detail = "the claim is not stored yet: is the disk of the state directory slow?"
	m.emit(Event{Type: EventNoMajority, Detail: detail})
}

// claimWon reports whether this instance has won the election: the wait for objections is over, and it has a
// majority of the votes if it needs one.
func (m *leadership) claimWon() bool {
	c := &m.claim
	waited := m.now >= c.start+c.window
	if m.needsVotes() {
		// If the old master has handed over or is known to be dead, a majority of the votes is enough,
		// without waiting for objections.
		return (waited || c.kind == claimSuccessor || c.kind == claimDead) && m.votesUntil(c.firstSeq, c.epoch) > m.now
	}
	return waited
}

// needsVotes reports whether this instance's present claim or term needs the votes of a majority.
func (m *leadership) needsVotes() bool { return m.cfg.Quorum > 0 && !m.isForced() }

// isForced reports whether an operator has forced this instance's current claim or term. A forced claim or term
// needs no votes.
func (m *leadership) isForced() bool {
	return m.state == heartbeat.StateClaiming && m.claim.kind == claimForced || m.state.Reigns() && m.term.forced
}

// withdraw gives up this instance's claim, and frees the votes that were given to it.
func (m *Machine) withdraw(why string) {
	sent, last := m.claim.stored, m.lastGrant()
	m.disk.Granted, m.disk.GrantedTo = last.epoch, last.to
	if m.claim.kind == claimRefused {
		m.trustRefusalAfter = m.now + m.t.Backoff
	}
	if m.promise.to == m.cfg.Self {
		m.promise = promise{}
	}
	if m.cfg.Quorum == 0 { // undo the stored claim, because after a restart New would assume that it was won
		m.disk.Granted, m.disk.GrantedTo = m.disk.Reigned, heartbeat.InstanceID{}
		m.requestSave()
	}
	m.turn = claimTurn{}
	m.setState(heartbeat.StateSlave, why)
	if sent {
		m.sendEverywhere(heartbeat.KindWithdraw)
	}
}

// handleCompetingClaim handles a peer that is trying to become master at the same time as this instance. The
// instance that compareClaimOrder ranks worse withdraws, and backs off for a while.
func (m *Machine) handleCompetingClaim(sender *peer, p *heartbeat.Packet) {
	c := &m.claim
	if !m.on(RuleCrossed) || c.kind == claimForced {
		return
	}
	if p.Flags.Has(heartbeat.FlagForced) || compareClaimOrder(claimOrderOf(p), c.order) < 0 {
		if m.cfg.Quorum > 0 && !m.isConfirmed(sender) && m.on(RuleConfirmed) {
			// Do not give way to a claimer that does not receive this instance's packets, because it may be unable to
			// win.
			return
		}
		m.withdraw("another claim goes first")
		wait := max(m.t.Backoff, 3*sender.Delay)
		// If the witness database has voted for the withdrawn claim, it can vote for the other one only after
		// Timers.Down. So an instance without a vote waits that much longer. One with a vote needs no such wait,
		// because its own vote for the other claim keeps it from claiming.
		if m.cfg.Store && !m.hasVote() {
			wait += m.t.Down
		}
		m.backoffUntil = max(m.backoffUntil, m.now+wait)
		return
	}
	// Allow more time, because the other instance can vote for this one only after it has withdrawn its own claim.
	c.until = max(c.until, m.now+m.t.Backoff)
	if p.Epoch >= c.epoch && !c.epochRaised && c.stored {
		c.epochRaised = true
		m.raiseClaimEpoch()
		return
	}
	if c.stored {
		m.sendExtra(heartbeat.KindClaim)
	}
}

// handleVoteRefusal processes a voter's refusal to vote for this instance's claim. If the voter has already voted
// for an equal or greater epoch, the claim is repeated with a greater one.
func (m *eligibility) handleVoteRefusal(p *heartbeat.Packet) {
	if m.state == heartbeat.StateClaiming && m.claim.stored && m.needsVotes() &&
		p.Promise.Epoch >= m.claim.epoch && p.Promise.Instance != m.cfg.Self && m.on(RuleRaise) {
		m.raiseClaimEpoch()
	}
}

// promote carries out an operator's order to make this instance master.
func (m *Machine) promote(force bool) {
	switch m.state {
	case heartbeat.StateListening, heartbeat.StateSlave, heartbeat.StateFault:
	case heartbeat.StateOpening:
		// Start the work without waiting for cache records that only a peer has.
		m.term.openAnyway = m.term.openAnyway || force
		return
	case heartbeat.StateClaiming:
		if !force || m.claim.kind == claimForced {
			return
		}
		// The claim that waits for votes is replaced by a forced one, which needs none.
		m.withdraw("ordered by an operator")
	default:
		return
	}
	if m.masterLive() {
		if force {
			m.requestHandover(m.cfg.Self, true)
		}
		return
	}
	m.pauseUntil, m.backoffUntil = 0, 0
	if !force {
		if m.mayClaim() && m.now >= m.listenUntil && m.voteIsFree() && !m.needsForce() {
			m.startClaim(claimTimeout)
		}
		return
	}
	m.isolated = false
	m.fault = ""
	m.startClaim(claimForced)
}
