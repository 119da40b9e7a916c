package election

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
	"github.com/interlok-ha/interlok-ha/internal/election/rule"
)

// promise is the vote that this instance has given to one instance, possibly itself. Until it expires, no
// other instance gets the vote.
type promise struct {
	to    heartbeat.InstanceID
	seq   uint64 // sequence number of the packet that this vote answers
	until time.Duration
	// saveSeq is the Output.SaveSeq of the state that contains this vote. The vote is sent once that state is stored.
	saveSeq uint64
	// previousEpoch is the epoch of this voter's previous vote, if that was for the same instance. Packets carry it
	// until the vote for the new epoch is stored.
	previousEpoch uint64
}

func (m *leadership) hasUnexpiredPromise() bool {
	return !m.promise.to.IsZero() && m.now < m.promise.until
}

// voteIsFree reports whether this instance may vote for itself.
func (m *leadership) voteIsFree() bool {
	return m.now >= m.noVotingUntil && (!m.hasUnexpiredPromise() || m.promise.to == m.cfg.Self)
}

// renewOwnPromise makes this instance vote for itself. It is called whenever this instance asks the others
// for their votes.
func (m *leadership) renewOwnPromise() {
	if m.cfg.Quorum > 0 {
		m.promise = promise{to: m.cfg.Self, seq: m.lastSentSeq, until: m.now + m.timers.Down}
	}
}

// vote answers a request for this instance's vote. A candidate gets the vote only for an epoch greater than any that
// this instance has voted in. A current master can have the vote renewed for the same epoch.
func (m *Machine) vote(sender *peer, p *heartbeat.Packet) {
	if p.Asks == 0 || (!m.hasVote() && !m.votesAsSpare(p)) {
		return
	}

	same := m.promise.to == p.Instance
	free := same || !m.hasUnexpiredPromise() || !m.ruleOn(rule.Promise)
	if m.state == heartbeat.StateClaiming && m.isForced() {
		free = false // a vote would end the claim that the operator has ordered
	}

	// The request must renew a master's term, name a greater epoch than the last vote, or repeat the request for that
	// vote. A new vote goes only to an instance that receives our packets.
	renewal := p.State.Reigns() && p.Asks == p.Epoch
	last := m.lastCountableVote()
	greater := p.Asks > last.epoch || last == storedVote{p.Asks, p.Instance} || !m.ruleOn(rule.Epoch)
	heard := same || m.inTwoWayContact(sender) || !m.ruleOn(rule.Confirmed)

	// A candidate gets no vote while this instance follows another master that is alive.
	followsAnother := m.masterSeemsAlive() && m.followed.Instance != p.Instance
	loyal := renewal || !followsAnother || !m.ruleOn(rule.Object)

	// A voter that has just restarted may still be bound by an earlier vote, so it must not elect a new master yet. It
	// may renew its vote for the current master, because the master checks that it had this vote before (see
	// promisedBeforeRestart).
	sure := m.now >= m.noVotingUntil || renewal

	unbound := free && loyal && sure
	entitled := renewal || (greater && m.mayVoteFor(sender))
	if !unbound || !entitled || !heard {
		if p.Kind == heartbeat.KindClaim && m.now >= m.noVotingUntil {
			m.sendTo(heartbeat.KindRefusal, sender.addr)
		}
		return
	}

	if m.state == heartbeat.StateClaiming {
		// This instance's own claim is not stored yet, so its vote was still free. The vote now goes to the sender,
		// which ends that claim.
		m.withdrawClaim("its vote went to another claim")
	}

	old := m.promise
	published := m.publishedVote()
	m.promise = promise{to: p.Instance, seq: p.Seq, until: m.now + p.Lease()}
	if same {
		m.promise.saveSeq = old.saveSeq
	}
	if published.Instance == p.Instance {
		m.promise.previousEpoch = published.Epoch
	}

	// Store the epoch and the lifetime of the vote before it is sent, so that a restart does not lose them.
	if p.Asks > m.disk.Granted || p.Lease() != m.disk.Promise {
		if p.Asks > m.disk.Granted {
			m.disk.Granted = p.Asks
			m.disk.GrantedTo = p.Instance
		}
		// Overwrite the stored lifetime of the previous vote, because any vote for another instance has expired.
		m.disk.Promise = p.Lease()
		m.promise.saveSeq = m.requestSave()
	}

	if m.publishedVote().Instance == p.Instance && m.ruleOn(rule.AckAtOnce) {
		m.sendTo(heartbeat.KindGrant, sender.addr)
	}
}

// publishedVote returns the vote to put into outgoing packets. A vote for a new epoch is sent only after it
// has been saved to disk. Until then, packets keep renewing the vote for the old epoch. Otherwise the
// master's lease could expire while a slow disk delays the new vote.
func (m *leadership) publishedVote() (v heartbeat.Sighting) {
	p := &m.promise
	v.Epoch = m.disk.Granted
	if !m.isStored(p.saveSeq) {
		v.Epoch = p.previousEpoch
	}
	if p.to == m.cfg.Self || (m.hasUnexpiredPromise() && v.Epoch > 0) {
		v.Instance = p.to
		v.Seq = p.seq
	}
	return v
}

// sendStoredPromise is called after each save to disk. If this instance's vote was waiting for that save,
// sendStoredPromise sends the vote.
func (m *Machine) sendStoredPromise() {
	if m.promise.saveSeq == 0 || !m.isStored(m.promise.saveSeq) {
		return
	}
	m.promise.saveSeq = 0
	if holder := m.peer(m.promise.to); holder != nil && m.hasUnexpiredPromise() {
		m.sendTo(heartbeat.KindGrant, holder.addr)
	}
}

// releasePromiseIfUnneeded releases this instance's vote if p shows that the instance it voted for no longer needs it.
// A master that is stopping still needs it.
func (m *Machine) releasePromiseIfUnneeded(p *heartbeat.Packet) {
	if m.promise.to == p.Instance && p.Asks == 0 && p.State != heartbeat.StateStopping {
		m.promise = promise{}
		m.claimTurn = claimTurn{}
	}
}

// majorityExpiresAt returns the time at which this instance loses its majority for the given epoch, unless votes are
// renewed. A vote is valid for one lease from the time it was requested. Only votes that answer packet number
// firstSeq or a later one count.
func (m *leadership) majorityExpiresAt(firstSeq, epoch uint64) time.Duration {
	return max(m.groupMajorityExpiresAt(firstSeq, epoch, true), m.groupMajorityExpiresAt(firstSeq, epoch, false))
}

// groupMajorityExpiresAt is like majorityExpiresAt, but counts only one of two groups of voters. If original is true,
// it counts those that still have the state directory with which they became voters. Otherwise it counts the
// reinstalled ones, which have the same name but a new state directory.
func (m *leadership) groupMajorityExpiresAt(firstSeq, epoch uint64, original bool) time.Duration {
	type ballot struct {
		at   time.Duration
		seat int
	}

	var buf [32]ballot
	ballots := buf[:0]
	for _, p := range m.allInstances() {
		seq := p.votedOnSeq
		if p == &m.selfBuffer && m.promise.to == m.cfg.Self {
			seq = m.promise.seq
		} else if !m.voteCountsFor(p, epoch) {
			continue
		}

		// Clones with outdated state directories must not elect a master, because their originals may have one.
		if !original && m.isStaleClone(p) {
			continue
		}

		i, known := m.voters.Find(p.seat())
		inGroup := i >= 0 && known == original && p.State != heartbeat.StateFault
		if at, ok := m.sentAt(seq); ok && seq >= firstSeq && inGroup {
			ballots = append(ballots, ballot{at, i})
		}
	}

	slices.SortFunc(ballots, func(a, b ballot) int { return cmp.Compare(b.at, a.at) })
	// One reinstalled voter alone is never a majority: the machine that it replaces may still be running.
	need := m.votesNeeded()
	alone := !original
	for i, b := range ballots {
		if slices.ContainsFunc(ballots[:i], func(a ballot) bool { return a.seat == b.seat }) {
			continue // this voter was restarted, and its vote was already counted under another instance id
		}
		need -= int(m.voters.Seats[b.seat].Votes)
		if need <= 0 && !alone {
			return b.at + m.lease()
		}
		alone = false
	}
	return 0
}

// voteCountsFor reports whether this instance may count the vote of the peer p in the given epoch. To renew a master's
// lease, the vote may be for that epoch or a greater one. To win an election, it must be for exactly that epoch, and p
// must not have a newer list of voters than this instance.
func (m *leadership) voteCountsFor(p *peer, epoch uint64) bool {
	if m.state != heartbeat.StateClaiming {
		return p.voteEpoch >= epoch
	}
	hasLaterList := m.voters.Older(&p.Voters) && m.ruleOn(rule.Agreed)
	return p.voteEpoch == epoch && !hasLaterList
}

// promisedBeforeRestart reports whether this master has an unexpired vote from before the given voter's
// restart. A vote is exclusive until it expires, so the voter cannot have voted for another instance since.
func (m *leadership) promisedBeforeRestart(voter *peer) bool {
	return m.state.Reigns() && slices.ContainsFunc(m.peers, func(p *peer) bool {
		at, ok := m.sentAt(p.votedOnSeq)
		isUnexpired := ok && p.votedOnSeq >= m.term.firstSeq && m.now < at+m.lease()
		return p.Node == voter.Node && isUnexpired
	})
}

// reachableVotes returns the number of votes of the reachable voters, including this instance. It sums original
// and reinstalled voters separately (see groupMajorityExpiresAt), and returns the larger total.
func (m *leadership) reachableVotes() int {
	instances := 0
	sure := m.sumVotes(func(p *peer) bool { return m.inTwoWayContact(p) && m.isListedVoter(p) })
	others := m.sumVotes(func(p *peer) bool {
		reinstalled := m.votesOf(p) > 0 && !m.isListedVoter(p)
		if !m.inTwoWayContact(p) || !reinstalled || m.isStaleClone(p) {
			return false
		}
		instances++
		return true
	})

	// One reinstalled voter alone is never a majority, because the machine that it replaces may still be running.
	if instances < 2 {
		return sure
	}
	return max(sure, others)
}

// noMajorityEvent returns the event for a claim that has failed for lack of votes.
func (m *leadership) noMajorityEvent() Event {
	cause, forceHelps := m.explainMissingVotes()
	e := Event{Type: EventNoMajority, Detail: cause}
	if forceHelps {
		e.ForceIf = "if the others are surely dead, and not just out of reach"
	}
	return e
}

// explainMissingVotes says for operators why there are too few votes, and whether a forced promotion may help.
func (m *leadership) explainMissingVotes() (cause string, forceHelps bool) {
	heard := m.reachableVotes()
	text := votesPhrase(heard) + " heard, " + votesPhrase(m.votesNeeded()) + " needed"
	switch {
	case heard >= m.votesNeeded():
		return text + ", but this claim did not get them: another was first, or a voter waits after its start", false
	case m.noCarrier:
		return text + "; the network interface has no carrier", false
	}

	var waiting []string
	for _, p := range m.allInstances() {
		if m.inTwoWayContact(p) && p.seat().Votes > 0 && !m.isListedVoter(p) {
			waiting = append(waiting, p.Name)
		}
	}
	if m.votersAgreed() && len(waiting) > 0 {
		slices.Sort(waiting)
		text += "; only a master can give a vote to an instance that is new, renamed or restored, " +
			"or whose seat went to a spare (" + strings.Join(waiting, ", ") + ")"
	}
	return text, true
}

// votesPhrase returns a phrase such as "1 vote is" or "2 votes are".
func votesPhrase(n int) string {
	if n == 1 {
		return "1 vote is"
	}
	return strconv.Itoa(n) + " votes are"
}

// A claim and a vote are written to disk before they are sent, which may take many leases on a slow disk. So an
// instance announces in its packets that such a write is under way, and the others wait for it. See PROTOCOL.md §6.2.

// maxDiskWait limits how long an instance waits for a peer to store a claim or a vote, because a disk may hang for
// ever. The limit covers four disk syncs of 5 s each: one for the vote, and three for a save that is ahead of it.
const maxDiskWait = 25 * time.Second

// voteOrPendingVote returns the vote for an outgoing packet. If the vote is still being written to disk, the result
// names only the candidate, who then knows that it should wait. Such a result has no epoch and no sequence number, so
// no release counts it as a vote.
func (m *leadership) voteOrPendingVote() heartbeat.Sighting {
	v := m.publishedVote()
	if v == (heartbeat.Sighting{}) && m.hasUnexpiredPromise() && !m.disk.saveFailed {
		v.Instance = m.promise.to
	}
	return v
}

// awaitsStoredVotes reports whether this claim will have its majority once the voters have stored their votes.
func (m *leadership) awaitsStoredVotes() bool {
	if !m.needsVotes() || m.now >= m.claim.announcedAt+maxDiskWait {
		return false
	}

	promised := func(p *peer) bool {
		return p == &m.selfBuffer || (m.inTwoWayContact(p) && p.Promise.Instance == m.cfg.Self)
	}
	storing := func(p *peer) bool {
		// The witness database does not announce that it is storing a vote.
		isMachine := p != &m.selfBuffer && !p.isWitness()
		return isMachine && promised(p) && p.Promise.Epoch < m.claim.epoch
	}
	return m.sumVotes(storing) > 0 && m.sumVotes(promised) >= m.votesNeeded()
}

// backOffForSuccessor keeps this slave from claiming while the successor that the master has named writes its claim to
// disk. A slave does not wait like that for any other claimer.
func (m *eligibility) backOffForSuccessor(sender *peer) {
	named := m.masterResigned() && m.resignation.Heir == sender.Instance && m.ruleOn(rule.Heir)
	storing := sender.State == heartbeat.StateClaiming && sender.Asks == 0 && !sender.Why().Has(announce.ReasonDisk)
	isFirstAndRecent := sender.claimAttempts == 1 && m.now < m.noMasterSince+maxDiskWait
	if named && storing && isFirstAndRecent {
		sender.backoffUntil = m.now + m.timers.Backoff
	}
}

// storedVote is a vote as it is saved on disk: the epoch, and the instance that got the vote.
type storedVote struct {
	epoch uint64
	to    heartbeat.InstanceID
}

// lastCountableVote returns the latest vote of this instance that another instance may have seen. It ignores the vote
// for this instance's own claim until that claim is stored. Otherwise two candidates with slow disks would reject each
// other's epochs for ever.
func (m *leadership) lastCountableVote() storedVote {
	if m.state == heartbeat.StateClaiming && !m.claim.stored {
		return m.claim.previousVote
	}
	return storedVote{m.disk.Granted, m.disk.GrantedTo}
}
