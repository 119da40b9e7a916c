package election

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// restoreBackup puts this instance into a cluster that was just restored from a backup. It prepares a packet of the
// old machine x, which still has the list of the voters x, y and z.
func (s *voterScene) restoreBackup() {
	s.dropList()
	s.log = heartbeat.LogPos{Epoch: 10_000_000, N: 1}
	s.disk.Reigned = s.log.Epoch
	s.disk.MaxEpoch = s.log.Epoch
	s.meetOldMachine("x")
}

// meetOldMachine prepares the first packet of a machine from before the restore.
func (s *voterScene) meetOldMachine(name string) {
	s.packet, s.from = s.firstPacketOf(name)
	s.packet.Voters = votersNamed(2, "xyz")
}

// trackSender records the sender of the packet as an old machine.
func (s *voterScene) trackSender() { s.trackOldMachine(&s.packet, true) }

func TestEmptyInstanceSuspectsARestoreOnlyIfThePeerWithTheLogHasNoList(t *testing.T) {
	// This instance has copied the old machine's list, and b has the restored log.
	given := func(s *voterScene) {
		s.restoreBackup()
		s.b.Log = s.log
		s.log = heartbeat.LogPos{}
		s.voters = s.packet.Voters
	}

	checkVoterCases(t, given, (*voterScene).mayBeInRestoredCluster, []voterCase[bool]{
		{"the peer with the log has no list", true, nil},
		{"it has one", false, func(s *voterScene) { s.b.Voters = s.voters }},
	})
}

func TestIgnoredOldMachinesStopBeingPeers(t *testing.T) {
	s := newVoterScene(t)
	s.restoreBackup()
	old := s.add("y")
	old.Voters = s.packet.Voters
	database := s.addDatabase()
	database.Voters = s.packet.Voters

	s.receive(&s.packet, s.from)

	if s.peer(old.Instance) != nil || s.peer(s.packet.Instance) != nil {
		t.Error("an old machine is among the peers")
	}
	if s.peer(s.b.Instance) == nil {
		t.Error("a machine of the restored cluster is no longer a peer")
	}
	if s.database() == nil {
		t.Error("the database is no longer a peer")
	}
}

func TestOldMachinesAreTrackedWhileTheyAreHeard(t *testing.T) {
	given := func(s *voterScene) {
		s.restoreBackup()
		s.packet.Seq = 9
		s.trackSender()
		s.meetOldMachine("y")
	}
	tracked := func(s *voterScene) int {
		s.trackSender()
		return len(s.oldMachines)
	}

	checkVoterCases(t, given, tracked, []voterCase[int]{
		{"a second one has a lower sequence number", 2, nil},
		{"the first has been silent for over two leases", 1, func(s *voterScene) { s.now += 2*s.timers.Down + 1 }},
		{"the list is full", maxPeers, func(s *voterScene) {
			for len(s.oldMachines) < maxPeers {
				s.oldMachines = append(s.oldMachines, s.oldMachines[0])
			}
		}},
	})
}

func TestOnlyAnUnknownInstanceThatAnOldMachineHearsIsHidden(t *testing.T) {
	hear := func(s *voterScene, id heartbeat.InstanceID) {
		s.packet.Heard = []heartbeat.Heard{{Instance: id.Prefix(), Seq: 1}}
	}
	isHidden := func(s *voterScene) bool { return len(s.hiddenPeers(&s.packet, nil)) > 0 }

	checkVoterCases(t, (*voterScene).restoreBackup, isHidden, []voterCase[bool]{
		{"an unknown instance", true, func(s *voterScene) { hear(s, heartbeat.InstanceID{'y'}) }},
		{"this instance", false, func(s *voterScene) { hear(s, s.cfg.Self) }},
		{"a peer", false, func(s *voterScene) { hear(s, s.b.Instance) }},
		{"another old machine", false, func(s *voterScene) {
			s.trackSender()
			s.meetOldMachine("y")
			hear(s, s.oldMachines[0].instance)
		}},
	})
}

func TestMasterThatAnOldMachineNamesIsOldUnlessItIsOfTheRestoredCluster(t *testing.T) {
	isOld := func(s *voterScene) bool { return s.reportsOldMaster(&s.packet) }
	checkVoterCases(t, (*voterScene).restoreBackup, isOld, []voterCase[bool]{
		{"this instance", false, func(s *voterScene) { s.packet.Master.Instance = s.cfg.Self }},
		{"a peer without a list", false, func(s *voterScene) { s.packet.Master.Instance = s.b.Instance }},
		{"an unknown instance", true, func(s *voterScene) { s.packet.Master.Instance = heartbeat.InstanceID{'y'} }},
	})
}

func TestOldMachineFindsItsSecondVoteInAHiddenPeerOrTheDatabase(t *testing.T) {
	given := func(s *voterScene) {
		s.restoreBackup()
		s.trackSender()
	}
	hide := func(s *voterScene, prefix [8]byte) {
		s.oldMachines[0].hidden = []hiddenPeer{{first: heartbeat.Heard{Instance: prefix}, runs: true}}
	}

	type quorum struct{ withDatabase, withoutDatabase bool }
	hasQuorum := func(s *voterScene) quorum {
		return quorum{s.oldVotesSuffice(s.oldMachines[0], false), s.oldVotesSuffice(s.oldMachines[0], true)}
	}

	checkVoterCases(t, given, hasQuorum, []voterCase[quorum]{
		{"it is alone", quorum{}, nil},
		{"it hears a hidden machine", quorum{true, true}, func(s *voterScene) { hide(s, [8]byte{'y'}) }},
		{"that one has become a peer since", quorum{}, func(s *voterScene) { hide(s, s.b.Instance.Prefix()) }},
		{"it hears its database", quorum{withDatabase: true}, func(s *voterScene) {
			hide(s, databaseIDOf(s.packet.Instance))
		}},
		{"its list has a database", quorum{withDatabase: true}, func(s *voterScene) {
			s.oldMachines[0].voters.Seats[2] = s.addDatabase().seat()
		}},
	})
}

func TestRestoredMasterStepsDownOnceIgnoredMachinesMayRunTheService(t *testing.T) {
	given := func(s *voterScene) {
		s.restoreBackup()
		s.lead(s.b)
		s.receive(&s.packet, s.from)
		s.oldMachines[0].hasMaster = true
	}
	effects := func(s *voterScene) string {
		s.tickOldMachines()

		var facts voterFacts
		facts.add("stops", s.state == heartbeat.StateStopping)
		facts.add("ignores", len(s.strangers) > 0 && s.strangers[0].Ignored)
		return facts.String()
	}

	checkVoterCases(t, given, effects, []voterCase[string]{
		{"an old machine reports a master", "stops", nil},
		{"they have no master and no quorum", "ignores", func(s *voterScene) { s.oldMachines[0].hasMaster = false }},
		{"this instance is a slave", "ignores", func(s *voterScene) { s.state = heartbeat.StateSlave }},
		{"it has an agreed list by now", "ignores", func(s *voterScene) { s.voters.Epoch = s.term.epoch }},
		{"it ignores nobody", "", func(s *voterScene) { s.strangers = nil }},
	})
}

// leadRestoredWithDatabase makes this instance the master of a restored cluster by the vote of the database d. The
// other machines of that cluster are silent. The old machine x has a database on its list too.
func (s *voterScene) leadRestoredWithDatabase() {
	s.restoreBackup()
	s.silence(s.b, s.c)
	s.d = s.addDatabase()
	s.voters.Seats[2] = s.d.seat()
	s.packet.Voters.Seats[2] = s.d.seat()
	s.lead(s.d)
}

func TestOldMachineThatNamesThisMasterAndHearsOnlyItsDatabaseReadsTheSameRegister(t *testing.T) {
	given := func(s *voterScene) {
		s.leadRestoredWithDatabase()
		s.packet.Master.Instance = s.cfg.Self
		s.packet.Heard = []heartbeat.Heard{{Instance: databaseIDOf(s.packet.Instance)}}
	}
	hearMachineOnce := func(s *voterScene) {
		earlier := s.packet
		earlier.Heard = []heartbeat.Heard{{Instance: s.b.Instance.Prefix()}}
		s.trackOldMachine(&earlier, true)
	}
	isProved := func(s *voterScene) bool {
		s.trackSender()
		return s.readsSameRegister(s.oldMachines[0])
	}

	checkVoterCases(t, given, isProved, []voterCase[bool]{
		{"it names this master, and hears only its database", true, nil},
		{"it names no master", false, func(s *voterScene) { s.packet.Master = heartbeat.Sighting{} }},
		{"it hears a machine", false, func(s *voterScene) { s.packet.Heard[0].Instance = s.b.Instance.Prefix() }},
		{"it has heard one earlier", false, hearMachineOnce},
		{"only its previous process has heard one", true, func(s *voterScene) {
			hearMachineOnce(s)
			s.packet.Instance[1]++
			s.packet.Heard = nil
		}},
		{"it has named this master earlier", true, func(s *voterScene) {
			s.trackSender()
			s.packet.Master = heartbeat.Sighting{}
		}},
		{"this master lacks the database's vote", false, func(s *voterScene) { s.d.votedOnSeq = 0 }},
	})
}

func TestMasterWaitsForEvidenceOnlyWhileTheOldMachineSurelyListens(t *testing.T) {
	given := func(s *voterScene) {
		s.restoreBackup()
		s.packet.State = heartbeat.StateListening
	}
	deadline := func(s *voterScene) time.Duration { return s.latestStepDownFor(&s.packet) }

	checkVoterCases(t, given, deadline, []voterCase[time.Duration]{
		{"its first packet", voterSceneNow + 4*time.Second, nil},
		{"its third packet", voterSceneNow + 1900*time.Millisecond, func(s *voterScene) { s.packet.Seq = 3 }},
		{"a packet after a whole lease", 0, func(s *voterScene) { s.packet.Seq = 6 }},
		{"a packet of a slave", 0, func(s *voterScene) { s.packet.State = heartbeat.StateSlave }},
	})
}

// awaitEvidence lets the restored master wait one more second for evidence from the old machine.
func (s *voterScene) awaitEvidence() {
	s.leadRestoredWithDatabase()
	s.trackSender()
	s.oldMachines[0].database.dueAt = s.now + time.Second
}

func TestGuardOfARestoredMasterEndsWhenAwaitedEvidenceIsDue(t *testing.T) {
	const lease = 4 * time.Second
	guardLeft := func(s *voterScene) time.Duration { return s.guard().Until - s.now }

	checkVoterCases(t, (*voterScene).awaitEvidence, guardLeft, []voterCase[time.Duration]{
		{"the evidence is awaited", time.Second, nil},
		{"it has arrived", lease, func(s *voterScene) { s.oldMachines[0].database.register = s.d.Mark }},
		{"it is about another register", time.Second, func(s *voterScene) { s.oldMachines[0].database.register = 8 }},
		{"none is awaited", lease, func(s *voterScene) { s.oldMachines[0].database.dueAt = 0 }},
		{"the old list has no database", lease, func(s *voterScene) { s.oldMachines[0].voters = votersNamed(2, "xy") }},
		{"the master has an agreed list", lease, func(s *voterScene) { s.voters.Epoch = s.term.epoch }},
		{"it is forced", lease, func(s *voterScene) { s.term.forced = true }},
	})
}

func TestDatabaseIsDiscountedWhileEvidenceIsAwaitedOrPresent(t *testing.T) {
	checkVoterCases(t, (*voterScene).awaitEvidence, (*voterScene).discountsDatabase, []voterCase[bool]{
		{"the evidence is awaited", true, nil},
		{"it is awaited by a master without the vote", false, func(s *voterScene) { s.d.votedOnSeq = 0 }},
		{"it is overdue", false, func(s *voterScene) { s.now += time.Second }},
		{"it has arrived", true, func(s *voterScene) {
			s.oldMachines[0].database.register = s.d.Mark
			s.now += time.Second
		}},
	})
}

func TestVoteOfTheDatabaseCountsOnlyForAMasterAndForOneLease(t *testing.T) {
	checkVoterCases(t, (*voterScene).leadRestoredWithDatabase, (*voterScene).hasDatabaseVote, []voterCase[bool]{
		{"the vote is fresh", true, nil},
		{"it is a lease old", false, func(s *voterScene) { s.grant(s.d, s.timers.Lease) }},
		{"its request was not sent", false, func(s *voterScene) { s.handleSendFailed(s.d.votedOnSeq) }},
		{"the term has ended", false, func(s *voterScene) { s.state = heartbeat.StateSlave }},
		{"there is no database", false, func(s *voterScene) { s.peers = nil }},
	})
}

func TestRestoredClusterDependsOnTheDatabaseIfItHasOrNeedsItsVote(t *testing.T) {
	given := func(s *voterScene) {
		s.leadRestoredWithDatabase()
		s.d.votedOnSeq = 0
		s.b.heardAt = s.now
	}

	checkVoterCases(t, given, (*voterScene).dependsOnDatabase, []voterCase[bool]{
		{"a second restored machine is heard", false, nil},
		{"that machine is silent", true, func(s *voterScene) { s.silence(s.b) }},
		{"it has an old list", true, func(s *voterScene) { s.b.Voters = s.packet.Voters }},
		{"the database votes for this master", true, func(s *voterScene) { s.grant(s.d, 0) }},
	})
}
