package dbvote

import "time"

// holderOverdueAt returns when the next heartbeat of the instance that holds the witness's vote is overdue.
// The time includes some slack for busy machines.
func (v *Voter) holderOverdueAt() time.Duration {
	return v.holderSeenAt + v.cfg.Delay*5/4 + 50*time.Millisecond
}

// mayRenewByReading reports whether this master may renew the witness's vote by reads, under a long lease. That
// requires a database that grows with each write, and a vote that this master already has for its term.
func (v *Voter) mayRenewByReading() bool {
	s := &v.sent
	renews := s.asks > 0 && s.asks == s.term && s.term == v.reg.Term
	renewsOwnVote := v.hasVote && renews
	return v.stored.Keeps && renewsOwnVote
}

// shouldShortenLease reports whether this instance should reset the lease in the database to its normal
// duration. A master uses a long lease to save writes (see withLongLease). Once that master is silent or has
// stepped down, the long lease would only delay its successor. Another cluster's lease is left alone.
func (v *Voter) shouldShortenLease(now time.Duration) bool {
	if v.reg.Quiet == 0 {
		return false
	}
	if v.reg.Holder == v.self {
		// This instance needs its own long lease only while it is master and has the vote.
		return !v.hasVote || v.sent.term == 0
	}
	return now >= v.holderOverdueAt() && v.voteCounts()
}
