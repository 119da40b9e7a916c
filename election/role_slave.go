package election

import (
	"bytes"
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// claimTurn holds the time at which this slave may try to become master. The times are staggered, so that the most
// suitable slave tries first.
type claimTurn struct {
	firstSlaveAt time.Duration // when the slave that is the best successor may claim, see claimSchedule
	at           time.Duration // when this slave may claim; 0 = not computed yet
}

// tickSlave makes this slave try to become master when there is no master and its turn has come.
func (m *Machine) tickSlave() {
	switch m.state {
	case heartbeat.StateListening: // an instance that has just started first waits for a master's heartbeat
		if m.now < m.listenUntil {
			return
		}
		m.setState(heartbeat.StateSlave, "no master is heard")
	case heartbeat.StateSlave:
	default:
		return
	}
	if m.masterSeemsAlive() {
		return
	}
	suspect := m.suspectsMaster() && m.masterLive()
	if !suspect {
		m.noteNoMaster(CauseSilence, m.follow.heardAt)
	}
	if m.claimAsSuccessor() {
		return
	}
	base, slot := m.claimSchedule()
	if base != m.turn.firstSlaveAt {
		m.turn = claimTurn{firstSlaveAt: base}
	}
	if m.now < base {
		if base >= never && !m.betterCopyExists() {
			const unsure = "no instance surely holds all that was acknowledged: bring one back, or promote --force"
			m.noteNoCandidate(cmp.Or(m.missingRecordsText(), unsure))
		}
		return
	}
	if m.turn.at == 0 {
		// Add random jitter, in case two slaves compute the same place in the order of takeover. The first
		// slave gets less jitter, so that failover stays fast.
		spread, rank := slot/20, 0
		if m.on(RuleStagger) {
			if rank = m.claimRank(); rank > 0 {
				spread = slot / 2
			}
		}
		m.turn.at = m.now + time.Duration(rank)*slot + m.rng.upTo(spread)
	}
	if m.now < m.turn.at {
		return
	}
	if !m.mayClaim() {
		switch {
		case suspect || slices.ContainsFunc(m.peers, func(p *peer) bool { return m.isHeard(p) && isEligible(p) }):
		case m.awaitsCluster():
		case m.awaitsFirstCopy():
			m.noteNoCandidate("this instance has no copy of the cache yet: start the machine that has one")
		case m.disk.Drained && m.othersDrained():
			m.noteNoCandidate("all instances are drained: resume one")
		default:
			m.noteNoCandidate("no instance may become master: start or resume one, end maintenance, or promote --force")
		}
		return
	}
	kind := claimTimeout
	switch {
	case m.masterProvedDead():
		kind = claimDead
	case suspect:
		kind = claimRefused
	}
	m.startClaim(kind)
}

// claimSchedule returns the schedule on which the slaves try to become master. The first slave may try at the
// time base, and each further slave one slot later.
func (m *Machine) claimSchedule() (base, slot time.Duration) {
	slot = m.t.Slot
	switch {
	case m.masterProvedDead():
		base = m.noMasterSince
		slot = min(slot, 2*m.shortWindow())
	case m.follow.termEnded:
		base = m.noMasterSince
	case m.suspectsMaster():
		base = m.follow.refusedAt
		slot = min(slot, 2*m.refusedWindow())
	default:
		base = m.masterTimeoutAt()
	}
	if m.masterResigned() && !m.resigned.Heir.IsZero() && m.on(RuleHeir) {
		base += m.t.Backoff // the master has named a successor, which needs some time to become master
		if m.follow.Instance == m.cfg.Self {
			base += m.t.Down
		}
	}
	base = max(base, m.backoffUntil, m.pauseUntil)
	if !m.masterProvedDead() || !m.heardSinceListening(m.follow.Instance) {
		base = max(base, m.listenUntil)
	}
	if m.hearsTooFewPeers() && !m.awaitsCluster() {
		base = max(base, m.started+m.cfg.AloneWait)
		if m.now >= m.listenUntil && !m.reported.alone && base > m.now {
			m.reported.alone = true
			e := Event{Type: EventAlone}
			e.Detail = "no packet has arrived from any peer, so the network may not be up yet"
			if m.heardAt > 0 {
				e.Type, e.Detail = EventNoMajority, "a first master needs "+strconv.Itoa(m.votesNeeded())+" votes"
			}
			e.Detail += ": this instance will try to become master in " + (base - m.now).Round(time.Second).String()
			m.emit(e)
		}
	}
	for _, p := range m.peers {
		base = max(base, p.backoffUntil)
	}
	if m.cfg.Quorum > 0 {
		base = max(base, m.embargoUntil)
		if m.hasLivePromise() && m.promise.to != m.cfg.Self && m.on(RulePromise) {
			base = max(base, m.promise.until)
		}
	}
	base += m.waitForBetterCopy()
	return base, slot
}

// listen keeps this instance from becoming master for the time d, so that it can find out whether there is a
// master.
func (m *eligibility) listen(d time.Duration) {
	m.listenFrom = m.now
	m.listenUntil = max(m.listenUntil, m.now+d)
}

// heardSinceListening reports whether a packet from the given peer has arrived since the last call of listen.
func (m *eligibility) heardSinceListening(id heartbeat.InstanceID) bool {
	p := m.peer(id)
	return p != nil && p.heardAt > m.listenFrom
}

func (m *leadership) masterProvedDead() bool {
	return m.follow.termEnded && !m.follow.obituary.Instance.IsZero()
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
		return removedText
	case m.now < m.pauseUntil:
		return m.pauseReason
	case m.disk.failing && m.cfg.Quorum > 0:
		return "its state cannot be stored"
	case (m.offersSeat || m.leaving && m.hasVote()) && !m.state.Reigns() && !m.copyNeeded():
		return "it is shutting down"
	}
	return ""
}

// mayClaim reports whether this instance may try to become master of its own accord, without an operator's
// order and without being the named successor.
func (m *Machine) mayClaim() bool {
	outsideCluster := m.awaitsCluster() || m.awaitsFirstCopy() || m.isRejectedByVoters()
	if !m.mayBeSuccessor() || m.barredByMaintenance() || outsideCluster {
		return false
	}
	m.checkIsolation()
	return !m.isolated
}

// noteNoCandidate reports that no instance can become master. It does so once, when there has been no master
// for two leases.
func (m *Machine) noteNoCandidate(why string) {
	if !m.reported.noCandidate && m.noMasterSince > 0 && m.now >= m.noMasterSince+2*m.t.Down {
		m.reported.noCandidate = true
		m.emit(Event{Type: EventNoCandidate, Detail: why})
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
		if m.on(RuleObject) && !m.objectIfMasterAlive(sender, p) {
			m.sendExtra(heartbeat.KindHeartbeat) // a master's heartbeat is its objection to the claim
		}
	case heartbeat.StateClaiming:
		m.handleCompetingClaim(sender, p)
	case heartbeat.StateListening, heartbeat.StateSlave:
		if m.objectIfMasterAlive(sender, p) {
			return
		}
		if m.masterSeemsAlive() && m.follow.Instance != sender.Instance && !p.Flags.Has(heartbeat.FlagRefused) {
			if m.on(RuleRelay) {
				// A slave's heartbeat is an objection too, because it names the live master.
				m.sendExtra(heartbeat.KindHeartbeat)
			}
			if m.masterTimeoutAt()-m.now >= m.t.Delay {
				// The followed master will not count as dead soon, so this slave need not wait for the result of the
				// claim.
				return
			}
		}
		if m.cfg.Quorum > 0 && !m.isConfirmed(sender) && m.on(RuleConfirmed) {
			return // the claimer may not receive any packets, and then cannot win
		}
		if sender.claimCount > 1 && m.on(RuleFailedClaim) {
			return // this peer's earlier claim has failed, so do not wait for another one
		}
		if m.on(RuleBackOff) {
			sender.backoffUntil = m.now + max(m.t.Backoff, sender.Delay*3)
		}
	}
}

func compareID(a, b heartbeat.InstanceID) int { return bytes.Compare(a[:], b[:]) }

// claimOrder is the sort key for candidates: the candidate with the lowest key should become master. PROTOCOL.md §5
// calls it K.
type claimOrder struct {
	successor   bool // the previous master has named this instance as its successor
	partialCopy bool // this instance's copy of the cache is incomplete
	hasAllPuts  bool // this instance's copy of the cache surely has everything that the previous master acknowledged
	// burden measures how unfit this instance is to be master, and is 0 if it is fit. See heartbeat.Reasons.Burden.
	burden    int
	position  uint16
	logLength uint64
	instance  heartbeat.InstanceID
}

func compareClaimOrder(a, b claimOrder) int {
	return cmp.Or(
		-compareBool(a.successor, b.successor),
		compareBool(a.partialCopy, b.partialCopy),
		-compareBool(a.hasAllPuts, b.hasAllPuts),
		cmp.Compare(a.burden, b.burden),
		cmp.Compare(positionOrder(a.position), positionOrder(b.position)),
		-cmp.Compare(a.logLength, b.logLength),
		compareID(a.instance, b.instance),
	)
}

// positionOrder returns the sort key for a value of failover.slave.position. The value 0 means "not
// configured" and sorts last, because the unsigned subtraction wraps around.
func positionOrder(position uint16) uint16 { return position - 1 }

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
		partialCopy: m.copyIsPartial(),
		hasAllPuts:  m.hasAllPuts(),
		burden:      m.unready.Burden(),
		position:    m.cfg.Position,
		logLength:   m.log.N,
		instance:    m.cfg.Self,
	}
}

func (m *eligibility) peerClaimOrder(p *peer) claimOrder {
	return claimOrder{
		partialCopy: m.peerCopyIsPartial(p),
		hasAllPuts:  p.Flags.Has(heartbeat.FlagSure),
		burden:      p.Why().Burden(),
		position:    p.Position,
		logLength:   p.Log.N,
		instance:    p.Instance,
	}
}

// claimOrderOf returns the sort key of the candidate that sent the packet p.
func claimOrderOf(p *heartbeat.Packet) claimOrder {
	return claimOrder{
		successor:   !p.Resigned.Heir.IsZero() && p.Resigned.Heir == p.Instance,
		partialCopy: p.Flags.Has(heartbeat.FlagCopying),
		hasAllPuts:  p.Flags.Has(heartbeat.FlagSure),
		position:    p.Order.Position, logLength: p.Order.N, instance: p.Instance,
	}
}

// claimRank returns the number of peers that should try to become master before this instance.
func (m *eligibility) claimRank() int {
	n, own := 0, m.ownClaimOrder()
	for _, p := range m.peers {
		k := m.peerClaimOrder(p)
		// If the local copy surely has all acknowledged records, assume the same of the peer's copy, because the peer
		// may not know of the master's death yet.
		k.hasAllPuts = k.hasAllPuts || own.hasAllPuts
		if m.isConfirmed(p) && isEligible(p) && p.Instance != m.follow.Instance && compareClaimOrder(k, own) < 0 {
			n++
		}
	}
	return n
}
