package election

import (
	"fmt"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// commitToDisk lets all instances commit by a quorum, and acknowledge a record only once it is on disk.
func (s *voterScene) commitToDisk() {
	s.cfg.Commits = true
	s.copyFlags = heartbeat.CopyDurable
	for _, p := range s.peers {
		p.Copy.Flags = heartbeat.CopyCommits | heartbeat.CopyDurable
	}
}

func TestViewNamesTheVotersThatDoNotCommitToDisk(t *testing.T) {
	type names struct{ inMemory, earlier string }
	weakVoters := func(s *voterScene) names {
		v := s.View(s.now).Commit
		return names{strings.Join(v.InMemory, " "), strings.Join(v.Earlier, " ")}
	}

	checkVoterCases(t, (*voterScene).commitToDisk, weakVoters, []voterCase[names]{
		{"all commit to disk", names{}, nil},
		{"one commits to memory", names{inMemory: "b"}, func(s *voterScene) { s.b.Copy.Flags = heartbeat.CopyCommits }},
		{"one runs an early release", names{earlier: "b"}, func(s *voterScene) { s.b.Copy.Flags = 0 }},
		{"one keeps no copy", names{}, func(s *voterScene) {
			s.b.Copy.Flags = heartbeat.CopyCommits | heartbeat.CopyNone
		}},
		{"a spare runs an early release", names{}, func(s *voterScene) { s.add("d") }},
		{"a voter's previous process did", names{}, func(s *voterScene) { s.silence(s.add("b")) }},
		{"this instance does not commit by a quorum", names{}, func(s *voterScene) { s.cfg.Commits = false }},
	})
}

func TestViewShowsBorrowingWhileAVoterHasLentItsVotes(t *testing.T) {
	isBorrowing := func(s *voterScene) bool { return s.View(s.now).Commit.Borrowing }
	checkVoterCases(t, (*voterScene).commitToDisk, isBorrowing, []voterCase[bool]{
		{"a master without lent votes", false, func(s *voterScene) { s.lead(s.b) }},
		{"a master with lent votes", true, func(s *voterScene) {
			s.lead(s.b)
			s.commitHolders.Lent = 1
		}},
		{"a slave that had them in its last term", false, func(s *voterScene) { s.commitHolders.Lent = 1 }},
		{"a voter names a borrower", true, func(s *voterScene) { s.c.Copy.Sole = s.b.seat().Machine() }},
	})
}

func TestViewExplainsMissingRecordsOnlyForASlaveWithoutAMaster(t *testing.T) {
	// No copy is intact, and the voter that may have the missing records is away.
	given := func(s *voterScene) {
		s.commitToDisk()
		s.silence(s.c)
	}
	explains := func(s *voterScene) bool { return s.View(s.now).Commit.Lacking != "" }

	checkVoterCases(t, given, explains, []voterCase[bool]{
		{"a slave without a master", true, nil},
		{"a slave with one", false, func(s *voterScene) { s.follow(s.b) }},
		{"a master", false, func(s *voterScene) { s.leadByForce() }},
	})
}

func TestViewIsUnsureIfTheOwnSeatHasAnotherMark(t *testing.T) {
	given := func(s *voterScene) { s.disk.Mark = 2 }
	isUnsure := func(s *voterScene) bool { return s.View(s.now).Unsure }

	checkVoterCases(t, given, isUnsure, []voterCase[bool]{
		{"the seat has another mark", true, nil},
		{"it has this one", false, func(s *voterScene) { s.disk.Mark = 1 }},
		{"this instance has no seat", false, func(s *voterScene) { s.storeEverywhere(votersNamed(2, "bcd")) }},
		{"no list is agreed", false, (*voterScene).dropList},
	})
}

func TestViewReportsNoMajorityOnlyIfAMasterIsMissingForLackOfVotes(t *testing.T) {
	given := func(s *voterScene) { s.deafen(s.b, s.c) }
	reports := func(s *voterScene) bool { return s.View(s.now).NoMajority != "" }

	checkVoterCases(t, given, reports, []voterCase[bool]{
		{"one vote is reachable", true, nil},
		{"two are", false, func(s *voterScene) { s.b.ackedPacketSentAt = s.now }},
		{"there is a master", false, func(s *voterScene) { s.follow(s.b) }},
		{"this instance is master", false, func(s *voterScene) { s.lead() }},
		{"it claims by force", false, (*voterScene).claimByForce},
		{"it is still listening", false, func(s *voterScene) { s.listenForMaster(s.timers.Down) }},
		{"it is at fault", false, func(s *voterScene) { s.faultReason = duplicateNameMessage }},
	})
}

func TestViewListsAsSparesThePeersThatCouldTakeASeat(t *testing.T) {
	given := func(s *voterScene) { s.d = s.add("d") }
	spares := func(s *voterScene) string { return strings.Join(s.View(s.now).Spares, " ") }

	checkVoterCases(t, given, spares, []voterCase[string]{
		{"an unlisted peer", "d", nil},
		{"it wants no vote", "", func(s *voterScene) { s.d.Wish = 0 }},
		{"it is at fault", "", func(s *voterScene) { s.d.State = heartbeat.StateFault }},
		{"it misses our packets", "", func(s *voterScene) { s.deafen(s.d) }},
		{"it was removed", "", func(s *voterScene) { s.remove(s.d) }},
	})
}

func TestViewNamesAVoterAfterItsListedProcessInContact(t *testing.T) {
	addRenamed := func(s *voterScene) *peer {
		p := s.add("z")
		p.Node = s.b.Node
		return p
	}
	secondVoter := func(s *voterScene) string {
		v := s.View(s.now).Voters[1]
		return fmt.Sprintf("%s, heard: %v", v.Name, v.Heard)
	}

	checkVoterCases(t, nil, secondVoter, []voterCase[string]{
		{"it is in contact", "b, heard: true", nil},
		{"it misses our packets", "b, heard: false", func(s *voterScene) { s.deafen(s.b) }},
		{"it was reinstalled", "b, heard: false", func(s *voterScene) { s.b.Mark = 2 }},
		{"its process under another name is silent", "b, heard: true", func(s *voterScene) {
			s.silence(addRenamed(s))
		}},
		{"it now runs under another name", "z, heard: true", func(s *voterScene) {
			s.silence(s.b)
			addRenamed(s)
		}},
	})
}

func TestViewShowsARestoredLogUntilATermAddsToIt(t *testing.T) {
	given := func(s *voterScene) {
		s.restoreBackup()
		s.disk.Restored = s.log.Epoch
	}
	isRestored := func(s *voterScene) bool { return s.View(s.now).Restored }

	checkVoterCases(t, given, isRestored, []voterCase[bool]{
		{"the log is as it was restored", true, nil},
		{"a term has added to it", false, func(s *voterScene) { s.log.Epoch++ }},
		{"it is empty, and was never restored", false, func(s *voterScene) {
			s.log = heartbeat.LogPos{}
			s.disk.Restored = 0
		}},
	})
}

func TestViewIsUnawareWhileAPeerInContactHasNotAcknowledgedAResume(t *testing.T) {
	given := func(s *voterScene) { s.resumedAt = s.now }
	isUnaware := func(s *voterScene) bool { return s.View(s.now).Unaware }

	checkVoterCases(t, given, isUnaware, []voterCase[bool]{
		{"all have acknowledged it", false, nil},
		{"one has not", true, func(s *voterScene) { s.b.ackedPacketSentAt-- }},
		{"one is silent", false, func(s *voterScene) { s.silence(s.b) }},
	})
}

func TestViewGivesASilentPeerNoPlaceInTheOrderOfTakeover(t *testing.T) {
	given := func(s *voterScene) { s.b.Position = 1 }
	ownPlace := func(s *voterScene) int { return s.View(s.now).Position }

	checkVoterCases(t, given, ownPlace, []voterCase[int]{
		{"the preferred peer is heard", 2, nil},
		{"it is silent", 1, func(s *voterScene) { s.silence(s.b) }},
	})
}

func TestViewListsAVanishedPeerAsMissingUntilItsNameIsHeardAgain(t *testing.T) {
	given := func(s *voterScene) { s.silence(s.c) }
	missing := func(s *voterScene) string { return strings.Join(s.View(s.now).Missing, " ") }

	checkVoterCases(t, given, missing, []voterCase[string]{
		{"it has vanished", "c", nil},
		{"it has said goodbye", "", func(s *voterScene) { s.c.left = true }},
		{"its name has returned with another id", "", func(s *voterScene) { s.add("d").Name = "c" }},
	})
}

func TestViewListsAsPeersTheMachinesThatMayBeRunning(t *testing.T) {
	peers := func(s *voterScene) (names string) {
		for _, p := range s.View(s.now).Peers {
			names += p.Name
		}
		return names
	}

	checkVoterCases(t, nil, peers, []voterCase[string]{
		{"one has been silent for a lease", "bc", func(s *voterScene) { s.silence(s.c) }},
		{"it has been silent for over two", "b", func(s *voterScene) { s.c.heardAt -= 2*s.timers.Down + 1 }},
		{"it is proved dead", "b", func(s *voterScene) { s.c.provedDead = true }},
		{"the database is no machine", "bc", func(s *voterScene) { s.addDatabase() }},
	})
}

func TestHandoverToAnyPeerNeedsAFitOneInContact(t *testing.T) {
	given := func(s *voterScene) {
		s.lead(s.b)
		s.silence(s.c)
	}
	canHandOver := func(s *voterScene) error { return s.CanHandOver(s.now, heartbeat.InstanceID{}) }
	orderHandoverToSilentPeer := func(s *voterScene) {
		s.handover = handover{active: true, requestedSuccessor: s.c.Instance, orderedAt: s.now}
	}

	checkVoterCases(t, given, canHandOver, []voterCase[error]{
		{"a peer is fit", nil, nil},
		{"it misses our packets", ErrNoHeir, func(s *voterScene) { s.deafen(s.b) }},
		{"it is drained", ErrNoHeir, func(s *voterScene) { s.b.Flags |= heartbeat.FlagDrained }},
		{"its disk fails", ErrNoHeir, func(s *voterScene) { s.b.Reasons = heartbeat.ReasonDisk }},
		{"a hand-over waits for a silent peer", ErrBusy, orderHandoverToSilentPeer},
		{"the operator has abandoned that one", nil, func(s *voterScene) {
			orderHandoverToSilentPeer(s)
			s.handover.abandoned = true
		}},
	})
}

func TestHandoverToANamedPeerIsAllowedAlthoughItsDiskFails(t *testing.T) {
	s := newVoterScene(t)
	s.lead(s.b)
	s.silence(s.c)
	s.b.Reasons = heartbeat.ReasonDisk

	if err := s.CanHandOver(s.now, s.b.Instance); err != nil {
		t.Errorf("CanHandOver = %v, want nil", err)
	}
}
