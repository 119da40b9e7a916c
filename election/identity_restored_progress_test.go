package election

import (
	"slices"
	"testing"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// progressAtRecord returns the position of a record in the scene's epoch.
func progressAtRecord(n uint64) heartbeat.LogPos {
	return heartbeat.LogPos{Epoch: voterSceneEpoch, N: n}
}

func TestChangedProgressIsSavedWhenItIsDue(t *testing.T) {
	given := func(s *voterScene) {
		s.cfg.Commits = true
		s.log = progressAtRecord(10)
		s.follow(s.b)
		s.b.Log = progressAtRecord(20)
	}
	const noSave = -1
	savedRecord := func(s *voterScene) int {
		s.tickProgress()
		if s.out.Progress == nil {
			return noSave
		}
		return int(s.out.Progress.Reached.N)
	}

	checkVoterCases(t, given, savedRecord, []voterCase[int]{
		{"the log has grown", 10, nil},
		{"an instance without a copy saves its master's position", 20, func(s *voterScene) {
			s.copyFlags = heartbeat.CopyNone
			s.log = heartbeat.LogPos{}
		}},
		{"the last save was a moment ago", noSave, func(s *voterScene) { s.progress.nextSaveAt = s.now + 1 }},
		{"the position is stored already", noSave, func(s *voterScene) { s.progress.stored.Reached = s.log }},
		{"the cache does not commit by a quorum", noSave, func(s *voterScene) { s.cfg.Commits = false }},
		{"the rule is off", noSave, func(s *voterScene) { s.cfg.Off = RuleRestored }},
	})
}

func TestPacketsNameUpToTwoStalePeers(t *testing.T) {
	given := func(s *voterScene) {
		s.cfg.Commits = true
		s.b.stateIsStale = true
	}
	acknowledge := func(s *voterScene) { s.b.staleReportedAt = s.b.ackedPacketSentAt - 1 }
	named := func(s *voterScene) (names string) {
		for _, id := range s.progressSection().Stale {
			if id != [4]byte{} {
				names += string(id[:1]) // In the scene, the id of an instance begins with its name.
			}
		}
		return names
	}

	checkVoterCases(t, given, named, []voterCase[string]{
		{"a peer is stale", "b", nil},
		{"it has not acknowledged the news yet", "b", func(s *voterScene) { s.b.staleReportedAt = s.now }},
		{"it has acknowledged it", "", acknowledge},
		{"it is silent", "", func(s *voterScene) { s.silence(s.b) }},
		{"a clone takes only one of the two places", "b", func(s *voterScene) { s.b.staleClone = true }},
		{"a clone is still named after its acknowledgement", "b", func(s *voterScene) {
			s.b.staleClone = true
			acknowledge(s)
		}},
		{"a silent clone is not named", "", func(s *voterScene) {
			s.b.staleClone = true
			s.silence(s.b)
			acknowledge(s)
		}},
		{"three peers are stale", "bc", func(s *voterScene) {
			s.c.stateIsStale = true
			s.add("d").stateIsStale = true
		}},
		{"peers that lack the news go before a clone that has it", "bd", func(s *voterScene) {
			s.c.staleClone = true
			s.add("d").stateIsStale = true
		}},
		{"the cache does not commit by a quorum", "", func(s *voterScene) { s.cfg.Commits = false }},
	})
}

// restartBehind prepares the first packet of d, a new process of the voter b. It has reached record 10, and this
// instance remembers that b had reached record 20.
func (s *voterScene) restartBehind() {
	s.cfg.Commits = true
	s.progress.Voters[0] = VoterProgress{Voter: s.b.seat().Machine(), Reached: progressAtRecord(20)}

	s.packet, s.from = s.firstPacketOf("b")
	s.packet.Log = progressAtRecord(10)
	s.packet.Progress = heartbeat.Progress{Sent: true, Reached: s.packet.Log}
	s.d = s.addPeer(s.packet.Instance)
}

func TestRestartedVoterIsStaleIfItIsBehindItsRememberedPosition(t *testing.T) {
	isStale := func(s *voterScene) bool {
		s.checkPeerProgress(s.d, &s.packet)
		return s.d.stateIsStale
	}

	checkVoterCases(t, (*voterScene).restartBehind, isStale, []voterCase[bool]{
		{"it is behind", true, nil},
		{"it has caught up since its first packet", true, func(s *voterScene) {
			s.receive(&s.packet, s.from)
			s.packet.Progress.Reached = progressAtRecord(30)
		}},
		{"it has another state directory", false, func(s *voterScene) { s.packet.Mark = 2 }},
		{"this is not its first packet", false, func(s *voterScene) { s.d.Packet = s.packet }},
		{"it sends no position", false, func(s *voterScene) { s.packet.Progress = heartbeat.Progress{} }},
		{"the cache does not commit by a quorum", false, func(s *voterScene) { s.cfg.Commits = false }},
	})
}

func TestGreatestPositionOfEachListedVoterIsRemembered(t *testing.T) {
	const nothing = -1
	remembered := func(s *voterScene) int {
		s.checkPeerProgress(s.d, &s.packet)

		sender := heartbeat.Machine{Node: [4]byte(s.packet.Node[:4]), Mark: s.packet.Mark}
		i := slices.IndexFunc(s.progress.Voters[:], func(v VoterProgress) bool { return v.Voter == sender })
		if i < 0 {
			return nothing
		}
		return int(s.progress.Voters[i].Reached.N)
	}

	checkVoterCases(t, (*voterScene).restartBehind, remembered, []voterCase[int]{
		{"a smaller position", 20, nil},
		{"a greater one", 30, func(s *voterScene) { s.packet.Progress.Reached.N = 30 }},
		{"the first one of a voter", 10, func(s *voterScene) { s.packet.Node = s.c.Node }},
		{"the first one of a voter's new directory", 10, func(s *voterScene) { s.progress.Voters[0].Voter.Mark = 2 }},
		{"that of an unlisted directory", nothing, func(s *voterScene) { s.packet.Mark = 2 }},
		{"the stored table has no free entry", nothing, func(s *voterScene) {
			for i := range s.progress.Voters {
				s.progress.Voters[i].Voter = s.c.seat().Machine()
			}
		}},
	})
}

// effectsOfCloneCheck describes what this instance concludes about d, the sender of the packet.
func (s *voterScene) effectsOfCloneCheck() string {
	s.trackStaleClone(s.d, &s.packet, heartbeat.Seat{Node: [4]byte(s.packet.Node[:4]), Mark: s.packet.Mark})

	var facts voterFacts
	facts.add("clone", s.d.staleClone)
	for range s.staleClones {
		facts.add("remembered", true)
	}
	return facts.String()
}

func TestStaleInstanceIsACloneIfItsOriginalMayStillRun(t *testing.T) {
	given := func(s *voterScene) {
		s.restartBehind()
		s.packet.Mark = 2
		s.d.stateIsStale = true
	}

	checkVoterCases(t, given, (*voterScene).effectsOfCloneCheck, []voterCase[string]{
		{"the original runs", "clone, remembered", nil},
		{"the clone still has the original's mark", "clone", func(s *voterScene) { s.packet.Mark = 1 }},
		{"the original has left", "", func(s *voterScene) { s.b.left = true }},
		{"it is proved dead", "", func(s *voterScene) { s.b.provedDead = true }},
		{"it has never been in contact", "", func(s *voterScene) { s.b.hadTwoWayContact = false }},
		{"it is not the listed voter", "", func(s *voterScene) { s.b.Mark = 3 }},
		{"the instance is not stale", "", func(s *voterScene) { s.d.stateIsStale = false }},
	})
}

func TestStaleCloneIsRememberedUntilItIsAdmitted(t *testing.T) {
	// The clone has restarted, and no longer looks stale.
	given := func(s *voterScene) {
		s.restartBehind()
		s.packet.Mark = 2
		s.staleClones = []heartbeat.Machine{{Node: s.b.seat().Node, Mark: 2}}
	}
	const remembered = "clone, remembered"

	checkVoterCases(t, given, (*voterScene).effectsOfCloneCheck, []voterCase[string]{
		{"it is not admitted", remembered, nil},
		{"our list admits it", "", func(s *voterScene) { s.voters.Seats[1].Mark = 2 }},
		{"its own newer list admits it", "", func(s *voterScene) {
			s.packet.Voters.N++
			s.packet.Voters.Seats[1].Mark = 2
		}},
		{"only an older list admits it", remembered, func(s *voterScene) {
			s.packet.Voters.N--
			s.packet.Voters.Seats[1].Mark = 2
		}},
		{"its newer list does not admit it", remembered, func(s *voterScene) { s.packet.Voters.N++ }},
		{"its id is no longer among the voters", "", func(s *voterScene) { s.voters = votersNamed(2, "acd") }},
	})
}

func TestInstanceThatIsReportedStaleGivesUpItsVote(t *testing.T) {
	given := func(s *voterScene) {
		s.cfg.Commits = true
		s.b.Progress.Stale[0] = shortID(s.cfg.Self)
	}
	effects := func(s *voterScene) string { return s.effectsOnIdentity(func() { s.handleStaleReport(s.b) }) }
	const newMark = "reported, new mark"

	checkVoterCases(t, given, effects, []voterCase[string]{
		{"a slave", newMark, nil},
		{"a claimer", "reported, new mark, slave", (*voterScene).announceOwnClaim},
		{"a forced claimer", newMark, (*voterScene).claimByForce},
		{"a master that does not work yet", newMark, func(s *voterScene) { s.state = heartbeat.StateOpening }},
		{"a master that works", "", func(s *voterScene) { s.lead(s.b) }},
		{"a removed instance", "", func(s *voterScene) { s.remove(s.self()) }},
		{"an unlisted instance", newMark, func(s *voterScene) { s.disk.Mark = 3 }},
		{"a renamed container", "reported, new id", func(s *voterScene) {
			s.formerNodeID = s.self().seat().Node
			s.disk.Mark = 3
		}},
		{"a renamed container that is admitted", newMark, func(s *voterScene) { s.formerNodeID = [4]byte{1} }},
		{"an instance that does not commit by a quorum", "", func(s *voterScene) { s.cfg.Commits = false }},
	})
}
