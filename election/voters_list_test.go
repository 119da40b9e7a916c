package election

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

func TestInstanceAnnouncesItsVotesOnlyIfItMayVote(t *testing.T) {
	wish := func(s *voterScene) uint8 { return s.self().Wish }
	checkVoterCases(t, nil, wish, []voterCase[uint8]{
		{"it may vote", 1, nil},
		{"it uses no quorum", 0, func(s *voterScene) { s.cfg.Quorum = 0 }},
		{"the settings name other voters", 0, func(s *voterScene) { s.cfg.Voters = []heartbeat.NodeID{s.b.Node} }},
		{"it was removed", 0, func(s *voterScene) { s.remove(s.self()) }},
	})
}

func TestInstanceAnnouncesItsSeniorityOnlyIfItUsesAList(t *testing.T) {
	isSent := func(s *voterScene) bool { return s.self().Seniority.Sent }
	checkVoterCases(t, nil, isSent, []voterCase[bool]{
		{"it uses a list", true, nil},
		{"it uses no quorum", false, func(s *voterScene) { s.cfg.Quorum = 0 }},
		{"the rule is off", false, func(s *voterScene) { s.cfg.Off = RuleAgreed }},
	})
}

func TestFirstMasterOfUnknownVotersNeedsOneMoreVote(t *testing.T) {
	given := func(s *voterScene) {
		s.makeClusterNew()
		s.cfg.AloneWait = 2 * time.Hour
	}

	checkVoterCases(t, given, (*voterScene).votesNeeded, []voterCase[int]{
		{"the cluster is new", 3, nil},
		{"it has an agreed list", 2, func(s *voterScene) { s.storeEverywhere(votersNamed(2, "abc")) }},
		{"it has had a master", 2, func(s *voterScene) { s.disk.Reigned = 1 }},
		{"the settings name the voters", 2, func(s *voterScene) { s.cfg.Voters = []heartbeat.NodeID{s.cfg.Node} }},
		{"they name a database", 2, func(s *voterScene) { s.cfg.Store = true }},
		{"the wait is over", 2, func(s *voterScene) { s.now += s.cfg.AloneWait }},
		{"the rule is off", 2, func(s *voterScene) { s.cfg.Off = RuleFirst }},
	})
}

func TestListIsReportedIfItIsTheFirstOrHasOtherVoters(t *testing.T) {
	isReported := func(s *voterScene) bool {
		s.setVoters(votersNamed(2, "abc"))
		return s.hasEmitted(EventVoters)
	}

	checkVoterCases(t, nil, isReported, []voterCase[bool]{
		{"only the version changes", false, func(s *voterScene) { s.voters.N-- }},
		{"a voter is added", true, func(s *voterScene) { s.voters = votersNamed(2, "ab") }},
		{"it is the first agreed list", true, (*voterScene).dropList},
	})
}

func TestNewerListIsTakenFromAVoterOrTheFollowedMaster(t *testing.T) {
	given := func(s *voterScene) { s.d = s.add("d") }
	isTaken := func(s *voterScene) bool {
		s.d.Voters = votersNamed(2, "abd")
		s.d.Voters.N++
		s.learnVoters(s.d)
		return s.voters == s.d.Voters
	}

	checkVoterCases(t, given, isTaken, []voterCase[bool]{
		{"from a voter", true, func(s *voterScene) { s.d = s.b }},
		{"from a spare", false, nil},
		{"from the followed master", true, func(s *voterScene) { s.follow(s.d) }},
		{"from another master", false, func(s *voterScene) { s.d.State = heartbeat.StateMaster }},
		{"from a master that has stepped down", false, func(s *voterScene) {
			s.follow(s.d)
			s.d.State = heartbeat.StateStopping
		}},
		{"the first list from anybody", true, (*voterScene).dropList},
		{"by an instance that the voters reject", false, func(s *voterScene) {
			s.dropList()
			s.strangers = []Stranger{{Name: "d", Agreed: true}}
		}},
		{"by an instance without a quorum", false, func(s *voterScene) {
			s.dropList()
			s.cfg.Quorum = 0
		}},
		{"by an elected master", false, func(s *voterScene) {
			s.d = s.b
			s.lead(s.b)
		}},
		{"by a forced master", true, func(s *voterScene) {
			s.d = s.b
			s.leadByForce()
		}},
	})
}

func TestRemovedSlavesAndUnlistedEarlyReleasesGetNoVote(t *testing.T) {
	mayGetVote := func(s *voterScene) bool { return s.mayVoteFor(s.b) }
	checkVoterCases(t, nil, mayGetVote, []voterCase[bool]{
		{"a removed slave", false, func(s *voterScene) { s.remove(s.b) }},
		{"a removed master", true, func(s *voterScene) {
			s.remove(s.b)
			s.follow(s.b)
		}},
		{"an unlisted peer", true, func(s *voterScene) { s.voters = votersNamed(2, "acd") }},
		{"a listed peer of an early release", true, func(s *voterScene) { s.b.Traits = 0 }},
		{"an unlisted peer of an early release", false, func(s *voterScene) {
			s.voters = votersNamed(2, "acd")
			s.b.Traits = 0
		}},
	})
}

// dropQuorumSetting leaves this instance without a quorum, while its peers have one.
func (s *voterScene) dropQuorumSetting() {
	s.cfg.Quorum = 0
	s.storeEverywhere(heartbeat.Voters{})
}

func TestInstanceEntersAndLeavesTheFaultUnlessItHasATerm(t *testing.T) {
	effects := func(s *voterScene) string {
		s.checkFault()

		var facts voterFacts
		facts.add("at fault", s.state == heartbeat.StateFault)
		facts.add("reported", s.hasEmitted(EventFault))
		facts.add("withdrawn", s.lastKindSent() == heartbeat.KindWithdraw)
		return facts.String()
	}
	beAtFault := func(s *voterScene) {
		s.checkFault()
		s.out = Output{}
	}

	checkVoterCases(t, (*voterScene).dropQuorumSetting, effects, []voterCase[string]{
		{"a slave", "at fault, reported", nil},
		{"a claimer", "at fault, reported, withdrawn", (*voterScene).announceOwnClaim},
		{"a forced claimer", "", (*voterScene).claimByForce},
		{"a master", "", func(s *voterScene) { s.lead() }},
		{"a former master whose work is stopping", "", func(s *voterScene) { s.state = heartbeat.StateStopping }},
		{"the fault lasts", "at fault", beAtFault},
		{"its reason is gone", "", func(s *voterScene) {
			beAtFault(s)
			s.c.left = true
		}},
	})
}

func TestMissingQuorumSettingIsAFaultIfThePeersCanElectAMaster(t *testing.T) {
	const fault = "the others elect by votes: give failover.quorum=2 to this instance too"

	checkVoterCases(t, (*voterScene).dropQuorumSetting, (*voterScene).quorumMismatch, []voterCase[string]{
		{"two voters are in contact", fault, nil},
		{"one has fallen silent", fault, func(s *voterScene) { s.silence(s.c) }},
		{"one is in contact only by its own longer lease", fault, func(s *voterScene) {
			s.c.Retries = 10
			s.deafen(s.c)
			s.c.hadTwoWayContact = false
		}},
		{"one has left", "", func(s *voterScene) { s.c.left = true }},
		{"one is at fault", "", func(s *voterScene) { s.c.State = heartbeat.StateFault }},
		{"both are processes of one machine", "", func(s *voterScene) { s.c.Node = s.b.Node }},
		{"a peer without votes has a greater quorum", fault, func(s *voterScene) {
			s.d = s.add("d")
			s.d.Votes = 0
			s.d.Quorum = 3
		}},
	})
}

func TestLastHeardProcessOfAMachineIsItsNewest(t *testing.T) {
	// The process d has a greater instance id than b.
	given := func(s *voterScene) { s.d = s.add("b") }
	isNewest := func(s *voterScene) bool { return s.isNewestProcessOfPeer(s.b) }

	checkVoterCases(t, given, isNewest, []voterCase[bool]{
		{"the other was heard earlier", true, func(s *voterScene) { s.d.heardAt-- }},
		{"it was heard later", false, func(s *voterScene) { s.b.heardAt-- }},
		{"it was heard at the same time, so the ids decide", false, nil},
		{"it was heard later, but is at fault", true, func(s *voterScene) {
			s.b.heardAt--
			s.d.State = heartbeat.StateFault
		}},
	})
}

func TestVotersAreStartingIfTooFewAreReadyButEnoughAreExpected(t *testing.T) {
	given := func(s *voterScene) {
		s.lead(s.b)
		s.silence(s.c)
	}

	checkVoterCases(t, given, (*voterScene).votersAreStarting, []voterCase[bool]{
		{"the second voter is ready", false, nil},
		{"it is in its embargo", true, func(s *voterScene) { s.b.Flags |= heartbeat.FlagEmbargo }},
		{"it was reinstalled", true, func(s *voterScene) { s.b.Mark = 2 }},
		{"it misses our packets", true, func(s *voterScene) { s.deafen(s.b) }},
		{"it is silent", false, func(s *voterScene) { s.silence(s.b) }},
		{"it is silent, and there is a spare", true, func(s *voterScene) {
			s.silence(s.b)
			s.add("d")
		}},
		{"it has just left, and may be restarting", true, func(s *voterScene) {
			s.b.Wish = 0
			s.b.left = true
		}},
		{"it is stopping, and the third has just returned", true, func(s *voterScene) {
			s.b.Wish = 0
			s.c.heardAt = s.now
		}},
		{"this instance is in its embargo", true, (*voterScene).beginEmbargo},
		{"this instance is leaving, so the votes will not suffice", false, func(s *voterScene) {
			s.leaving = true
			s.b.Flags |= heartbeat.FlagEmbargo
		}},
		{"this instance is testing its disk", true, func(s *voterScene) {
			s.handover.testWriteSaveSeq = s.requestSave()
		}},
		{"it is testing its disk, and two others are ready", false, func(s *voterScene) {
			s.handover.testWriteSaveSeq = s.requestSave()
			s.add("c")
		}},
	})
}
