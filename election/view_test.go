package election

import (
	"fmt"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
)

// The last term had the epoch 7, so the claim has the next one.
func TestViewOfAClaimerHasTheEpochOfItsClaim(t *testing.T) {
	r := claimingRig(t, claimAfterSilence)

	if got := r.View(r.now).Epoch; got != 8 {
		t.Errorf("epoch = %d, want 8", got)
	}
}

// commitToDisk lets all instances commit by a quorum, and acknowledge a record only once it is on disk.
func (r *rig) commitToDisk() {
	r.cfg.Commits = true
	r.copyFlags = heartbeat.CopyDurable
	for _, p := range r.peers {
		p.Copy.Flags = heartbeat.CopyCommits | heartbeat.CopyDurable
	}
}

func TestViewNamesTheVotersThatDoNotCommitToDisk(t *testing.T) {
	type names struct{ inMemory, earlier string }

	for _, c := range []rigCase[names]{
		{"all commit to disk", names{}, unchanged},
		{"one commits to memory", names{inMemory: "b"}, func(r *rig) { r.b.Copy.Flags = heartbeat.CopyCommits }},
		{"one has no quorum", names{earlier: "b"}, func(r *rig) { r.dropQuorumCommits(r.b) }},
		{"one keeps no copy", names{}, func(r *rig) {
			r.b.Copy.Flags = heartbeat.CopyCommits | heartbeat.CopyNone
		}},
		{"a spare runs an early release", names{}, func(r *rig) { r.add("d") }},
		{"a voter's previous process did", names{}, func(r *rig) { r.silence(r.add("b")) }},
		{"this instance does not commit by a quorum", names{}, func(r *rig) { r.cfg.Commits = false }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.commitToDisk()
			c.vary(r)

			v := r.View(r.now).Commit
			c.check(t, "weak voters", names{strings.Join(v.InMemory, " "), strings.Join(v.NoQuorum, " ")})
		})
	}
}

// A master borrows the votes of a witness to commit without its slave. The witness names it in Copy.Sole.
func TestViewShowsBorrowingWhileAVoterHasLentItsVotes(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"a master without lent votes", false, func(r *rig) { r.lead(r.b) }},
		{"a master with lent votes", true, func(r *rig) {
			r.lead(r.b)
			r.commitHolders.Lent = 1
		}},
		{"a slave that had them in its last term", false, func(r *rig) { r.commitHolders.Lent = 1 }},
		{"a voter names a borrower", true, func(r *rig) { r.c.Copy.Sole = r.b.seat().Machine() }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.commitToDisk()
			c.vary(r)

			c.check(t, "is borrowing", r.View(r.now).Commit.Borrowing)
		})
	}
}

// No copy is intact, and the voter that may have the missing records is away.
func TestViewExplainsMissingRecordsOnlyForASlaveWithoutAMaster(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"a slave without a master", true, unchanged},
		{"a slave with one", false, func(r *rig) { r.follow(r.b) }},
		{"a master", false, func(r *rig) { r.leadByForce() }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.commitToDisk()
			r.silence(r.c)
			c.vary(r)

			c.check(t, "explains", r.View(r.now).Commit.Lacking != "")
		})
	}
}

// The list of voters has this instance with the mark 1, but its state directory has the mark 2, as after a
// reinstallation.
func TestViewIsUnsureIfTheOwnSeatHasAnotherMark(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"the seat has another mark", true, unchanged},
		{"it has this one", false, func(r *rig) { r.disk.Mark = 1 }},
		{"this instance has no seat", false, func(r *rig) { r.storeEverywhere(votersNamed(2, "bcd")) }},
		{"no list is agreed", false, (*rig).dropAgreedVoters},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.disk.Mark = 2
			c.vary(r)

			c.check(t, "is unsure", r.View(r.now).Unsure)
		})
	}
}

func TestViewReportsNoMajorityOnlyIfAMasterIsMissingForLackOfVotes(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"one vote is reachable", true, unchanged},
		{"two are", false, func(r *rig) { r.b.ackedPacketSentAt = r.now }},
		{"there is a master", false, func(r *rig) { r.follow(r.b) }},
		{"this instance is master", false, func(r *rig) { r.lead() }},
		{"it claims by force", false, (*rig).claimByForce},
		{"it is still listening", false, func(r *rig) { r.listenForMaster(r.timers.Down) }},
		{"it is at fault", false, func(r *rig) { r.faultReason = duplicateNameMessage }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.deafen(r.b, r.c)
			c.vary(r)

			c.check(t, "reports no majority", r.View(r.now).NoMajority != "")
		})
	}
}

func TestViewListsAsSparesThePeersThatCouldTakeASeat(t *testing.T) {
	for _, c := range []rigCase[string]{
		{"an unlisted peer", "d", unchanged},
		{"it wants no vote", "", func(r *rig) { r.d.Wish = 0 }},
		{"it is at fault", "", func(r *rig) { r.d.State = heartbeat.StateFault }},
		{"it misses our packets", "", func(r *rig) { r.deafen(r.d) }},
		{"it was removed", "", func(r *rig) { r.remove(r.d) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.d = r.add("d")
			c.vary(r)

			c.check(t, "spares", strings.Join(r.View(r.now).Spares, " "))
		})
	}
}

// The result is the view's entry for the voter b, whose id may belong to several processes.
func TestViewNamesAVoterAfterItsListedProcessInContact(t *testing.T) {
	addRenamed := func(r *rig) *peer {
		p := r.add("z")
		p.Node = r.b.Node
		return p
	}

	for _, c := range []rigCase[string]{
		{"it is in contact", "b, heard: true", unchanged},
		{"it misses our packets", "b, heard: false", func(r *rig) { r.deafen(r.b) }},
		{"it was reinstalled", "b, heard: false", func(r *rig) { r.b.Mark = 2 }},
		{"its process under another name is silent", "b, heard: true", func(r *rig) {
			r.silence(addRenamed(r))
		}},
		{"it now runs under another name", "z, heard: true", func(r *rig) {
			r.silence(r.b)
			addRenamed(r)
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			c.vary(r)

			v := r.View(r.now).Voters[1]
			c.check(t, "second voter", fmt.Sprintf("%s, heard: %v", v.Name, v.Heard))
		})
	}
}

func TestViewShowsARestoredLogUntilATermAddsToIt(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"the log is as it was restored", true, unchanged},
		{"a term has added to it", false, func(r *rig) { r.log.Epoch++ }},
		{"it is empty, and was never restored", false, func(r *rig) {
			r.log = heartbeat.LogPos{}
			r.disk.Restored = 0
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.restoreAndMeetOldMachine()
			r.disk.Restored = r.log.Epoch
			c.vary(r)

			c.check(t, "is restored", r.View(r.now).Restored)
		})
	}
}

// This instance was just resumed after a drain. View.Unaware says that a peer may still regard it as drained.
func TestViewIsUnawareWhileAPeerInContactHasNotAcknowledgedAResume(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"all have acknowledged it", false, unchanged},
		{"one has not", true, func(r *rig) { r.b.ackedPacketSentAt-- }},
		{"one is silent", false, func(r *rig) { r.silence(r.b) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.resumedAt = r.now
			c.vary(r)

			c.check(t, "is unaware", r.View(r.now).Unaware)
		})
	}
}

func TestViewGivesASilentPeerNoPlaceInTheOrderOfTakeover(t *testing.T) {
	for _, c := range []rigCase[int]{
		{"the preferred peer is heard", 2, unchanged},
		{"it is silent", 1, func(r *rig) { r.silence(r.b) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.b.Position = 1
			c.vary(r)

			c.check(t, "own place", r.View(r.now).Position)
		})
	}
}

func TestViewListsAVanishedPeerAsMissingUntilItsNameIsHeardAgain(t *testing.T) {
	for _, c := range []rigCase[string]{
		{"it has vanished", "c", unchanged},
		{"it has said goodbye", "", func(r *rig) { r.c.left = true }},
		{"its name has returned with another id", "", func(r *rig) { r.add("d").Name = "c" }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.silence(r.c)
			c.vary(r)

			c.check(t, "missing", strings.Join(r.View(r.now).Missing, " "))
		})
	}
}

func TestViewListsAsPeersTheMachinesThatMayBeRunning(t *testing.T) {
	for _, c := range []rigCase[string]{
		{"one has been silent for a lease", "bc", func(r *rig) { r.silence(r.c) }},
		{"it has been silent for over two", "b", func(r *rig) { r.c.heardAt -= 2*r.timers.Down + 1 }},
		{"it is proved dead", "b", func(r *rig) { r.c.provedDead = true }},
		{"the database is no machine", "bc", func(r *rig) { r.addDatabase() }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			c.vary(r)

			var names string
			for _, p := range r.View(r.now).Peers {
				names += p.Name
			}
			c.check(t, "peers", names)
		})
	}
}

func TestHandoverToAnyPeerNeedsAFitOneInContact(t *testing.T) {
	orderHandoverToSilentPeer := func(r *rig) {
		r.handover = handover{phase: phaseSeeking, requestedSuccessor: r.c.Instance, orderedAt: r.now}
	}

	for _, c := range []rigCase[error]{
		{"a peer is fit", nil, unchanged},
		{"it misses our packets", ErrNoHeir, func(r *rig) { r.deafen(r.b) }},
		{"it is drained", ErrNoHeir, func(r *rig) { r.b.Flags |= heartbeat.FlagDrained }},
		{"its disk fails", ErrNoHeir, func(r *rig) { r.b.Reasons = announce.ReasonDisk }},
		{"a hand-over waits for a silent peer", ErrBusy, orderHandoverToSilentPeer},
		{"the operator has abandoned that one", nil, func(r *rig) {
			orderHandoverToSilentPeer(r)
			r.handover.abandoned = true
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.lead(r.b)
			r.silence(r.c)
			c.vary(r)

			c.check(t, "can hand over", r.CanHandOver(r.now, heartbeat.InstanceID{}))
		})
	}
}

func TestHandoverToANamedPeerIsAllowedAlthoughItsDiskFails(t *testing.T) {
	r := quorumRig(t)
	r.lead(r.b)
	r.silence(r.c)
	r.b.Reasons = announce.ReasonDisk

	if err := r.CanHandOver(r.now, r.b.Instance); err != nil {
		t.Errorf("CanHandOver = %v, want nil", err)
	}
}
