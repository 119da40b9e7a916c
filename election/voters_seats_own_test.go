package election

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

func TestOwnSeniorityLastsUntilTheInstanceHasNoVotesOrIsDeclaredGone(t *testing.T) {
	loseSeat := func(s *voterScene) { s.storeEverywhere(votersNamed(2, "bcd")) }
	sinceEpoch := func(s *voterScene) uint64 {
		s.updateSeniority()
		return s.disk.Since.Epoch
	}

	checkVoterCases(t, nil, sinceEpoch, []voterCase[uint64]{
		{"it has just become a voter", voterSceneEpoch, func(s *voterScene) { s.disk.Since = heartbeat.Version{} }},
		{"it has been one for long", 1, nil},
		{"it has lost its seat", 1, loseSeat},
		{"it is configured without votes", 0, func(s *voterScene) { s.cfg.Votes = 0 }},
		{"it was declared gone, but is still listed", 1, func(s *voterScene) { s.declareGone(s.self()) }},
		{"it was declared gone, and has lost its seat", 0, func(s *voterScene) {
			s.declareGone(s.self())
			loseSeat(s)
		}},
	})
}

func TestSubstituteThatLosesItsSeatWhileItRunsLosesItsSeniority(t *testing.T) {
	// The master's next list lacks this instance.
	given := func(s *voterScene) {
		s.follow(s.b)
		s.b.Voters = votersNamed(2, "bcd")
		s.b.Voters.N++
	}
	keepsSeniority := func(s *voterScene) bool {
		before := s.disk.Since
		s.learnVoters(s.b)
		return s.disk.Since == before
	}

	checkVoterCases(t, given, keepsSeniority, []voterCase[bool]{
		{"it was running and in contact", false, nil},
		{"it stays on the list", true, func(s *voterScene) { s.b.Voters.Seats[2] = s.self().seat() }},
		{"it had no seat before", true, func(s *voterScene) { s.voters = votersNamed(2, "bc") }},
		{"it has missed a step", true, func(s *voterScene) { s.b.Voters.N++ }},
		{"it has missed a term", true, func(s *voterScene) { s.b.Voters.Epoch++ }},
		{"the master misses its packets", true, func(s *voterScene) { s.deafen(s.b) }},
		{"it has just started", true, (*voterScene).beginEmbargo},
		{"it was frozen", true, func(s *voterScene) { s.reportStallUntil = s.now + time.Second }},
		{"it has offered its seat", true, (*voterScene).offerSeat},
	})
}

func TestSlaveIsJoiningUntilItsVoteCounts(t *testing.T) {
	isJoining := func(s *voterScene) bool { return s.View(s.now).Joining }
	beAdmitted := func(s *voterScene) {
		s.follow(s.b)
		s.disk.Since = s.voters.Version()
		s.votersSaveSeq = s.requestSave()
	}

	checkVoterCases(t, nil, isJoining, []voterCase[bool]{
		{"it has just started", true, (*voterScene).beginEmbargo},
		{"it has just started without votes", false, func(s *voterScene) {
			s.beginEmbargo()
			s.cfg.Votes = 0
		}},
		{"it has just started, and is master", false, func(s *voterScene) {
			s.beginEmbargo()
			s.leadByForce()
		}},
		{"a free seat awaits it", true, func(s *voterScene) { s.storeEverywhere(votersNamed(2, "bc")) }},
		{"no list is agreed", false, func(s *voterScene) {
			s.storeEverywhere(votersNamed(2, "bc"))
			s.dropList()
		}},
		{"it is storing the list that admits it", true, beAdmitted},
		{"it has stored that list", false, func(s *voterScene) {
			beAdmitted(s)
			s.disk.storedSeq = s.votersSaveSeq
		}},
		{"it is storing a later list", false, func(s *voterScene) {
			beAdmitted(s)
			s.voters.N++
		}},
		{"the master that admitted it is gone", false, func(s *voterScene) {
			beAdmitted(s)
			s.followed.termEnded = true
		}},
	})
}

func TestOnlyAnAgreedVoterOffersItsSeatAndOnlyOnce(t *testing.T) {
	offerLeft := func(s *voterScene) time.Duration {
		s.offerSeat()
		return max(0, s.seatOfferUntil-s.now)
	}

	checkVoterCases(t, nil, offerLeft, []voterCase[time.Duration]{
		{"a voter", maxStopWait, nil},
		{"a second stop does not prolong the offer", maxStopWait - time.Second, func(s *voterScene) {
			s.offerSeat()
			s.now += time.Second
		}},
		{"a spare", 0, func(s *voterScene) { s.storeEverywhere(votersNamed(2, "bcd")) }},
		{"no list is agreed", 0, (*voterScene).dropList},
		{"the rule to agree is off", 0, func(s *voterScene) { s.cfg.Off = RuleAgreed }},
		{"the rule to pass the seat on is off", 0, func(s *voterScene) { s.cfg.Off = RulePassOn }},
	})
}

// beginMaintenance keeps the slaves from taking over for a minute.
func (s *voterScene) beginMaintenance() { s.maintenance.until = s.now + time.Minute }

func TestStoppingVoterStaysWhileASpareCanReplaceIt(t *testing.T) {
	given := func(s *voterScene) {
		s.d = s.add("d")
		s.offerSeat()
	}
	beReplaced := func(s *voterScene) { s.storeEverywhere(votersNamed(2, "bcd")) }

	checkVoterCases(t, given, (*voterScene).mustStayForVoterChange, []voterCase[bool]{
		{"a master can be elected", true, nil},
		{"none can be elected", false, (*voterScene).beginMaintenance},
		{"none can be elected, but there is one", true, func(s *voterScene) {
			s.beginMaintenance()
			s.follow(s.b)
		}},
		{"the spare has left", false, func(s *voterScene) { s.d.left = true }},
		{"the offer has expired", false, func(s *voterScene) { s.seatOfferUntil = s.now }},
		{"all have stored a list without it", false, beReplaced},
		{"too few have stored that list", true, func(s *voterScene) {
			beReplaced(s)
			s.c.Voters.N--
			s.d.Voters.N--
		}},
		{"it has not stored that list itself", true, func(s *voterScene) {
			beReplaced(s)
			s.votersSaveSeq = s.requestSave()
		}},
	})
}

func TestMasterCanBeElectedIfAHeardPeerMayClaimAndGetTheVotes(t *testing.T) {
	// Only b may become master.
	given := func(s *voterScene) { s.c.Flags |= heartbeat.FlagDrained }

	checkVoterCases(t, given, (*voterScene).masterCanBeElected, []voterCase[bool]{
		{"the candidate is heard", true, nil},
		{"it is silent", false, func(s *voterScene) { s.silence(s.b) }},
		{"too few votes are reachable", false, func(s *voterScene) { s.deafen(s.b, s.c) }},
		{"a maintenance is under way", false, (*voterScene).beginMaintenance},
		{"the master has named a successor in it", true, func(s *voterScene) {
			s.beginMaintenance()
			s.resignFor(s.b.Instance)
		}},
		{"it has named none", false, func(s *voterScene) {
			s.beginMaintenance()
			s.resignFor(heartbeat.InstanceID{})
		}},
		{"only an earlier master has named one", false, func(s *voterScene) {
			s.beginMaintenance()
			s.resignFor(s.b.Instance)
			s.resignation.Epoch--
		}},
	})
}
