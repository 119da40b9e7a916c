package election

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// meetStranger prepares a packet of the slave x, whose cluster was founded separately and has agreed on its voters.
func (s *voterScene) meetStranger() {
	s.packet, s.from = s.firstPacketOf("x")
	s.packet.Voters = votersNamed(2, "xyz")
	s.packet.Voters.Epoch = 9
	s.packet.Voters.N = 8 << 16
}

// effectsOfClusterCheck describes how this instance treats the packet when it checks the sender's cluster.
func (s *voterScene) effectsOfClusterCheck() string {
	voters := s.voters
	maxEpoch := s.disk.MaxEpoch

	var facts voterFacts
	facts.add("dropped", s.dropIfFromOtherCluster(&s.packet, s.from))
	facts.add("recorded", slices.ContainsFunc(s.strangers, func(x Stranger) bool { return x.Addr == s.from }))
	facts.add("epochs learned", s.disk.MaxEpoch > maxEpoch)
	facts.add("list taken", s.voters != voters)
	facts.add("gives way", s.isRejectedByVoters())
	return facts.String()
}

func TestPacketsOfAClusterWithUnrelatedVotersAreDropped(t *testing.T) {
	checkVoterCases(t, (*voterScene).meetStranger, (*voterScene).effectsOfClusterCheck, []voterCase[string]{
		{"the lists are unrelated", "dropped, recorded", nil},
		{"they have one cluster number", "", func(s *voterScene) { s.packet.Voters.N = s.voters.N + 1 }},
		{"they have a voter in common", "", func(s *voterScene) { s.packet.Voters.Seats[2] = s.c.seat() }},
		{"the sender is one of our voters", "", func(s *voterScene) { s.packet.Node = s.b.Node }},
		{"it is the database", "", func(s *voterScene) { s.from = netip.AddrPort{} }},
		{"it is master", "dropped, recorded", func(s *voterScene) { s.packet.State = heartbeat.StateMaster }},
		{"it is a forced master", "", func(s *voterScene) {
			s.packet.State = heartbeat.StateMaster
			s.packet.Flags |= heartbeat.FlagForced
		}},
		{"it only claims by force", "dropped, recorded", func(s *voterScene) {
			s.packet.State = heartbeat.StateClaiming
			s.packet.Flags |= heartbeat.FlagForced
		}},
		{"it is leaving", "dropped", func(s *voterScene) { s.packet.Kind = heartbeat.KindLeave }},
		{"the list of strangers is full", "dropped", func(s *voterScene) {
			s.strangers = make([]Stranger, maxInactivePeers)
		}},
		{"the rule is off", "", func(s *voterScene) { s.cfg.Off = RuleStranger }},
	})
}

func TestSenderWithoutAListIsAStrangerOnlyIfItHasAPast(t *testing.T) {
	given := func(s *voterScene) {
		s.meetStranger()
		s.packet.Voters = heartbeat.Voters{}
		s.packet.MaxEpoch = 9
		s.packet.Log = heartbeat.LogPos{Epoch: 9, N: 1}
	}
	const stranger = "dropped, recorded, epochs learned"

	checkVoterCases(t, given, (*voterScene).effectsOfClusterCheck, []voterCase[string]{
		{"it knows of a term and has records", stranger, nil},
		{"it knows of no term", "", func(s *voterScene) { s.packet.MaxEpoch = 0 }},
		{"it has no records", "", func(s *voterScene) { s.packet.Log = heartbeat.LogPos{} }},
		{"it is a master without records", stranger, func(s *voterScene) {
			s.packet.State = heartbeat.StateMaster
			s.packet.Log = heartbeat.LogPos{}
		}},
		{"its release has no lists", "", func(s *voterScene) { s.packet.Traits = heartbeat.TraitTold }},
	})
}

func TestInstanceWithoutAPastTakesTheListOfAnyMaster(t *testing.T) {
	given := func(s *voterScene) {
		s.storeEverywhere(votersNamed(2, "bcd"))
		s.disk.Served = false
		s.meetStranger()
		s.packet.State = heartbeat.StateMaster
	}
	const stays = "dropped, recorded"

	checkVoterCases(t, given, (*voterScene).effectsOfClusterCheck, []voterCase[string]{
		{"it has no past", "list taken", nil},
		{"it has been a voter", stays, func(s *voterScene) { s.disk.Served = true }},
		{"it has followed a master", stays, func(s *voterScene) { s.follow(s.b) }},
		{"it has records", stays, func(s *voterScene) { s.log = heartbeat.LogPos{Epoch: 5, N: 1} }},
		{"the sender is a slave", stays, func(s *voterScene) { s.packet.State = heartbeat.StateSlave }},
		{"the sender has no list", stays, func(s *voterScene) { s.packet.Voters = heartbeat.Voters{} }},
	})
}

func TestInstanceWithoutAListGivesWayUnlessItHasTheLogOfTheVotersMaster(t *testing.T) {
	// This instance has copied the log of the master b, which the sender follows too.
	given := func(s *voterScene) {
		s.dropList()
		s.follow(s.b)
		s.log = heartbeat.LogPos{Epoch: voterSceneEpoch, N: 1}
		s.meetStranger()
		s.packet.Master = s.followed.Sighting
	}
	const givesWay = "recorded, gives way"

	checkVoterCases(t, given, (*voterScene).effectsOfClusterCheck, []voterCase[string]{
		{"it has that log", "", nil},
		{"the sender follows another master", givesWay, func(s *voterScene) { s.packet.Master.Instance[0]++ }},
		{"the log is of another term", givesWay, func(s *voterScene) { s.packet.Master.Epoch++ }},
		{"a later term is known", givesWay, func(s *voterScene) { s.disk.Reigned++ }},
		{"it lacks that log, but is on the sender's list", "", func(s *voterScene) {
			s.packet.Master.Epoch++
			s.packet.Voters.Seats[2] = s.self().seat()
		}},
		{"it lacks that log, but uses no quorum", "", func(s *voterScene) {
			s.packet.Master.Epoch++
			s.cfg.Quorum = 0
		}},
	})
}

func TestAgreedVotersEndATermOrClaimThatTheyDidNotElect(t *testing.T) {
	given := func(s *voterScene) {
		s.dropList()
		s.log = heartbeat.LogPos{Epoch: voterSceneEpoch, N: 1}
		s.meetStranger()
	}
	state := func(s *voterScene) heartbeat.State {
		s.receive(&s.packet, s.from)
		return s.state
	}

	checkVoterCases(t, given, state, []voterCase[heartbeat.State]{
		{"a term", heartbeat.StateStopping, func(s *voterScene) { s.lead(s.b) }},
		{"a claim", heartbeat.StateSlave, (*voterScene).announceOwnClaim},
		{"a forced term", heartbeat.StateMaster, func(s *voterScene) { s.leadByForce() }},
		{"a forced claim", heartbeat.StateClaiming, (*voterScene).claimByForce},
	})
}

func TestStrangerCountsAsRestoredIfItsLogIsFarAheadOfOurAgreedList(t *testing.T) {
	given := func(s *voterScene) {
		s.meetStranger()
		s.packet.Log.Epoch = voterSceneEpoch + restoredEpochGap
	}
	isRestored := func(s *voterScene) bool {
		s.recordStranger(&s.packet, s.from, false)
		return s.View(s.now).Strangers[0].Restored
	}

	checkVoterCases(t, given, isRestored, []voterCase[bool]{
		{"it is far enough ahead", true, nil},
		{"it is one epoch short of that", false, func(s *voterScene) { s.packet.Log.Epoch-- }},
		{"this instance has no agreed list", false, (*voterScene).dropList},
	})
}

func TestListOfANewMasterInheritsTheClusterNumber(t *testing.T) {
	s := newVoterScene(t)
	want := heartbeat.Version{Epoch: voterSceneEpoch + 1, N: clusterNumberOf(&s.voters)}

	s.disk.Reigned++
	s.lead(s.b)
	s.updateVoters()

	if got := s.voters.Version(); got != want {
		t.Errorf("version of the list = %+v, want %+v", got, want)
	}
}
