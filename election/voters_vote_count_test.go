package election

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// reinstallWithPeer gives this instance and b new state directories, which are not on the list of voters.
func (s *voterScene) reinstallWithPeer() {
	s.disk.Mark = 2
	s.b.Mark = 2
}

func (s *voterScene) hasLease() bool { return s.now < s.leaseUntil() }

func TestLeaseRestsOnVotesThatAnswerPacketsOfTheTerm(t *testing.T) {
	given := func(s *voterScene) { s.lead(s.b) }
	checkVoterCases(t, given, (*voterScene).hasLease, []voterCase[bool]{
		{"a second voter renews", true, nil},
		{"its vote is for a greater epoch", true, func(s *voterScene) { s.b.voteEpoch++ }},
		{"it answers a packet from before the term", false, func(s *voterScene) { s.b.votedOnSeq = 1 }},
		{"it answers a packet that failed", false, func(s *voterScene) { s.handleSendFailed(s.b.votedOnSeq) }},
		{"the voter is at fault", false, func(s *voterScene) { s.b.State = heartbeat.StateFault }},
		{"it is a clone that still has the listed mark", true, func(s *voterScene) { s.b.staleClone = true }},
		{"the master's own vote went to another", false, func(s *voterScene) { s.promise.to = s.c.Instance }},
	})
}

func TestReinstalledVotersCountOnlyAmongThemselves(t *testing.T) {
	given := func(s *voterScene) {
		s.reinstallWithPeer()
		s.lead(s.b)
	}

	checkVoterCases(t, given, (*voterScene).hasLease, []voterCase[bool]{
		{"two reinstalled voters", true, nil},
		{"a reinstalled voter and an original one", false, func(s *voterScene) { s.b.Mark = 1 }},
		{"one is a stale clone", false, func(s *voterScene) { s.b.staleClone = true }},
		{"a peer reports one as stale", false, func(s *voterScene) { s.c.Progress.Stale[0] = shortID(s.b.Instance) }},
		{"one alone has a quorum of votes", false, func(s *voterScene) {
			s.voters = votersNamed(2, "ac")
			s.voters.Seats[0].Votes = 2
		}},
	})
}

func TestClaimCountsOnlyVotesForItsEpochFromPeersWithoutANewerList(t *testing.T) {
	given := func(s *voterScene) {
		s.announceOwnClaim()
		s.grant(s.b, 0)
	}

	checkVoterCases(t, given, (*voterScene).claimWon, []voterCase[bool]{
		{"the vote is for its epoch", true, nil},
		{"it is for a greater one", false, func(s *voterScene) { s.b.voteEpoch++ }},
		{"the voter has a newer list", false, func(s *voterScene) { s.b.Voters.N++ }},
		{"the rule to agree on a list is off", true, func(s *voterScene) {
			s.b.Voters.N++
			s.cfg.Off = RuleAgreed
		}},
	})
}

func TestRestartedVoterIsBoundOnlyByItsUnexpiredVoteInThisTerm(t *testing.T) {
	// The process d has replaced b.
	given := func(s *voterScene) {
		s.lead(s.b)
		s.d = s.add("b")
	}
	isBound := func(s *voterScene) bool { return s.promisedBeforeRestart(s.d) }

	checkVoterCases(t, given, isBound, []voterCase[bool]{
		{"its earlier process has voted", true, nil},
		{"that vote is a lease old", false, func(s *voterScene) { s.grant(s.b, s.timers.Lease) }},
		{"it answers a packet from before the term", false, func(s *voterScene) { s.b.votedOnSeq = 1 }},
		{"it answers a packet that failed", false, func(s *voterScene) { s.handleSendFailed(s.b.votedOnSeq) }},
		{"only another machine has voted", false, func(s *voterScene) { s.d = s.add("c") }},
		{"the term has ended, and this instance claims again", false, (*voterScene).announceOwnClaim},
	})
}

func TestReachableVotesAreThoseOfTheLargerGroupInContact(t *testing.T) {
	reinstallBoth := func(s *voterScene) {
		s.reinstallWithPeer()
		s.silence(s.c)
	}

	checkVoterCases(t, nil, (*voterScene).reachableVotes, []voterCase[int]{
		{"all are in contact", 3, nil},
		{"one has restarted", 3, func(s *voterScene) { s.add("b") }},
		{"one misses our packets", 2, func(s *voterScene) { s.deafen(s.c) }},
		{"one is at fault", 2, func(s *voterScene) { s.c.State = heartbeat.StateFault }},
		{"one was reinstalled", 2, func(s *voterScene) { s.c.Mark = 2 }},
		{"two were reinstalled", 2, reinstallBoth},
		{"one of those misses our packets", 0, func(s *voterScene) {
			reinstallBoth(s)
			s.deafen(s.b)
		}},
		{"one of those is a stale clone", 0, func(s *voterScene) {
			reinstallBoth(s)
			s.b.staleClone = true
		}},
		{"a spare does not help a single reinstalled voter", 0, func(s *voterScene) {
			reinstallBoth(s)
			s.silence(s.b)
			s.add("d")
		}},
	})
}

func TestTextAboutMissingVotesNamesTheInstancesThatAwaitASeat(t *testing.T) {
	given := func(s *voterScene) {
		s.silence(s.b, s.c)
		s.d = s.add("d")
	}
	const (
		tooFew = "1 vote is heard, 2 votes are needed"
		awaits = "; only a master can give a vote to an instance that is new, renamed or restored, " +
			"or whose seat went to a spare (d)"
		enough = "2 votes are heard, 2 votes are needed, but this claim did not get them: " +
			"another was first, or a voter waits after its start"
	)

	checkVoterCases(t, given, (*voterScene).missingVotesText, []voterCase[string]{
		{"a newcomer is in contact", tooFew + awaits + ByForce, nil},
		{"it is silent", tooFew + ByForce, func(s *voterScene) { s.silence(s.d) }},
		{"it wants no vote", tooFew + ByForce, func(s *voterScene) { s.d.Wish = 0 }},
		{"no list is agreed", tooFew + ByForce, (*voterScene).dropList},
		{"enough voters are heard", enough, func(s *voterScene) { s.add("b") }},
	})
}

func TestClaimWaitsForVotersWhoseStoredVotesWillCompleteItsMajority(t *testing.T) {
	given := func(s *voterScene) {
		s.announceOwnClaim()
		s.b.Promise = heartbeat.Sighting{Instance: s.cfg.Self}
	}

	checkVoterCases(t, given, (*voterScene).awaitsStoredVotes, []voterCase[bool]{
		{"a voter is storing its vote", true, nil},
		{"it has stored it", false, func(s *voterScene) { s.grant(s.b, 0) }},
		{"it is storing a vote for another", false, func(s *voterScene) { s.b.Promise.Instance = s.c.Instance }},
		{"it misses our packets", false, func(s *voterScene) { s.deafen(s.b) }},
		{"it has taken too long", false, func(s *voterScene) { s.claim.announcedAt -= maxDiskWait }},
		{"its vote will not suffice", false, func(s *voterScene) { s.voters = votersNamed(3, "abcde") }},
		{"it is the database", false, func(s *voterScene) {
			database := s.addDatabase()
			database.Promise = s.b.Promise
			s.voters.Seats[1] = database.seat()
		}},
		{"the claim is forced", false, func(s *voterScene) { s.claim.kind = claimForced }},
	})
}
