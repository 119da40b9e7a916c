package dbvote

import (
	"cmp"
	"encoding/binary"
	"slices"
	"strconv"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/witness/register"
)

// requestVote returns the request that gets or renews the witness's vote for the latest heartbeat, and records it as
// started. It returns false if that heartbeat has had its request, or if this instance may not have the vote now.
func (v *Voter) requestVote(now time.Duration) (c Call, ok bool) {
	if v.lastVoteRequest.packet == v.sent.seq {
		return Call{}, false
	}
	r, ok := v.voteRegister(now)
	if !ok {
		return Call{}, false
	}
	v.askedAt = now

	// With a long lease, reading the unchanged value is enough to renew the vote. That value has to be this instance's
	// latest write. Otherwise a write that has timed out could still arrive, and end a loan on which the master relies
	// again. No earlier write can succeed, because each expects an earlier value.
	hasLongLease := r.Quiet > 0 && r.Quiet == v.reg.Quiet
	hasLatestWrite := v.stored.Value == v.lastVoteRequest.New
	if hasLongLease && hasLatestWrite && now-v.wroteAt < r.Lease()/2 {
		v.lastVoteRequest.packet = v.sent.seq
		return Call{packet: v.sent.seq}, true
	}

	v.lastVoteRequest = Call{Old: v.stored.Value, New: r.String(), packet: v.sent.seq}
	return v.lastVoteRequest, true
}

// takeoverWait returns how long the database record must stay unchanged before this instance may take the
// witness's vote from another instance. This is the lease plus a margin for clock drift.
func (v *Voter) takeoverWait() time.Duration {
	down := max(v.down(), v.reg.Lease())
	if !v.ruleOn(RuleWait) {
		return down / 2
	}
	return down + down*3/1000
}

// voteRegister returns the value to write to the database to acquire or renew the witness's vote. ok reports whether
// this instance may write it now.
func (v *Voter) voteRegister(now time.Duration) (r register.Register, ok bool) {
	s := &v.sent
	r = register.Register{
		ID:        v.reg.ID,
		Holder:    v.self,
		Packet:    s.seq,
		Term:      s.term,
		Epoch:     max(s.asks, v.highestVotedEpoch()),
		DownMs:    v.down().Milliseconds(),
		Names:     slices.Sorted(slices.Values(append(v.names, s.name))),
		Life:      v.stored.Life,
		Voters:    v.reg.Voters,
		Ordered:   v.reg.Ordered,
		Sole:      v.reg.Sole,
		SoleEpoch: v.reg.SoleEpoch,
		Server:    v.stored.Server,
		Name:      s.name,
	}

	// Only a master that receives heartbeats may turn the database into a witness, or take it over from another
	// cluster that no longer renews its vote.
	if !v.voteCounts() {
		isMasterWithPeers := s.term > 0 && len(s.heard) > 0
		mayTakeOver := v.reg.Holder == "" || v.receivesFromHolder() || now-v.unchangedSince >= 4*v.takeoverWait()
		mayWrite := v.hasVote || mayTakeOver
		if !isMasterWithPeers || !mayWrite {
			return r, false
		}
		if register.IsCopy(v.stored) && v.cfg.Quorum == 1 {
			// No other voter could admit a new register, so an operator has to.
			return r, false
		}

		// The register gets a new id and no voters, so that the other cluster does not take it for its own later.
		if r.ID == "" || (!v.hasVote && !v.receivesFromHolder()) {
			r.ID = v.self[:16] + strconv.FormatUint(s.seq, 16)
			r.Voters = nil
			r.Sole = nil
			r.SoleEpoch = 0
		}
	}

	// With a quorum of 1, a witness that is not yet among the voters cannot elect this candidate. A request would only
	// keep its vote from the master, which needs it to add the witness to the voters.
	awaitsAdmission := s.voters.Epoch > 0 && !v.listed()
	if v.cfg.Quorum == 1 && s.term == 0 && awaitsAdmission {
		return r, false
	}

	// Store that the master commits cache records alone with the witness's vote, or that it has stopped doing so.
	switch {
	case s.copy.Has(heartbeat.CopyBorrow):
		r.Sole, _ = binary.Append(nil, binary.BigEndian, s.machine) // cannot fail, because the size is fixed
		r.SoleEpoch = s.term
	case s.copy.Has(heartbeat.CopyReturn):
		r.Sole = nil
		r.SoleEpoch = 0
	}

	known := r.VoterList()
	if known.Older(&s.voters) {
		r.Voters, _ = binary.Append(nil, binary.BigEndian, s.voters)
	}

	holderIsGone := now-v.unchangedSince >= v.takeoverWait() || v.holderHasEnded(now)
	free := v.hasVote || v.reg.ID == "" || holderIsGone

	// Under a long lease a read renews the vote, so a changed loan or list of voters has to be stored first.
	sameLoan := slices.Equal(r.Sole, v.reg.Sole) && r.SoleEpoch == v.reg.SoleEpoch
	if sameLoan && !known.Older(&s.voters) && v.mayRenewByReading() {
		r = r.WithLongLease()
	}
	return r, s.asks > 0 && free && v.mayGrant()
}

// holderHasEnded reports whether the holder of the witness's vote is known to have resigned or died, so that this
// instance need not wait for its lease to end.
//
// That news is in this instance's packets only until it wins the election. A new master may still use it, but only for
// its first vote, within a lease, and while State.Life is unchanged. The limits are needed because a restored database
// can name the former holder again while a third instance has the vote.
func (v *Voter) holderHasEnded(now time.Duration) bool {
	if termEnded(v.reg, v.sent.ended) {
		return true
	}

	c := &v.claim
	awaitsVote := v.sent.term > 0 && !c.granted
	isFresh := now-c.after < v.down() && c.life == v.stored.Life
	return awaitsVote && isFresh && termEnded(v.reg, c.ended)
}

// receivesFromHolder reports whether this instance receives heartbeats from the instance that has the
// witness's vote.
func (v *Voter) receivesFromHolder() bool {
	return v.reg.Holder != "" && slices.Contains(v.sent.heard, v.reg.Holder[:16])
}

// mayGrant reports whether the witness may vote for this instance in the requested epoch. A candidate needs a
// higher epoch than the witness has voted in, unless that vote was for the same candidate. A current master
// is exempt: it would have stepped down if it had lost its majority.
func (v *Voter) mayGrant() bool {
	s := &v.sent
	renews := s.asks == s.term
	repeatsClaim := s.asks == v.highestVotedEpoch() && v.reg.Holder == v.self
	epochIsFree := s.asks > v.highestVotedEpoch() || repeatsClaim
	return renews || epochIsFree || !v.ruleOn(RuleEpoch)
}

// highestVotedEpoch returns the highest epoch in which the witness may have voted.
func (v *Voter) highestVotedEpoch() uint64 {
	if !v.ruleOn(RuleLife) {
		return v.reg.Epoch
	}
	return v.reg.HighestVotedEpoch(v.stored.Life)
}

// listed reports whether the agreed list of voters contains this witness. The entry has a hash of an id in
// the database, so a match shows that the instances use the same database.
func (v *Voter) listed() bool {
	_, sure := v.sent.voters.Find(seatOf(v.reg))
	return v.reg.ID != "" && sure
}

// voteCounts reports whether the witness's vote counts in elections. That requires evidence that this is the
// right database: it is a listed voter, or an operator has run `interlok-ha witness init` on it. Until a list
// of voters exists, it is enough that this instance has used the database before.
func (v *Voter) voteCounts() bool {
	usedBefore := v.sent.voters.Epoch == 0 && v.reg.ID == v.cfg.Register
	isKnown := v.reg.ID != "" && (v.reg.Ordered || usedBefore)
	return isKnown || v.listed() || !v.ruleOn(RuleIdentity)
}

// termEnded reports whether end, the announcement of a master's resignation or death, applies to the present
// holder of the witness's vote. If so, another instance may get the vote before the lease expires.
func termEnded(r register.Register, end heartbeat.Resignation) bool {
	return r.Holder == end.Instance.String() && cmp.Or(r.Term, r.Epoch) <= end.Epoch
}
