package election

import (
	"math"
	"testing"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

func TestSeatsThatNobodyWantsStayWithTheirVoters(t *testing.T) {
	wanted := func(s *voterScene) string { return votersInWords(s.wantedVoters()) }
	checkVoterCases(t, nil, wanted, []voterCase[string]{
		{"a voter is silent", "2 of abc", func(s *voterScene) { s.silence(s.c) }},
		{"a spare replaces the silent voter, and not the stopping one", "2 of acd", func(s *voterScene) {
			s.silence(s.b)
			s.c.Wish = 0
			s.add("d")
		}},
		{"a peer was removed", "2 of ab", func(s *voterScene) { s.remove(s.c) }},
		{"this instance was removed", "2 of bc", func(s *voterScene) { s.remove(s.self()) }},
		{"the quorum needs one of two removed voters", "2 of ab", func(s *voterScene) {
			s.remove(s.b)
			s.remove(s.c)
		}},
	})
}

func TestQuorumIsLoweredOnlyIfAFullListCannotReachIt(t *testing.T) {
	crowd := func(instances int, quorum uint8) func(*voterScene) {
		return func(s *voterScene) {
			for name := 'd'; 1+len(s.peers) < instances; name++ {
				s.add(string(name))
			}

			s.cfg.Quorum = quorum
			for _, p := range s.peers {
				p.Quorum = quorum
			}
		}
	}
	quorum := func(s *voterScene) uint8 { return s.wantedVoters().Quorum }

	checkVoterCases(t, (*voterScene).dropList, quorum, []voterCase[uint8]{
		{"only the size of the list is in the way", 8, crowd(heartbeat.MaxSeats+1, 16)},
		{"all instances together cannot reach it", 16, crowd(heartbeat.MaxSeats, 16)},
		{"the full list reaches it", 9, crowd(heartbeat.MaxSeats+1, 9)},
		{"the list has room, but a peer has too many votes", 2, func(s *voterScene) {
			s.b.Wish = 3
			s.c.left = true
		}},
	})
}

func (s *voterScene) considersSpare() bool { return s.isVoterCandidate(s.d) }

func TestSlaveExpectsAnyHeardPeerThatMayVoteToGetASeat(t *testing.T) {
	checkVoterCases(t, (*voterScene).offerSpare, (*voterScene).considersSpare, []voterCase[bool]{
		{"the peer is in contact", true, nil},
		{"it misses our packets", true, func(s *voterScene) { s.deafen(s.d) }},
		{"it is silent", false, func(s *voterScene) { s.silence(s.d) }},
		{"it has this instance's id", false, func(s *voterScene) { s.d.Node = s.cfg.Node }},
		{"it is at fault", false, func(s *voterScene) { s.d.State = heartbeat.StateFault }},
		{"it was removed", false, func(s *voterScene) { s.remove(s.d) }},
	})
}

func TestWithoutAnAgreedListOnlyAMasterDropsASilentPeer(t *testing.T) {
	given := func(s *voterScene) {
		s.dropList()
		s.d = s.add("d")
	}

	checkVoterCases(t, given, (*voterScene).considersSpare, []voterCase[bool]{
		{"a slave with a silent peer", true, func(s *voterScene) { s.silence(s.d) }},
		{"a slave with a peer that has left", false, func(s *voterScene) { s.d.left = true }},
		{"a master with a peer in contact", true, func(s *voterScene) { s.lead(s.b) }},
		{"a master with a silent peer", false, func(s *voterScene) {
			s.lead(s.b)
			s.silence(s.d)
		}},
	})
}

func TestMasterAdmitsASpareThatRenewsItsLeaseAndHasStoredTheList(t *testing.T) {
	checkVoterCases(t, (*voterScene).leadWithSpare, (*voterScene).considersSpare, []voterCase[bool]{
		{"it renews the lease, and has stored the list", true, nil},
		{"it misses our packets", false, func(s *voterScene) { s.deafen(s.d) }},
		{"it has an older list", false, func(s *voterScene) { s.d.Voters.N-- }},
		{"its vote is old", false, func(s *voterScene) { s.grant(s.d, voteWithLittleLeaseLeft) }},
		{"its vote is from before this term", false, func(s *voterScene) { s.d.votedOnSeq = s.term.firstSeq - 1 }},
		{"its vote answers a packet that failed", false, func(s *voterScene) { s.handleSendFailed(s.d.votedOnSeq) }},
		{"a listed voter keeps its seat without a vote", true, func(s *voterScene) {
			s.d = s.b
			s.b.votedOnSeq = 0
		}},
	})
}

func TestSpareOfAnAgreedListVotesOnlyForAMaster(t *testing.T) {
	given := func(s *voterScene) {
		s.storeEverywhere(votersNamed(2, "bcd"))
		s.follow(s.b)
	}
	votes := func(s *voterScene) bool { return s.votesAsSpare(&s.b.Packet) }

	checkVoterCases(t, given, votes, []voterCase[bool]{
		{"a master asks", true, nil},
		{"a claimer asks", false, func(s *voterScene) { s.b.State = heartbeat.StateClaiming }},
		{"no list is agreed", false, (*voterScene).dropList},
		{"this instance is configured without votes", false, func(s *voterScene) { s.cfg.Votes = 0 }},
		{"the rule is off", false, func(s *voterScene) { s.cfg.Off = RuleAgreed }},
	})
}

func TestQuorumFollowsTheSettingOfMostPresentAndFormerVoters(t *testing.T) {
	// The voters a and b have the setting 2, and c has 3.
	given := func(s *voterScene) { s.c.Quorum = 3 }
	join := func(s *voterScene, names string, quorum uint8, seniority heartbeat.Seniority) {
		for _, name := range names {
			p := s.add(string(name))
			p.Quorum = quorum
			p.Seniority = seniority
		}
	}
	newcomer := heartbeat.Seniority{Sent: true}
	formerVoter := heartbeat.Seniority{Sent: true, Served: true}
	haveNoMajority := func(s *voterScene) {
		s.cfg.Quorum = 4
		join(s, "d", 3, formerVoter)
	}
	quorum := func(s *voterScene) uint8 { return s.wantedQuorum(s.allInstances()) }

	checkVoterCases(t, given, quorum, []voterCase[uint8]{
		{"a minority has another setting", 2, nil},
		{"a majority has it, with a voter that was just admitted", 3, func(s *voterScene) {
			s.b.Quorum = 3
			s.b.Seniority = newcomer
		}},
		{"former voters count", 3, func(s *voterScene) { join(s, "de", 3, formerVoter) }},
		{"early releases count", 3, func(s *voterScene) { join(s, "de", 3, heartbeat.Seniority{}) }},
		{"newcomers do not", 2, func(s *voterScene) { join(s, "de", 3, newcomer) }},
		{"no setting has a majority", 2, haveNoMajority},
		{"under a forced master the most votes win", 3, func(s *voterScene) {
			haveNoMajority(s)
			s.leadByForce()
		}},
		{"without an agreed list a minority loses too", 2, (*voterScene).dropList},
		{"without one the most votes win, and newcomers count", 3, func(s *voterScene) {
			s.dropList()
			join(s, "de", 3, newcomer)
			join(s, "f", 4, newcomer)
		}},
		{"without any votes the own setting stays", 2, func(s *voterScene) {
			s.dropList()
			s.cfg.Votes = 0
			s.peers = nil
		}},
	})
}

func TestSeniorityIsTheListThatFirstIncludedAVoter(t *testing.T) {
	const (
		first = 0
		since = 1
		last  = math.MaxUint64
	)
	given := func(s *voterScene) { s.d = s.b }
	epoch := func(s *voterScene) uint64 { return s.seniority(s.d).Epoch }

	checkVoterCases(t, given, epoch, []voterCase[uint64]{
		{"a voter", since, nil},
		{"a voter that votes for this master", since, func(s *voterScene) { s.lead(s.b) }},
		{"a newcomer", last, func(s *voterScene) { s.d = s.add("d") }},
		{"a voter that was declared gone", last, func(s *voterScene) { s.declareGone(s.b) }},
		{"a voter that was admitted again after that", voterSceneEpoch + 1, func(s *voterScene) {
			s.declareGone(s.b)
			s.b.Seniority.Since.Epoch = voterSceneEpoch + 1
		}},
		{"another voter was declared gone", since, func(s *voterScene) { s.declareGone(s.c) }},
		{"a listed early release", first, func(s *voterScene) { s.b.Seniority = heartbeat.Seniority{} }},
		{"an unlisted database", last, func(s *voterScene) { s.d = s.addDatabase() }},
		{"one that votes for this master", first, func(s *voterScene) {
			s.d = s.addDatabase()
			s.lead(s.d)
		}},
		{"no list is agreed", first, (*voterScene).dropList},
		{"the rule is off", first, func(s *voterScene) { s.cfg.Off = RuleSenior }},
	})
}

func TestLastSeatGoesToANewMachineThatIsReady(t *testing.T) {
	// The spares d and e compete for the seat of c. By name, d goes first.
	given := func(s *voterScene) {
		s.offerSpare()
		s.c.left = true
		s.add("e")
	}
	wanted := func(s *voterScene) string { return votersInWords(s.wantedVoters()) }

	checkVoterCases(t, given, wanted, []voterCase[string]{
		{"both are alike", "2 of abd", nil},
		{"the first is in its embargo", "2 of abe", func(s *voterScene) { s.d.Flags |= heartbeat.FlagEmbargo }},
		{"it has been a voter", "2 of abe", func(s *voterScene) { s.d.Seniority.Served = true }},
		{"that does not count without an agreed list", "2 of abd", func(s *voterScene) {
			s.dropList()
			s.b.Seniority.Served = false
			s.d.Seniority.Served = true
		}},
	})
}

func TestInstanceAtFaultHasNoPriorityForASeat(t *testing.T) {
	goesFirst := func(s *voterScene) bool { return compareVoterPriority(s.b, s.c) < 0 }
	checkVoterCases(t, nil, goesFirst, []voterCase[bool]{
		{"it has the first name", true, nil},
		{"it is at fault", false, func(s *voterScene) { s.b.State = heartbeat.StateFault }},
	})
}
