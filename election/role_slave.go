package election

import (
	"bytes"
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
	"github.com/interlok-ha/interlok-ha/internal/election/rule"
)

// claimTurn holds the time at which this slave may try to become master. The times are staggered, so that the most
// suitable slave tries first.
type claimTurn struct {
	firstTurnAt time.Duration // when the first slave in the order may claim, see claimSchedule
	ownTurnAt   time.Duration // when this slave may claim; 0 = not computed yet
}

// tickSlave makes this slave try to become master when there is no master and its turn has come.
func (m *Machine) tickSlave() {
	// An instance that has just started first waits for a master's heartbeat.
	if m.state == heartbeat.StateListening && m.hasListened() {
		m.setState(heartbeat.StateSlave, "no master is heard")
	}
	if m.state != heartbeat.StateSlave {
		return
	}
	if m.masterSeemsAlive() {
		return
	}

	suspect := m.suspectsMaster() && m.masterLive()
	if !suspect {
		m.reportNoMaster(CauseSilence, m.followed.heardAt)
	}
	if m.claimAsSuccessor() {
		return
	}

	base, slot := m.claimSchedule()
	if base != m.claimTurn.firstTurnAt {
		m.claimTurn = claimTurn{firstTurnAt: base}
	}
	if m.now < base {
		// This slave would wait for ever, and no peer has a better copy of the cache, so an operator has to act.
		if base >= never && !m.betterCopyExists() {
			lack := m.explainMissingRecords()
			if lack == (recordLack{}) {
				lack = recordLack{
					cause:   "no instance surely holds all that was acknowledged",
					remedy:  "bring one back",
					forceIf: "if none can return",
				}
			}
			m.reportNoCandidate(lack.cause+": "+lack.remedy, lack.forceIf)
		}
		return
	}

	if m.claimTurn.ownTurnAt == 0 {
		// Add random jitter, in case two slaves compute the same place in the order of takeover. The first
		// slave gets less jitter, so that failover stays fast.
		spread := slot / 20
		rank := 0
		if m.ruleOn(rule.Stagger) {
			rank = m.countPeersAhead()
			if rank > 0 {
				spread = slot / 2
			}
		}
		m.claimTurn.ownTurnAt = m.now + time.Duration(rank)*slot + m.rng.upTo(spread)
	}
	if m.now < m.claimTurn.ownTurnAt {
		return
	}

	if !m.mayClaim() {
		if !suspect {
			m.explainMissingCandidate()
		}
		return
	}
	if m.waitsForMachineOfInit() {
		return
	}

	kind := claimAfterSilence
	switch {
	case m.masterProvedDead():
		kind = claimAfterDeath
	case suspect:
		kind = claimAfterRefusal
	}
	m.startClaim(kind)
}

// explainMissingCandidate reports why no instance becomes master, now that this one may not. It reports nothing if a
// peer may become master, or if the cluster is still waiting for its members.
func (m *Machine) explainMissingCandidate() {
	mayBecomeMaster := func(p *peer) bool { return m.isHeard(p) && isEligible(p) }
	if slices.ContainsFunc(m.peers, mayBecomeMaster) || m.mustWaitForMembers() {
		return
	}

	switch {
	case m.awaitsRestoredCache():
		m.reportNoCandidate("this instance has no copy of the cache yet: start the machine that has one", "")
	case m.disk.Drained && m.othersDrained():
		m.reportNoCandidate("all instances are drained: resume one", "")
	default:
		const why = "no instance may become master: start or resume one, or end maintenance"
		m.reportNoCandidate(why, "if that is not possible")
	}
}

// claimSchedule returns the schedule on which the slaves try to become master. The first slave may try at the
// time base, and each further slave one slot later.
func (m *Machine) claimSchedule() (base, slot time.Duration) {
	slot = m.timers.Slot

	// The schedule begins when the master is found to be gone. After a proved death or a refused connection the wait
	// for objections is short, so the slots are short too.
	switch {
	case m.masterProvedDead():
		base = m.noMasterSince
		slot = min(slot, 2*m.objectionWaitAfterDeath())
	case m.followed.termEnded:
		base = m.noMasterSince
	case m.suspectsMaster():
		base = m.followed.refusedAt
		slot = min(slot, 2*m.objectionWaitAfterRefusal())
	default:
		base = m.masterTimeoutAt()
	}

	if m.masterResigned() && !m.resignation.Heir.IsZero() && m.ruleOn(rule.Heir) {
		base += m.timers.Backoff // the master has named a successor, which needs some time to become master
		if m.followed.Instance == m.cfg.Self {
			// This instance is the master that has resigned, so all other slaves go before it.
			base += m.timers.Down
		}
	}

	// An instance that is still listening for a master waits until that is over, unless it has heard the master
	// meanwhile and knows that it has died.
	base = max(base, m.backoffUntil, m.pauseUntil)
	mustListen := !m.masterProvedDead() || !m.heardSinceListening(m.followed.Instance)
	if mustListen {
		base = max(base, m.listenUntil)
	}

	// An instance that has just started gives its peers, or the network, time to come up.
	if m.hearsTooFewPeers() && !m.mustWaitForMembers() {
		base = max(base, m.startedAt+m.cfg.AloneWait)
		if m.now >= m.listenUntil && !m.reportedEvents.alone && base > m.now {
			m.reportedEvents.alone = true
			e := Event{Type: EventAlone}
			e.Detail = "no packet has arrived from any peer, so the network may not be up yet"
			if m.lastReceivedAt > 0 {
				e.Type = EventNoMajority
				e.Detail = "a first master needs " + strconv.Itoa(m.votesNeeded()) + " votes"
			}
			e.Detail += ": this instance will try to become master in " + (base - m.now).Round(time.Second).String()
			m.emit(e)
		}
	}

	// Wait for the peers that are already trying to become master.
	for _, p := range m.peers {
		base = max(base, p.backoffUntil)
	}

	// With a quorum a claim needs this instance's own vote, so it waits until that is free.
	if m.cfg.Quorum > 0 {
		base = max(base, m.noVotingUntil)
		if m.hasUnexpiredPromise() && m.promise.to != m.cfg.Self && m.ruleOn(rule.Promise) {
			base = max(base, m.promise.until)
		}
	}

	base += m.delayForBetterCopy()

	// This comes last, because otherwise each stall would begin the wait for a better copy again.
	if mustListen {
		base = max(base, m.catchUpUntil)
	}
	return base, slot
}

// listenForMaster keeps this instance from becoming master for the time d, so that it can find out whether there is a
// master.
func (m *eligibility) listenForMaster(d time.Duration) {
	m.listeningSince = m.now
	m.listenUntil = max(m.listenUntil, m.now+d)
}

// hasListened reports whether this instance has listened for long enough to know that there is no master.
func (m *eligibility) hasListened() bool { return m.now >= max(m.listenUntil, m.catchUpUntil) }

// heardSinceListening reports whether a packet from the given peer has arrived since this instance last began to
// listen for a master, or last stalled.
func (m *eligibility) heardSinceListening(id heartbeat.InstanceID) bool {
	p := m.peer(id)
	return p != nil && p.heardAt > m.listeningSince
}

// masterProvedDead reports whether the term of the followed master has ended with a proof of its death (a
// heartbeat.Obituary). Such a master cannot still be working, unlike one that is only silent.
func (m *leadership) masterProvedDead() bool {
	return m.followed.termEnded && !m.followed.obituary.Instance.IsZero()
}

// isCandidate reports whether the configuration allows this instance to become master. If a quorum is
// configured, the instance must also be a voter.
func (m *membership) isCandidate() bool {
	return m.cfg.Candidate && (m.cfg.Quorum == 0 || m.isConfiguredVoter(m.cfg.Node))
}

// whyPaused returns why this instance is temporarily barred from becoming master, or "" if it is not.
func (m *eligibility) whyPaused() string {
	switch {
	case m.wasRemoved() && !m.state.Reigns():
		return removedMessage
	case m.copyIsUnreadable && !m.state.Reigns():
		return announce.UnreadableCopy
	case m.now < m.pauseUntil:
		return m.pauseReason
	case m.disk.saveFailed && m.cfg.Quorum > 0:
		return "its state cannot be stored"
	}

	isStopping := m.offersSeat || (m.leaving && m.hasVote())
	if isStopping && !m.state.Reigns() && !m.mustStayForCacheCopy() {
		return "it is shutting down"
	}
	return ""
}

// mayClaim reports whether this instance may try to become master of its own accord, without an operator's
// order and without being the named successor.
func (m *Machine) mayClaim() bool {
	outsideCluster := m.mustWaitForMembers() || m.awaitsRestoredCache() || m.isRejectedByVoters()
	if !m.mayBeSuccessor() || m.barredByMaintenance() || outsideCluster {
		return false
	}

	m.checkIsolation()
	return !m.isolated
}

// reportNoCandidate reports that no instance can become master. It does so once, when there has been no master
// for two leases.
func (m *Machine) reportNoCandidate(why, forceIf string) {
	if !m.reportedEvents.noCandidate && m.noMasterSince > 0 && m.now >= m.noMasterSince+2*m.timers.Down {
		m.reportedEvents.noCandidate = true
		m.emit(Event{Type: EventNoCandidate, Detail: why, ForceIf: forceIf})
	}
}

// othersDrained reports whether every other instance is silent, drained, or never allowed to become master.
func (m *membership) othersDrained() bool {
	return !slices.ContainsFunc(m.peers, func(p *peer) bool {
		return m.isHeard(p) && p.Flags.Has(heartbeat.FlagCandidate) && !p.Flags.Has(heartbeat.FlagDrained)
	})
}

// handleClaim processes a packet in which the sender claims, that is, tries to become master.
func (m *Machine) handleClaim(sender *peer, p *heartbeat.Packet) {
	switch m.state {
	case heartbeat.StateOpening, heartbeat.StateMaster, heartbeat.StateDraining:
		if m.ruleOn(rule.Object) && !m.objectIfMasterAlive(sender, p) {
			m.sendRateLimited(heartbeat.KindHeartbeat) // a master's heartbeat is its objection to the claim
		}
	case heartbeat.StateClaiming:
		m.handleCompetingClaim(sender, p)
	case heartbeat.StateListening, heartbeat.StateSlave:
		if m.objectIfMasterAlive(sender, p) {
			return
		}
		if m.masterSeemsAlive() && m.followed.Instance != sender.Instance && !p.Flags.Has(heartbeat.FlagRefused) {
			if m.ruleOn(rule.Relay) {
				// A slave's heartbeat is an objection too, because it names the live master.
				m.sendRateLimited(heartbeat.KindHeartbeat)
			}
			if m.masterTimeoutAt()-m.now >= m.timers.Delay {
				// The followed master will not count as dead soon, so this slave need not wait for the result of the
				// claim.
				return
			}
		}

		if m.cfg.Quorum > 0 && !m.inTwoWayContact(sender) && m.ruleOn(rule.Confirmed) {
			return // the claimer may not receive any packets, and then cannot win
		}
		if sender.claimAttempts > 1 && m.ruleOn(rule.FailedClaim) {
			return // this peer's earlier claim has failed, so do not wait for another one
		}
		if m.ruleOn(rule.BackOff) {
			sender.backoffUntil = m.now + max(m.timers.Backoff, sender.Delay*3)
		}
	}
}

func compareID(a, b heartbeat.InstanceID) int { return bytes.Compare(a[:], b[:]) }

// claimOrder is the sort key for candidates: the candidate with the lowest key should become master. PROTOCOL.md §5
// calls it K.
type claimOrder struct {
	isNamedSuccessor bool // the previous master has named this instance as its successor
	partialCopy      bool // this instance's copy of the cache is incomplete
	hasAllAckedPuts  bool // its cache surely has everything that the previous master acknowledged
	// unfitness measures how unfit this instance is to be master, and is 0 if it is fit. See announce.Reasons.Burden.
	unfitness int
	position  uint16
	logLength uint64
	instance  heartbeat.InstanceID
}

// compareClaimOrder returns a negative number if the candidate a should become master rather than b.
func compareClaimOrder(a, b claimOrder) int {
	return cmp.Or(
		-compareBool(a.isNamedSuccessor, b.isNamedSuccessor),
		compareBool(a.partialCopy, b.partialCopy),
		-compareBool(a.hasAllAckedPuts, b.hasAllAckedPuts),
		cmp.Compare(a.unfitness, b.unfitness),
		cmp.Compare(positionOrder(a.position), positionOrder(b.position)),
		-cmp.Compare(a.logLength, b.logLength),
		compareID(a.instance, b.instance),
	)
}

// positionOrder returns the sort key for a value of failover.slave.position. The value 0 means "not
// configured" and sorts last, because the unsigned subtraction wraps around.
func positionOrder(position uint16) uint16 { return position - 1 }

// compareBool orders false before true.
func compareBool(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}

func (m *eligibility) ownClaimOrder() claimOrder {
	return claimOrder{
		partialCopy:     m.copyIsPartial(),
		hasAllAckedPuts: m.hasAllAckedPuts(),
		unfitness:       m.unreadyReasons.Burden(),
		position:        m.cfg.Position,
		logLength:       m.log.N,
		instance:        m.cfg.Self,
	}
}

func (m *eligibility) peerClaimOrder(p *peer) claimOrder {
	return claimOrder{
		partialCopy:     m.peerCopyIsPartial(p),
		hasAllAckedPuts: p.Flags.Has(heartbeat.FlagSure),
		unfitness:       p.Why().Burden(),
		position:        p.Position,
		logLength:       p.Log.N,
		instance:        p.Instance,
	}
}

// claimOrderOf returns the sort key of the candidate that sent the packet p.
func claimOrderOf(p *heartbeat.Packet) claimOrder {
	return claimOrder{
		isNamedSuccessor: !p.Resigned.Heir.IsZero() && p.Resigned.Heir == p.Instance,
		partialCopy:      p.Flags.Has(heartbeat.FlagCopying),
		hasAllAckedPuts:  p.Flags.Has(heartbeat.FlagSure),
		position:         p.Order.Position,
		logLength:        p.Order.N,
		instance:         p.Instance,
	}
}

// countPeersAhead returns the number of peers that should try to become master before this instance.
func (m *eligibility) countPeersAhead() int {
	n := 0
	own := m.ownClaimOrder()
	for _, p := range m.peers {
		k := m.peerClaimOrder(p)
		// If the local copy surely has all acknowledged records, assume the same of the peer's copy, because the peer
		// may not know of the master's death yet.
		k.hasAllAckedPuts = k.hasAllAckedPuts || own.hasAllAckedPuts

		isRival := m.inTwoWayContact(p) && isEligible(p) && p.Instance != m.followed.Instance
		if isRival && compareClaimOrder(k, own) < 0 {
			n++
		}
	}
	return n
}
