package election

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/rule"
)

func (r *rig) publishesHolders() bool {
	r.publishHolders()
	return r.out.Holders != nil
}

// The holders tell the cache whose acknowledgements count for a commit.
func TestOnlyAMasterThatCommitsByQuorumPublishesHolders(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"it commits by a quorum", true, unchanged},
		{"its cache does not commit", false, func(r *rig) { r.cfg.Commits = false }},
		{"there is no quorum", false, func(r *rig) { r.cfg.Quorum = 0 }},
		{"it is a slave", false, func(r *rig) { r.state = heartbeat.StateSlave }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.useCommits()
			r.leadWithAllVotes()
			c.vary(r)
			r.clearOutput()

			c.check(t, "publishes holders", r.publishesHolders())
		})
	}
}

// The master has told its cache once whose acknowledgements count for a commit (the holders). Seat 0 is its own.
func TestHoldersArePublishedAgainOnlyAfterAChangeOrInANewTerm(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"nothing has changed", false, unchanged},
		{"a new term has begun", true, (*rig).winWithAllVotes},
		{"the master has more votes", true, func(r *rig) { r.voters.Seats[0].Votes++ }},
		{"a slave has more votes", true, func(r *rig) { r.voters.Seats[1].Votes++ }},
		{"the quorum has changed", true, func(r *rig) { r.voters.Quorum++ }},
		{"the term is no longer forced", true, func(r *rig) { r.commitHolders.Forced = true }},
		{"the voter without a copy is silent", true, func(r *rig) { r.silence(r.c) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.useCommits()
			r.keepNoCopy(r.c)
			r.leadWithAllVotes()
			r.publishHolders()
			c.vary(r)
			r.clearOutput()

			c.check(t, "publishes holders", r.publishesHolders())
		})
	}
}

// The holders are the instances whose acknowledgements count for a commit. A reinstalled machine has a new mark.
func TestOnlyListedVotersWithVotesAreHolders(t *testing.T) {
	for _, c := range []rigCase[int]{
		{"both slaves are listed", 2, unchanged},
		{"one is at fault", 1, func(r *rig) { r.c.State = heartbeat.StateFault }},
		{"one was reinstalled", 1, func(r *rig) { r.c.Mark++ }},
		{"one was reinstalled, and the rule is off", 2, func(r *rig) {
			r.c.Mark++
			r.cfg.Off = rule.Holders
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.leadWithCommits()
			c.vary(r)

			c.check(t, "slaves among the holders", len(r.currentHolders(nil).Slaves))
		})
	}
}

// The master's cache has reported that b has all committed records. That is void after a change of the holders, the
// instances whose acknowledgements count.
func TestCommitReportCountsOnlyForThePresentHolders(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"the report names the slave", true, unchanged},
		{"a later report does not name it", false, func(r *rig) { r.reportComplete(r.c) }},
		{"the holders have changed since", false, func(r *rig) {
			r.c.Mark++
			r.publishHolders()
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.leadWithCommits()
			r.reportComplete(r.b)
			c.vary(r)

			c.check(t, "b has all committed records", r.hasAllCommitted(r.b))
		})
	}
}

// The master and b have all committed records, and c may not. A list of voters is safe only if those that may lack
// records cannot elect a master. A witness that has lent its vote knows where the records are, which is enough.
func TestVotersChangeOnlyIfThoseThatLackRecordsAreNoQuorum(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"two of three have all records", true, unchanged},
		{"only the master has them", false, func(r *rig) { r.reportComplete() }},
		{"the complete slave is not the listed machine", false, func(r *rig) { r.b.Mark++ }},
		{"the complete slave has restarted", false, func(r *rig) { r.restart(r.b) }},
		{"a lender names the master that has them", true, func(r *rig) {
			r.reportComplete()
			r.borrow()
		}},
		{"the rule is off", true, func(r *rig) {
			r.reportComplete()
			r.cfg.Off = rule.CatchUp
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.leadWithCommits()
			r.syncReplication = true
			r.reportComplete(r.b)
			c.vary(r)

			c.check(t, "keeps committed records", r.keepsCommittedRecords(r.voters))
		})
	}
}

// No voter is known to have all committed records, so a change of the voters has to wait. The test checks again after
// two timeouts.
func TestWaitForANewVotersCopyIsLimitedUnlessNoLossIsPromised(t *testing.T) {
	outcome := func(r *rig) string {
		if r.keepsCommittedRecords(r.voters) {
			return "no wait"
		}

		r.now += 2 * rigPeerTimeout
		if r.keepsCommittedRecords(r.voters) {
			return "limited"
		}
		return "unlimited"
	}

	for _, c := range []rigCase[string]{
		{"nothing is promised", "limited", unchanged},
		{"the cache is synchronous", "unlimited", func(r *rig) { r.syncReplication = true }},
		{"commits are durable", "unlimited", func(r *rig) { r.copyFlags |= heartbeat.CopyDurable }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.leadWithCommits()
			c.vary(r)

			c.check(t, "wait", outcome(r))
		})
	}
}
