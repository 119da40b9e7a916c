package election

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// leadWithCommits makes this instance a master that commits by a quorum, and has published its holders.
func (m *roleRig) leadWithCommits() {
	m.useCommits()
	m.lead()
	m.publishHolders()
}

// reportComplete lets the cache report that this instance and the given peers have all committed records.
func (m *roleRig) reportComplete(peers ...*peer) {
	report := Committed{Seq: m.commitHolders.Seq, Complete: []heartbeat.InstanceID{m.cfg.Self}}
	for _, p := range peers {
		report.Complete = append(report.Complete, p.Instance)
	}
	m.recordCommitReport(report)
}

func (m *roleRig) publishesHolders() bool {
	m.publishHolders()
	return m.out.Holders != nil
}

func TestOnlyAMasterThatCommitsByQuorumPublishesHolders(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.useCommits()
		m.lead()
	}, (*roleRig).publishesHolders)

	check("it commits by a quorum", true, nil)
	check("its cache does not commit", false, func(m *roleRig) { m.cfg.Commits = false })
	check("there is no quorum", false, func(m *roleRig) { m.cfg.Quorum = 0 })
	check("it is a slave", false, func(m *roleRig) { m.state = heartbeat.StateSlave })
}

func TestHoldersArePublishedAgainOnlyAfterAChangeOrInANewTerm(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.useCommits()
		m.lend(heartbeat.Machine{})
		m.lead()
		m.publishHolders()
	}, (*roleRig).publishesHolders)

	check("nothing has changed", false, nil)
	check("a new term has begun", true, (*roleRig).win)
	check("the master has more votes", true, func(m *roleRig) { m.voters.Seats[0].Votes++ })
	check("a slave has more votes", true, func(m *roleRig) { m.voters.Seats[1].Votes++ })
	check("the quorum has changed", true, func(m *roleRig) { m.voters.Quorum++ })
	check("the term is no longer forced", true, func(m *roleRig) { m.commitHolders.Forced = true })
	check("the voter without a copy is silent", true, func(m *roleRig) { m.mute(m.c) })
}

func TestOnlyListedVotersWithVotesAreHolders(t *testing.T) {
	check := roleCheck(t, (*roleRig).leadWithCommits, func(m *roleRig) int { return len(m.currentHolders(nil).Slaves) })

	check("both slaves are listed", 2, nil)
	check("one is at fault", 1, func(m *roleRig) { m.c.State = heartbeat.StateFault })
	check("one was reinstalled", 1, func(m *roleRig) { m.c.Mark++ })
	check("one was reinstalled, and the rule is off", 2, func(m *roleRig) {
		m.c.Mark++
		m.cfg.Off = RuleHolders
	})
}

func TestCommitReportCountsOnlyForThePresentHolders(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.leadWithCommits()
		m.reportComplete(m.b)
	}, func(m *roleRig) bool { return m.hasAllCommitted(m.b) })

	check("the report names the slave", true, nil)
	check("a later report does not name it", false, func(m *roleRig) { m.reportComplete(m.c) })
	check("the holders have changed since", false, func(m *roleRig) {
		m.c.Mark++
		m.publishHolders()
	})
}

func TestVotersChangeOnlyIfThoseThatLackRecordsAreNoQuorum(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.leadWithCommits()
		m.syncReplication = true
		m.reportComplete(m.b)
	}, func(m *roleRig) bool { return m.keepsCommittedRecords(m.voters) })

	check("two of three have all records", true, nil)
	check("only the master has them", false, func(m *roleRig) { m.reportComplete() })
	check("the complete slave is not the listed machine", false, func(m *roleRig) { m.b.Mark++ })
	check("the complete slave has restarted", false, func(m *roleRig) { m.restart(m.b) })
	check("a lender names the master that has them", true, func(m *roleRig) {
		m.reportComplete()
		m.borrow()
	})
	check("the rule is off", true, func(m *roleRig) {
		m.reportComplete()
		m.cfg.Off = RuleCatchUp
	})
}

func TestWaitForANewVotersCopyIsLimitedUnlessNoLossIsPromised(t *testing.T) {
	check := roleCheck(t, (*roleRig).leadWithCommits, func(m *roleRig) string {
		if m.keepsCommittedRecords(m.voters) {
			return "no wait"
		}

		m.now += 2 * rigDown
		if m.keepsCommittedRecords(m.voters) {
			return "limited"
		}
		return "unlimited"
	})

	check("nothing is promised", "limited", nil)
	check("the cache is synchronous", "unlimited", func(m *roleRig) { m.syncReplication = true })
	check("commits are durable", "unlimited", func(m *roleRig) { m.copyFlags |= heartbeat.CopyDurable })
}
