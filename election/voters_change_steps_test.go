package election

import (
	"fmt"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// voteWithLittleLeaseLeft is the age of a vote that is still valid, but for less than half a lease.
const voteWithLittleLeaseLeft = 3 * time.Second

// listInWords returns this instance's list of voters with its version, such as "2 of abc, 5.3".
func (s *voterScene) listInWords() string {
	return fmt.Sprintf("%s, %d.%d", votersInWords(s.voters), s.voters.Epoch, uint16(s.voters.N))
}

func (s *voterScene) listAfterUpdate() string {
	s.updateVoters()
	return s.listInWords()
}

// offerSpare lets the voter c fall silent, and adds the spare d.
func (s *voterScene) offerSpare() {
	s.silence(s.c)
	s.d = s.add("d")
}

// leadWithSpare makes this instance a master that wants to replace the silent voter c by the spare d.
func (s *voterScene) leadWithSpare() {
	s.offerSpare()
	s.lead(s.b, s.d)
}

func TestOnlyAMasterChangesAnAgreedList(t *testing.T) {
	checkVoterCases(t, (*voterScene).offerSpare, (*voterScene).listAfterUpdate, []voterCase[string]{
		{"a master", "3 of abcd, 5.4", func(s *voterScene) { s.lead(s.b, s.d) }},
		{"a slave", "2 of abc, 5.3", nil},
		{"a claimer", "2 of abc, 5.3", (*voterScene).announceOwnClaim},
		{"a slave while the rule is off", "2 of abc, 5.3", func(s *voterScene) { s.cfg.Off = RuleByMaster }},
		{"a claimer while the rule is off", "2 of abd, 6.0", func(s *voterScene) {
			s.cfg.Off = RuleByMaster
			s.announceOwnClaim()
		}},
	})
}

func TestNewMasterFirstStoresThePresentListUnderItsEpoch(t *testing.T) {
	given := func(s *voterScene) {
		s.disk.Reigned++
		s.leadWithSpare()
	}

	checkVoterCases(t, given, (*voterScene).listAfterUpdate, []voterCase[string]{
		{"the rule applies", "2 of abc, 6.0", nil},
		{"it is off", "3 of abcd, 6.0", func(s *voterScene) { s.cfg.Off = RuleStamp }},
	})
}

func TestMasterThatTheListedVotersDidNotElectReplacesTheListAtOnce(t *testing.T) {
	electByReinstalled := func(s *voterScene) {
		s.disk.Mark = 2
		s.b.Mark = 2
		s.lead(s.b)
	}

	checkVoterCases(t, (*voterScene).offerSpare, (*voterScene).listAfterUpdate, []voterCase[string]{
		{"it is forced", "2 of abd, 5.4", func(s *voterScene) { s.leadByForce(s.b, s.d) }},
		{"it is forced, and has no votes", "2 of abd, 5.4", func(s *voterScene) {
			s.leadByForce()
			s.d.Seniority.Sent = false // An early release is admitted without a vote.
		}},
		{"reinstalled machines have elected it", "2 of a'b'c, 5.4", electByReinstalled},
		{"the new list would cost its lease", "2 of abc, 5.3", func(s *voterScene) {
			electByReinstalled(s)
			s.grant(s.b, voteWithLittleLeaseLeft)
		}},
	})
}

func TestMasterMakesTheFirstListOnceEnoughVotersCanStoreIt(t *testing.T) {
	given := func(s *voterScene) {
		s.dropList()
		s.lead(s.b)
	}

	checkVoterCases(t, given, (*voterScene).listAfterUpdate, []voterCase[string]{
		{"three can store it", "2 of abc, 5.0", nil},
		{"one runs a release without lists", "2 of abc, 0.0", func(s *voterScene) { s.c.Traits = 0 }},
		{"one has left", "2 of ab, 0.0", func(s *voterScene) { s.c.left = true }},
		{"one has left on whose vote the lease rests", "2 of abc, 0.0", func(s *voterScene) { s.b.left = true }},
		{"a forced master needs no such vote", "2 of ac, 0.0", func(s *voterScene) {
			s.b.left = true
			s.term.forced = true
		}},
		{"a slave only updates its own choice", "2 of abc, 0.0", func(s *voterScene) {
			s.state = heartbeat.StateSlave
			s.voters = heartbeat.Voters{}
		}},
		{"an instance without a quorum has no list", "0 of , 0.0", (*voterScene).dropQuorumSetting},
		{"the rule is off", "2 of abc, 0.0", func(s *voterScene) { s.cfg.Off = RuleAgreed }},
	})
}

func TestClaimerDoesNotMakeTheFirstList(t *testing.T) {
	s := newVoterScene(t)
	s.dropList()
	s.announceOwnClaim()

	if got, want := s.listAfterUpdate(), "2 of abc, 0.0"; got != want {
		t.Errorf("list of a claimer = %q, want %q", got, want)
	}
}

func TestStepOfTheVotersWaitsUntilItIsSafe(t *testing.T) {
	const (
		waits = "2 of abc, 5.3"
		adds  = "3 of abcd, 5.4"
	)
	haveRecords := func(s *voterScene, ids ...heartbeat.InstanceID) {
		s.cfg.Commits = true
		s.term.lastCommitReport.Complete = ids
	}

	checkVoterCases(t, (*voterScene).leadWithSpare, (*voterScene).listAfterUpdate, []voterCase[string]{
		{"no majority has stored the present list", waits, func(s *voterScene) { s.b.Voters.N-- }},
		{"the rule for that is off", adds, func(s *voterScene) {
			s.b.Voters.N--
			s.cfg.Off = RuleStep
		}},
		{"less than half a lease would remain", waits, func(s *voterScene) { s.grant(s.b, voteWithLittleLeaseLeft) }},
		{"the new voter has the records", adds, func(s *voterScene) { haveRecords(s, s.cfg.Self, s.d.Instance) }},
		{"a quorum of the wanted list lacks them", waits, func(s *voterScene) {
			haveRecords(s, s.cfg.Self, s.c.Instance)
		}},
		{"a quorum of the next step lacks them", waits, func(s *voterScene) {
			e := s.add("e")
			s.grant(e, 0)
			s.b.Wish = 0
			haveRecords(s, s.d.Instance, e.Instance)
		}},
		{"the rule to add first is off", "2 of ab, 5.4", func(s *voterScene) { s.cfg.Off = RuleAddFirst }},
	})
}

func TestFailedStepOfTheVotersIsTakenBack(t *testing.T) {
	// The master has added d, and all voters that it hears have stored that list.
	given := func(s *voterScene) {
		s.leadWithSpare()
		s.updateVoters()
		s.storeEverywhere(s.voters)
	}
	const (
		waits     = "3 of abcd, 5.4"
		goesOn    = "2 of abd, 5.5"
		takenBack = "2 of abc, 5.5"
	)
	makeOverdue := func(s *voterScene) { s.term.lastVoterChange.at -= s.timers.Down + 1 }

	checkVoterCases(t, given, (*voterScene).listAfterUpdate, []voterCase[string]{
		{"it is stored", goesOn, nil},
		{"it was stored late", goesOn, makeOverdue},
		{"it is not stored yet", waits, func(s *voterScene) { s.d.Voters.N-- }},
		{"it is not stored in time", takenBack, func(s *voterScene) {
			s.d.Voters.N--
			makeOverdue(s)
		}},
		{"it is not stored in time, but has not raised the quorum", "2 of abd, 5.3", func(s *voterScene) {
			s.voters = votersNamed(2, "abd")
			s.b.Voters.N = 0
			s.d.Voters.N = 0
			makeOverdue(s)
		}},
		{"the new voter stops renewing", takenBack, func(s *voterScene) { s.grant(s.d, voteWithLittleLeaseLeft) }},
		{"the old list would cost the lease too", goesOn, func(s *voterScene) {
			s.grant(s.b, voteWithLittleLeaseLeft)
		}},
		{"the rule is off", goesOn, func(s *voterScene) {
			s.grant(s.d, voteWithLittleLeaseLeft)
			s.cfg.Off = RuleTakeBack
		}},
	})
}

func TestCompletedChangeOfTheVotersCannotBeTakenBack(t *testing.T) {
	s := newVoterScene(t)
	s.lead(s.b, s.c)
	s.term.lastVoterChange = voterChange{previousList: votersNamed(2, "ab"), at: s.now}

	s.updateVoters()

	if got := s.term.lastVoterChange; got != (voterChange{}) {
		t.Errorf("the master may still return to the list %s", votersInWords(got.previousList))
	}
}

func TestOnlyListedVotersInContactShowThatAListIsStored(t *testing.T) {
	given := func(s *voterScene) { s.c.Voters.N-- }
	checkVoterCases(t, given, (*voterScene).majorityStoredVoters, []voterCase[bool]{
		{"a second voter has stored it", true, nil},
		{"that voter misses our packets", false, func(s *voterScene) { s.deafen(s.b) }},
		{"it was reinstalled", false, func(s *voterScene) { s.b.Mark = 2 }},
	})
}

func TestPacketThatMayAllowAStepOfTheVotersIsActedOnAtOnce(t *testing.T) {
	given := func(s *voterScene) {
		s.leadWithSpare()
		s.packet = s.b.Packet
	}
	changesList := func(s *voterScene) bool {
		before := s.voters
		s.scheduleVoterRecheck(s.b, &s.packet)
		s.tickVoterChange()
		return s.voters != before
	}

	checkVoterCases(t, given, changesList, []voterCase[bool]{
		{"an ordinary heartbeat", false, nil},
		{"the sender offers its seat", true, func(s *voterScene) { s.packet.Wish = 0 }},
		{"a newer list", true, func(s *voterScene) { s.packet.Voters.N++ }},
		{"a goodbye", true, func(s *voterScene) { s.packet.Kind = heartbeat.KindLeave }},
		{"the first list waits for the next heartbeat", false, func(s *voterScene) {
			s.packet.Kind = heartbeat.KindLeave
			s.dropList()
		}},
		{"a claimer waits too, even with RuleByMaster off", false, func(s *voterScene) {
			s.packet.Kind = heartbeat.KindLeave
			s.cfg.Off = RuleByMaster
			s.announceOwnClaim()
		}},
	})
}
