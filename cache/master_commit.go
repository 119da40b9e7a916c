package cache

import (
	"context"
	"slices"
	"time"
)

// The master has one commit point, and advanceCommit is the only function that moves it. Synchronous puts, swaps,
// fences and the master's reads all wait until isCommitted is true. See PROTOCOL.md §10.5.

// Voters says whose copies count when a master with Config.Quorum commits a record.
type Voters struct {
	Seq    uint64             // numbers the values of Voters from 1, see [Commits]
	Quorum int                // number of votes that a record needs
	Slaves map[InstanceID]int // votes of the other voters that keep a copy
	Own    int                // votes of the master
	Lent   int                // votes of voters without a copy, which count for the master's copy
	// Lendable is the number of votes that are lent, or that can be expected once [Commits].Needed is true.
	Lendable int
	Forced   bool // the master was forced, so it commits without a quorum
}

// Commits is what the election has to know about the commits of a master with Config.Quorum. EventCommits reports
// that it has changed.
type Commits struct {
	Seq uint64 // Voters.Seq of the voters that count now; 0: this instance is not such a master
	// Complete lists the instances, this one included, that have every record that was committed before those
	// voters were set.
	Complete []InstanceID
	// Lagging is true if the copies do not reach the quorum without lent votes.
	Lagging bool
	// Needed is true if a caller has waited for the slaves since they began to lag, and may go on alone.
	Needed bool
}

// quorum is the state of a master with Config.Quorum.
type quorum struct {
	voters  Voters
	beganAt time.Duration // when this instance became master

	// A copy is complete once it has the record completeFrom. That is the first record of this term, or the last record
	// when the voters were set, whichever is later.
	completeFrom    uint64
	ownCopyComplete bool // the master's own copy is complete

	lagging        bool // see Commits.Lagging
	needsLentVotes bool // see Commits.Needed
	manyWaiters    bool // several callers were waiting at the last commit

	lagProbeRecord uint64        // the slaves lag if they take too long to reach this record
	probedAt       time.Duration // when lagProbeRecord was the last record

	stalledAt     uint64        // the last record that has a quorum, while the master's own copy is ahead of it
	stalledSince  time.Duration // since when the quorum has stayed at stalledAt; 0: the master's copy is not ahead
	noCommitSince time.Duration // since when callers have waited without any commit; 0: none waits
}

// Slaves in sync may take slowDiskFactor times Config.SocketTimeout to store a record before they count as lagging.
const slowDiskFactor = 5

// SetVoters says whose copies count from now on. With Config.Quorum nothing is committed before the first call.
func (c *Cache) SetVoters(v Voters) {
	c.mu.Lock()
	defer c.mu.Unlock()
	q := &c.quorum
	q.voters = v
	q.completeFrom = c.local.log.last
	q.ownCopyComplete = false
	for f := range c.followers {
		f.hasCompleteCopy = false
		f.votes = 0
		if f.kind == connSlave && !f.closed {
			f.votes = v.Slaves[f.Instance]
		}
	}
	if c.isMaster {
		c.emit(Event{Type: EventCommits})
		c.releaseCommitted()
		c.wakeReaders()
	}
}

// beginCommits is called when this instance becomes master, before it writes its first record.
func (c *master) beginCommits() {
	c.commitPoint = c.local.log.last
	c.termStart = c.local.log.last + 1
	c.quorum = quorum{voters: c.quorum.voters, completeFrom: c.termStart, lagProbeRecord: c.termStart}
	c.quorum.beganAt, c.quorum.probedAt = c.uptime(), c.uptime()
}

// Commits returns the state of this master's commits.
func (c *Cache) Commits() (s Commits) {
	c.mu.Lock()
	defer c.mu.Unlock()
	q := &c.quorum
	if !c.cfg.Quorum || !c.isMaster {
		return s
	}
	s = Commits{Seq: q.voters.Seq, Lagging: q.lagging, Needed: q.needsLentVotes}
	if q.ownCopyComplete {
		s.Complete = append(s.Complete, c.cfg.Instance)
	}
	for f := range c.followers {
		if f.hasCompleteCopy {
			s.Complete = append(s.Complete, f.Instance)
		}
	}
	return s
}

// advanceCommit moves the commit point as far as the acknowledgements allow. held is the last record that all slaves in
// sync have. A commit waits for them even if a quorum does not need them, because each relies on having every committed
// record.
func (c *master) advanceCommit(held uint64) {
	was := c.commitPoint
	enough := c.slavesInSync >= c.slavesNeeded()
	c.reportedAlone = c.reportedAlone && !enough
	switch {
	case !enough && c.synchronous && c.cfg.WhenAlone == AloneBlock:
	case !c.cfg.Quorum:
		c.commitPoint = max(c.commitPoint, held)
	case c.quorum.voters.Forced:
		c.commitPoint = max(c.commitPoint, min(held, c.ownVotePosition()))
	case c.lentVotesNeedDisk(): // a crash of the only copy must not cost what is acknowledged
		alone := min(c.lastSynced(), c.quorumPosition(c.quorum.voters.Lent))
		c.commitPoint = max(c.commitPoint, min(held, max(alone, c.quorumPosition(0))))
	default:
		c.commitPoint = max(c.commitPoint, min(held, c.quorumPosition(c.quorum.voters.Lent)))
	}
	if c.commitPoint > was {
		c.local.committed = c.commitPoint
		c.quorum.noCommitSince = 0
		c.revealCommitted()
	}
}

// waitPurpose says why a caller waits for a commit.
type waitPurpose bool

const (
	forPut  waitPurpose = false // a synchronous write, or a read
	forHold waitPurpose = true  // an effect outside the cache, see [Cache.Held]
)

// isCommitted reports whether a caller that waits for record n may go on.
//
// A hold, which is a call of Held or Flush, differs from a put in two cases. On a master without slaves it also waits
// for the disk, so that the record outlasts a crash. Without a quorum it waits only for the slaves that are in sync
// now, whatever Config.WhenAlone demands of puts.
func (c *master) isCommitted(n uint64, p waitPurpose) bool {
	if p == forHold {
		if c.slavesInSync == 0 && c.keepsOnDisk() && c.lastSynced() < n {
			return false
		}
		if !c.cfg.Quorum {
			return n <= c.minAcked()
		}
	}
	return n <= c.commitPoint
}

// termCommitted reports whether the entries that this master has taken over are committed.
func (c *master) termCommitted() bool { return c.isCommitted(c.termStart, forPut) }

// lentVotesNeedDisk reports whether this master has lent votes, and keeps a copy on disk. Those votes then count only
// for records that are synced, even without Config.Durable.
func (c *master) lentVotesNeedDisk() bool {
	borrows := c.quorum.voters.Lent > 0 && c.isMaster
	return borrows && c.keepsOnDisk()
}

// ownVotePosition returns the last record for which this instance's own votes count.
func (c *master) ownVotePosition() uint64 {
	if c.cfg.Durable {
		return c.lastSynced()
	}
	return c.local.log.last
}

// quorumPosition returns the last record that is on copies with a quorum of votes. The lent votes count for the
// master's copy. It returns 0 if this master did not write that record: as in Raft, a later master may replace an older
// record however many copies have it, unless a record of this term follows it there.
func (c *master) quorumPosition(lent int) uint64 {
	v := &c.quorum.voters
	type ballot struct {
		kept  uint64
		votes int
	}
	ballots := append(make([]ballot, 0, 16), ballot{c.ownVotePosition(), v.Own + lent})
	for f := range c.followers {
		if f.votes > 0 {
			ballots = append(ballots, ballot{f.votePosition, f.votes})
		}
	}
	best := uint64(0)
	for _, b := range ballots {
		votes := 0
		for _, o := range ballots {
			if o.kept >= b.kept {
				votes += o.votes
			}
		}
		if votes >= v.Quorum {
			best = max(best, b.kept)
		}
	}
	if best < c.termStart || v.Seq == 0 {
		return 0
	}
	return best
}

// votesInSync returns the votes of the master and of the slaves in sync.
func (c *master) votesInSync() int {
	votes := c.quorum.voters.Own
	for f := range c.followers {
		if f.inSync {
			votes += f.votes
		}
	}
	return votes
}

// updateCommitState brings the result of [Cache.Commits] up to date, and reports a change.
func (c *master) updateCommitState() {
	q := &c.quorum
	now := c.uptime()
	waits := c.hasWaiters()
	if !waits {
		q.noCommitSince = 0
	} else if q.noCommitSince == 0 {
		q.noCommitSince = now
	}
	lagging := c.slavesLag(now)
	wanted := c.commitsWaitForSlaves(now) && waits && c.cfg.WhenAlone == AloneAllow
	needed := lagging && (q.needsLentVotes || wanted)
	changed := lagging != q.lagging || needed != q.needsLentVotes
	q.lagging = lagging
	q.needsLentVotes = needed
	if c.waitingReads > 0 {
		c.ackArrived.broadcast()
	}
	if !q.ownCopyComplete && c.ownVotePosition() >= q.completeFrom {
		q.ownCopyComplete = true
		changed = true
	}
	if changed {
		c.emit(Event{Type: EventCommits})
	}
}

// commitsWaitForSlaves reports whether commits wait for the slaves, and not for this master's own disk. Only then do
// borrowed votes help. Otherwise they would commit nothing, and would keep a slave that has all records from taking
// over.
func (c *master) commitsWaitForSlaves(now time.Duration) bool {
	q := &c.quorum
	kept := c.quorumPosition(0)
	if c.ownVotePosition() <= max(kept, c.termStart-1) {
		q.stalledSince = 0
		return false
	}
	if q.stalledSince == 0 || kept != q.stalledAt {
		q.stalledAt, q.stalledSince = kept, now
	}
	return c.votesInSync() < q.voters.Quorum || now-q.stalledSince > c.cfg.SocketTimeout
}

// hasWaiters reports whether a write, a read or a fence waits for a commit.
func (c *master) hasWaiters() bool {
	fence := func(h *commitGroup) bool { return h.mayBeAlone }
	writes := len(c.putGroups) > 0 || c.hidden.first != nil
	return writes || c.borrowingReads > 0 || slices.ContainsFunc(c.holds, fence)
}

// slavesLag reports whether the copies take too long to reach the quorum without lent votes. A slave can be in sync and
// lag all the same, if its disk is broken.
func (c *master) slavesLag(now time.Duration) bool {
	q := &c.quorum
	kept := c.quorumPosition(0)
	if kept >= q.lagProbeRecord {
		quick := kept == c.local.log.last || now-q.probedAt <= c.cfg.SocketTimeout
		q.lagProbeRecord = c.local.log.last
		q.probedAt = now
		return q.lagging && !quick
	}
	patience := c.cfg.SocketTimeout
	if c.votesInSync() >= q.voters.Quorum {
		patience *= slowDiskFactor
	}
	return q.lagging || now-q.probedAt > patience
}

// advanceVotePosition records that the slave's votes count for the records up to n.
func (f *follower) advanceVotePosition(n uint64) {
	f.votePosition = max(f.votePosition, n)
	if c := f.c; c.cfg.Quorum && !f.hasCompleteCopy && f.votePosition >= c.quorum.completeFrom {
		f.hasCompleteCopy = true
		c.emit(Event{Type: EventCommits})
	}
}

// AwaitTerm waits until the entries that this master has taken over are committed, if necessary with borrowed
// votes. Before that a read may return a write of the last master that was never acknowledged, and that the next
// master lacks. AwaitTerm then checks the lease, so a read of a synchronous cache that follows it is linearizable.
//
// It returns nil at once on a slave, without Config.Quorum, and if no cache is synchronous. It also returns nil on a
// master that only [AloneBlock] keeps from going on alone, which may last for days. It fails with [ErrNoReplica] if
// too few copies keep up, with [ErrNotMaster] if mastership ends, and with ctx's error if ctx ends first.
func (c *Cache) AwaitTerm(ctx context.Context) error { return c.awaitTerm(ctx, true) }

// AwaitSlaves is like [Cache.AwaitTerm], but borrows no votes. It fails with [ErrNoReplica] if the slaves lag.
func (c *Cache) AwaitSlaves(ctx context.Context) error { return c.awaitTerm(ctx, false) }

func (c *master) awaitTerm(ctx context.Context, mayBorrow bool) error {
	if !c.cfg.Quorum || !c.synchronous {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.writable {
		return nil
	}
	var since time.Duration
	if !c.termCommitted() {
		since = c.uptime()
		c.waitingReads++
		c.borrowingReads += int(boolByte(mayBorrow))
		defer func() {
			c.waitingReads--
			c.borrowingReads -= int(boolByte(mayBorrow))
		}()
		c.wakeSlaveWatcher.notify()
	}
	for c.isMaster && !c.termCommitted() && !c.blockedAlone() {
		if c.quorum.lagging && !(mayBorrow && c.expectsLentVotes(since)) {
			return ErrNoReplica
		}
		if err := c.awaitCondition(ctx, &c.ackArrived); err != nil {
			return err
		}
	}
	if !c.isMaster || !c.hasLease() {
		return c.notMasterError()
	}
	return nil
}

// A reader waits for lent votes at most lentVotesTimeoutFactor times Config.SocketTimeout.
const lentVotesTimeoutFactor = 25

// expectsLentVotes reports whether a reader that has waited since the given time can still expect a commit with lent
// votes.
func (c *master) expectsLentVotes(since time.Duration) bool {
	possible := c.cfg.WhenAlone == AloneAllow && c.quorum.voters.Lendable > 0 && c.quorumInReach(true)
	return possible && c.uptime()-since < lentVotesTimeoutFactor*c.cfg.SocketTimeout
}

// blockedAlone reports whether this master has lost its slaves, and could go on alone if its settings allowed it.
func (c *master) blockedAlone() bool {
	lost := c.slavesInSync == 0 && c.uptime()-c.quorum.beganAt > c.cfg.SocketTimeout
	return c.cfg.WhenAlone == AloneBlock && lost && c.quorumInReach(true)
}

// minAcked returns the highest record number that all in-sync slaves have acknowledged. After a change to the set
// of in-sync slaves, it returns 0 until they have acknowledged that change too.
//
// With a quorum, witnesses are left out while enough other slaves are in sync. A witness never takes over, so it does
// not rely on having every record. A commit still waits for it if it needs its votes.
func (c *master) minAcked() uint64 {
	least, ofWitnesses, candidates := c.local.log.last, c.local.log.last, 0
	for f := range c.followers {
		switch {
		case !f.inSync:
		case f.isWitness:
			ofWitnesses = min(ofWitnesses, f.Acked)
		default:
			least = min(least, f.Acked)
			candidates++
		}
	}
	if !c.cfg.Quorum || candidates < c.slavesNeeded() {
		least = min(least, ofWitnesses)
	}
	if least < c.syncSetRecord {
		return 0
	}
	return least
}
