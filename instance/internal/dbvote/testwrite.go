package dbvote

import (
	"errors"
	"time"
)

// An idle instance tests now and then that it could write to the database. Writing the register again locks it until
// the commit. In a slow database that delays the holder's renewal, which ends the term of a master that depends on the
// witness. Where that could happen, the test swaps "" for "". That tests the right to write but not the commit, and
// leaves the register alone. See PROTOCOL.md §6.8.

// slowFor is how long the database counts as slow after a test write has taken half a heartbeat interval.
const slowFor = time.Minute

// testWrite returns a request that changes nothing, and fails if this instance cannot write. Normally the request
// rewrites the stored value, which also tests the commit, but locks the value meanwhile. If that lock could end another
// instance's term, the request only tests the right to write, unless the last write has failed.
func (v *Voter) testWrite(now time.Duration) Call {
	c := Call{isTest: true, began: now}

	lastWriteFailed := v.writeErr != nil && !errors.Is(v.writeErr, errNoAnswerYet)
	if lastWriteFailed || !v.lockMayEndTerm(now) {
		c.Old = v.stored.Value
		c.New = v.stored.Value
	}
	return c
}

// lockMayEndTerm reports whether a test write could end another instance's term. The write locks the stored value, so
// in a slow database it delays the master's renewal of the witness's vote. That matters if the master may need this
// vote for its majority. A master that has stopped renewing still counts for two leases, so that no test write is in
// the way of the takeover.
func (v *Voter) lockMayEndTerm(now time.Duration) bool {
	hasOtherHolder := v.reg.Holder != "" && v.reg.Holder != v.self
	mayBeRenewed := hasOtherHolder && now-v.unchangedSince < 2*v.takeoverWait()

	// The master does not need the witness if the machines alone reach the quorum. Each peer is assumed to have one
	// vote.
	s := &v.sent
	votesForHolder := s.votes > 0 && s.votesFor.String() == v.reg.Holder
	machinesSuffice := votesForHolder && s.votes+len(s.heard) >= int(v.cfg.Quorum)

	// In a slow database that is not safe enough, because a machine's vote can cease while the write is under way.
	isSlow := now < v.slowUntil
	return mayBeRenewed && (isSlow || !machinesSuffice)
}

// measureTestWrite notes whether the request c was a slow test write.
func (v *Voter) measureTestWrite(now time.Duration, c Call) {
	if c.isTest && now-c.began > v.cfg.Delay/2 {
		v.slowUntil = now + slowFor
	}
}

// testWriteInterval is how often an otherwise idle Voter checks that the database still accepts writes.
const testWriteInterval = 5 * time.Second
