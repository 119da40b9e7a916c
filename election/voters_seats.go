package election

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
	"github.com/interlok-ha/interlok-ha/internal/election/rule"
)

// This file decides who should have a seat, that is, a place on the list of voters. See PROTOCOL.md §6.4. The seats go
// to the running instances that became voters earliest. The others are spares, which take a seat only while its voter
// is away. voters_change.go carries the changes out.

// usesVoterList reports whether this instance agrees with the others on a list of voters, as it does with a quorum.
func (m *membership) usesVoterList() bool { return m.cfg.Quorum > 0 && m.ruleOn(rule.Agreed) }

// wantedVoters returns the list of voters that this instance would choose now. A slave uses it to predict what the
// master will do. A silent voter stays on the list unless a running instance can replace it.
func (m *leadership) wantedVoters() announce.Voters {
	var present announce.Voters
	if m.votersAgreed() {
		present = m.voters
	}

	contenders := slices.DeleteFunc(m.allInstances(), func(p *peer) bool { return !m.isVoterCandidate(p) })
	slices.SortStableFunc(contenders, func(p, q *peer) int {
		return cmp.Or(
			m.seniority(p).Compare(m.seniority(q)),
			-compareBool(m.isAgreedVoter(p), m.isAgreedVoter(q)),
			m.compareSpares(p, q),
			compareVoterPriority(p, q),
		)
	})

	// The running instances get the seats in that order. Seats that are left stay with their present voters.
	v := announce.Voters{Quorum: m.wantedQuorum(contenders)}
	all := 0
	for _, p := range contenders {
		v.Add(p.seat())
		all += int(p.seat().Votes)
	}

	for _, p := range contenders { // prefer a stopping voter to a silent one
		if i, same := present.Find(p.seat()); same && !m.isRemoved(p.seat()) {
			v.Add(present.Seats[i])
		}
	}
	for _, s := range present.Seats {
		if !m.isRemoved(s) {
			v.Add(s)
		}
	}

	for _, s := range present.Seats { // keep a removed voter if the quorum cannot be reached without it
		if v.Total() < int(v.Quorum) {
			v.Add(s)
		}
	}

	// The list has room for only MaxSeats voters. If their votes cannot reach the quorum, it is lowered to their
	// majority.
	full := v.Seats[len(v.Seats)-1].Votes > 0
	if full && v.Total() < int(v.Quorum) && all >= int(v.Quorum) {
		v.Quorum = uint8(v.Total()/2 + 1)
	}
	return v
}

// isAgreedVoter reports whether p is on a list of voters that the cluster has agreed on.
func (m *leadership) isAgreedVoter(p *peer) bool { return m.votersAgreed() && m.isListedVoter(p) }

// isVoterCandidate reports whether p is considered when the voters are chosen. This instance always is. A peer must be
// allowed to vote, and be reachable.
func (m *leadership) isVoterCandidate(p *peer) bool {
	switch {
	case p == &m.selfBuffer:
		return true
	case p.Node == m.cfg.Node, !m.isConfiguredVoter(p.Node), p.State == heartbeat.StateFault, m.isRemoved(p.seat()):
		return false
	case !m.votersAgreed():
		// Before a list is agreed, an instance that is not master also keeps a peer that has fallen silent without a
		// goodbye.
		return m.inTwoWayContact(p) || (p.presumedRunning() && !m.state.Reigns())
	case !m.state.Reigns():
		// A slave only predicts the master's choice, so it is enough that the peer's packets arrive.
		return m.isHeard(p)
	}
	return m.inTwoWayContact(p) && (m.isListedVoter(p) || m.mayBecomeVoter(p))
}

// mayBecomeVoter reports whether this master may add the peer p to the voters. Adding a voter raises the quorum for a
// moment, so p must already send its vote with each heartbeat, and must have stored the present list.
func (m *leadership) mayBecomeVoter(p *peer) bool {
	// A peer without a quorum, or the witness database, does not vote before it is listed.
	if !p.Seniority.Sent {
		return m.sendsSteadily(p)
	}

	at, ok := m.sentAt(p.votedOnSeq)
	renews := ok && p.votedOnSeq >= m.term.firstSeq && m.now <= at+m.lease()/2
	return renews && !p.Voters.Older(&m.voters)
}

// votesAsSpare reports whether this instance sends its vote to the master in answer to p, although it is not a voter.
// The vote does not count yet, but the master needs it as soon as it makes this instance a voter.
func (m *leadership) votesAsSpare(p *heartbeat.Packet) bool {
	if !p.State.Reigns() || !m.usesVoterList() {
		return false
	}
	return m.votersAgreed() && m.isSpare(m.self())
}

// wantedQuorum returns the value of failover.quorum that a majority of the voters has configured, weighted by their
// votes. Former voters count too, because otherwise each change of the list could reverse the previous one.
func (m *leadership) wantedQuorum(contenders []*peer) uint8 {
	quorum := m.cfg.Quorum
	if m.votersAgreed() {
		quorum = m.voters.Quorum
	}

	var by [math.MaxUint8 + 1]int
	all := 0
	for _, p := range contenders {
		mayHaveServed := p.Seniority.Served || !p.Seniority.Sent
		if !m.votersAgreed() || m.isListedVoter(p) || mayHaveServed {
			by[p.Quorum] += int(p.seat().Votes)
			all += int(p.seat().Votes)
		}
	}

	// The quorum of an agreed list changes only if more than half of the votes have another setting. Without such a
	// list, or under a forced master, the setting with the most votes wins.
	for q, votes := range by {
		decides := 2*votes > all || !m.votersAgreed() || m.isForced()
		if votes > 0 && votes >= by[quorum] && decides {
			quorum = uint8(q)
		}
	}
	return quorum
}

// seniority returns the key by which instances are sorted when the voters are chosen; the lowest key wins. Those that
// became voters earliest are preferred, so the key is the version of the list of voters that first included p. An
// instance without such a version sorts last. A voter without a quorum sends none and sorts first, as does a
// witness database that votes for this master.
func (m *leadership) seniority(p *peer) announce.Version {
	var first announce.Version
	switch {
	case !m.votersAgreed() || !m.ruleOn(rule.Senior) || m.masterIgnoresSeniority():
		return first
	case !p.Seniority.Sent && m.isListedVoter(p), p.isWitness() && p.Promise.Instance == m.cfg.Self:
		return first
	case p.Seniority.Since == first, m.lostSeniority(p):
		return announce.Version{Epoch: math.MaxUint64}
	}
	return p.Seniority.Since
}

// masterIgnoresSeniority reports whether this instance's master has no quorum configured. Only a master with a quorum
// gives a voter that was away its place on the list of voters back when it returns.
func (m *leadership) masterIgnoresSeniority() bool {
	master := m.peer(m.followed.Instance)
	return master != nil && !master.Seniority.Sent
}

// compareSpares orders two instances that wait to become voters. It prefers one that has never been a voter, because a
// new machine is usually meant to replace the voter that goes.
func (m *leadership) compareSpares(p, q *peer) int {
	if !m.votersAgreed() {
		return 0
	}
	return compareBool(p.Seniority.Served, q.Seniority.Served)
}

// compareVoterPriority compares two instances that compete for a place on the list of voters. It returns a negative
// number if p should get the place.
func compareVoterPriority(p, q *peer) int {
	newcomer := func(p *peer) bool { return p.State == heartbeat.StateFault || p.Flags.Has(heartbeat.FlagEmbargo) }
	return cmp.Or(
		-compareBool(p.State.Reigns(), q.State.Reigns()),
		compareBool(newcomer(p), newcomer(q)),
		cmp.Compare(positionOrder(p.Position), positionOrder(q.Position)),
		cmp.Compare(p.Name, q.Name),
		compareID(p.Instance, q.Instance),
	)
}

// updateSeniority stores since when this instance has been a voter, as the version of the list of voters that first
// included it. An earlier version gives it priority when the voters are chosen. The version is cleared if this instance
// is configured without votes, or if an operator has declared it gone.
func (m *leadership) updateSeniority() {
	since := m.disk.Since
	switch {
	case m.cfg.Votes == 0, m.lostSeniority(m.self()) && !m.isAgreedVoter(m.self()):
		since = announce.Version{}
	case since.Epoch == 0 && m.isAgreedVoter(m.self()):
		since = m.voters.Version()
	}

	if since != m.disk.Since {
		m.disk.Since = since
		m.disk.Served = true
		m.requestSave()
	}
}

// dropSeniorityIfReplaced handles an instance that was a voter only in place of one that was away. When that voter
// returns, the master removes the substitute from the list of voters, although it is running. If the list of the peer p
// does that to this instance, it forgets since when it has been a voter, and so loses its priority when the voters are
// chosen.
func (m *leadership) dropSeniorityIfReplaced(p *peer) {
	me := m.self()
	_, stays := p.Voters.Find(me.seat())
	nextStep := p.Voters.Epoch == m.voters.Epoch && p.Voters.N == m.voters.N+1
	lostSeat := m.isAgreedVoter(me) && !stays && nextStep

	master := m.peer(m.followed.Instance)
	hasMaster := master != nil && m.inTwoWayContact(master)
	ranSteadily := m.now >= m.noVotingUntil && m.now >= m.reportStallUntil
	wasThere := hasMaster && ranSteadily
	if lostSeat && wasThere && !m.offersSeat {
		m.disk.Since = announce.Version{}
	}
}

// isJoining reports whether this instance's vote does not count yet, because it has just started, or is about to become
// a voter.
func (m *leadership) isJoining() bool {
	switch me := m.self(); {
	case me.Wish == 0 || m.state.Reigns():
		return false
	case m.now < m.noVotingUntil:
		return true
	case !m.votersAgreed():
		return false
	case m.isListedVoter(me):
		return m.isBeingAdmitted()
	}

	want := m.wantedVoters()
	_, due := want.Find(m.self().seat())
	return due
}

// isBeingAdmitted reports whether this instance is in the middle of becoming a voter. It is on the present list, but
// has not stored that list yet, or the voter that it replaces is still listed too.
func (m *leadership) isBeingAdmitted() bool {
	if m.disk.Since != m.voters.Version() || !m.masterLive() {
		return false
	}
	return !m.isStored(m.votersSaveSeq) || m.voters.Quorum > m.wantedVoters().Quorum
}

// maxStopWait limits how long a stopping voter waits for a spare to replace it, or for its master to be stopped too.
// Docker kills a container 10 s after the signal to stop.
const maxStopWait = 8 * time.Second

// offerSeat announces that this voter is shutting down, so that another instance may replace it among the voters. The
// offer lasts longer than Timers.Down, because an instance that has just started may not vote for that long.
func (m *Machine) offerSeat() {
	if m.offersSeat || !m.ruleOn(rule.PassOn) {
		return
	}
	if !m.usesVoterList() || !m.isAgreedVoter(m.self()) {
		return
	}

	m.offersSeat = true
	m.recheckVoters = true
	m.seatOfferUntil = m.now + min(m.timers.Down+m.timers.Backoff, maxStopWait)
	m.heartbeats.next = m.now
}

// mustStayForVoterChange reports whether this voter must delay its shutdown, because the master is replacing it on the
// list of voters or is about to. Its vote is needed until a majority has stored a list without it. If no other instance
// can replace it, the list stays as it is, and it may go at once.
func (m *eligibility) mustStayForVoterChange() bool {
	if m.now >= m.seatOfferUntil || (!m.masterLive() && !m.masterCanBeElected()) {
		return false
	}
	if m.isListedVoter(m.self()) {
		return !m.wantedVoters().Same(m.voters)
	}
	// Until the new list is stored, a new master may need this instance's vote after all.
	return !m.majorityStoredVoters() || !m.isStored(m.votersSaveSeq)
}

// masterCanBeElected reports whether a peer can be elected with the votes that are heard.
func (m *eligibility) masterCanBeElected() bool {
	candidate := slices.ContainsFunc(m.peers, func(p *peer) bool { return m.isHeard(p) && isEligible(p) })
	named := m.masterResigned() && !m.resignation.Heir.IsZero() // a successor may claim in maintenance too
	mayClaim := candidate && (named || !m.inMaintenance())
	return mayClaim && m.reachableVotes() >= m.votesNeeded()
}
