package election

import (
	"slices"
	"testing"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
	"github.com/interlok-ha/interlok-ha/internal/election/rule"
)

// progressAtRecord returns the position of a record in the rig's epoch.
func progressAtRecord(n uint64) heartbeat.LogPos {
	return heartbeat.LogPos{Epoch: quorumRigEpoch, N: n}
}

// An instance stores the furthest log position that it has reached, so that peers can notice a restored snapshot. This
// slave is at record 10, and its master at 20.
func TestChangedProgressIsSavedWhenItIsDue(t *testing.T) {
	const noSave = -1
	savedRecord := func(r *rig) int {
		r.tickProgress()
		if r.out.Progress == nil {
			return noSave
		}
		return int(r.out.Progress.Reached.N)
	}

	for _, c := range []rigCase[int]{
		{"the log has grown", 10, unchanged},
		{"an instance without a copy saves its master's position", 20, func(r *rig) {
			r.copyFlags = heartbeat.CopyNone
			r.log = heartbeat.LogPos{}
		}},
		{"the last save was a moment ago", noSave, func(r *rig) { r.progress.nextSaveAt = r.now + 1 }},
		{"the position is stored already", noSave, func(r *rig) { r.progress.stored.Reached = r.log }},
		{"the cache does not commit by a quorum", noSave, func(r *rig) { r.cfg.Commits = false }},
		{"the rule is off", noSave, func(r *rig) { r.cfg.Off = rule.Restored }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.cfg.Commits = true
			r.log = progressAtRecord(10)
			r.follow(r.b)
			r.b.Log = progressAtRecord(20)
			c.vary(r)

			c.check(t, "saved record", savedRecord(r))
		})
	}
}

// A peer is stale if it runs on an old copy of its state directory. Packets name it until it has acknowledged that. A
// stale clone, whose original may still run, is named for longer if there is room.
func TestPacketsNameUpToTwoStalePeers(t *testing.T) {
	acknowledge := func(r *rig) { r.b.staleReportedAt = r.b.ackedPacketSentAt - 1 }

	for _, c := range []rigCase[string]{
		{"a peer is stale", "b", unchanged},
		{"it has not acknowledged the news yet", "b", func(r *rig) { r.b.staleReportedAt = r.now }},
		{"it has acknowledged it", "", acknowledge},
		{"it is silent", "", func(r *rig) { r.silence(r.b) }},
		{"a clone takes only one of the two places", "b", func(r *rig) { r.b.staleClone = true }},
		{"a clone is still named after its acknowledgement", "b", func(r *rig) {
			r.b.staleClone = true
			acknowledge(r)
		}},
		{"a silent clone is not named", "", func(r *rig) {
			r.b.staleClone = true
			r.silence(r.b)
			acknowledge(r)
		}},
		{"three peers are stale", "bc", func(r *rig) {
			r.c.stateIsStale = true
			r.add("d").stateIsStale = true
		}},
		{"peers that lack the news go before a clone that has it", "bd", func(r *rig) {
			r.c.staleClone = true
			r.add("d").stateIsStale = true
		}},
		{"the cache does not commit by a quorum", "", func(r *rig) { r.cfg.Commits = false }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.cfg.Commits = true
			r.b.stateIsStale = true
			c.vary(r)

			var names string
			for _, id := range r.progressSection().Stale {
				if id != [4]byte{} {
					names += string(id[:1]) // In the rig, the id of an instance begins with its name.
				}
			}
			c.check(t, "named peers", names)
		})
	}
}

// restartBehind prepares the first packet of d, a new process of the voter b. It has reached record 10, and this
// instance remembers that b had reached record 20.
func (r *rig) restartBehind() {
	r.cfg.Commits = true
	r.progress.Voters[0] = VoterProgress{Voter: r.b.seat().Machine(), Reached: progressAtRecord(20)}

	r.incoming, r.incomingFrom = r.firstPacketOf("b")
	r.incoming.Log = progressAtRecord(10)
	r.incoming.Progress = heartbeat.Progress{Sent: true, Reached: r.incoming.Log}
	r.d = r.addPeer(r.incoming.Instance)
}

// The voter b had reached record 20. Its new process r.d reports only record 10 in its first packet, so its state
// directory must be an old copy.
func TestRestartedVoterIsStaleIfItIsBehindItsRememberedPosition(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"it is behind", true, unchanged},
		{"it has caught up since its first packet", true, func(r *rig) {
			r.receive(&r.incoming, r.incomingFrom)
			r.incoming.Progress.Reached = progressAtRecord(30)
		}},
		{"it has another state directory", false, func(r *rig) { r.incoming.Mark = 2 }},
		{"this is not its first packet", false, func(r *rig) { r.d.Packet = r.incoming }},
		{"it sends no position", false, func(r *rig) { r.incoming.Progress = heartbeat.Progress{} }},
		{"the cache does not commit by a quorum", false, func(r *rig) { r.cfg.Commits = false }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.restartBehind()
			c.vary(r)

			r.checkPeerProgress(r.d, &r.incoming)
			c.check(t, "is stale", r.d.stateIsStale)
		})
	}
}

// This instance remembers record 20 for the voter b. A packet of a new process of b reports record 10. The result is
// the record that is remembered for the sender afterwards.
func TestGreatestPositionOfEachListedVoterIsRemembered(t *testing.T) {
	const nothing = -1
	remembered := func(r *rig) int {
		r.checkPeerProgress(r.d, &r.incoming)

		sender := announce.Machine{Node: [4]byte(r.incoming.Node[:4]), Mark: r.incoming.Mark}
		i := slices.IndexFunc(r.progress.Voters[:], func(v VoterProgress) bool { return v.Voter == sender })
		if i < 0 {
			return nothing
		}
		return int(r.progress.Voters[i].Reached.N)
	}

	for _, c := range []rigCase[int]{
		{"a smaller position", 20, unchanged},
		{"a greater one", 30, func(r *rig) { r.incoming.Progress.Reached.N = 30 }},
		{"the first one of a voter", 10, func(r *rig) { r.incoming.Node = r.c.Node }},
		{"the first one of a voter's new directory", 10, func(r *rig) { r.progress.Voters[0].Voter.Mark = 2 }},
		{"that of an unlisted directory", nothing, func(r *rig) { r.incoming.Mark = 2 }},
		{"the stored table has no free entry", nothing, func(r *rig) {
			for i := range r.progress.Voters {
				r.progress.Voters[i].Voter = r.c.seat().Machine()
			}
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.restartBehind()
			c.vary(r)

			c.check(t, "remembered record", remembered(r))
		})
	}
}

// effectsOfCloneCheck describes what this instance concludes about d, the sender of the packet.
func (r *rig) effectsOfCloneCheck() string {
	r.trackStaleClone(r.d, &r.incoming, announce.Seat{Node: [4]byte(r.incoming.Node[:4]), Mark: r.incoming.Mark})

	var facts factList
	facts.add("clone", r.d.staleClone)
	for range r.staleClones {
		facts.add("remembered", true)
	}
	return facts.String()
}

// The process r.d runs on an old copy of the state directory of the voter b, and has chosen a new mark. It is a clone
// while b may still run, and is remembered by that mark.
func TestStaleInstanceIsACloneIfItsOriginalMayStillRun(t *testing.T) {
	for _, c := range []rigCase[string]{
		{"the original runs", "clone, remembered", unchanged},
		{"the clone still has the original's mark", "clone", func(r *rig) { r.incoming.Mark = 1 }},
		{"the original has left", "", func(r *rig) { r.b.left = true }},
		{"it is proved dead", "", func(r *rig) { r.b.provedDead = true }},
		{"it has never been in contact", "", func(r *rig) { r.b.hadTwoWayContact = false }},
		{"it is not the listed voter", "", func(r *rig) { r.b.Mark = 3 }},
		{"the instance is not stale", "", func(r *rig) { r.d.stateIsStale = false }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.restartBehind()
			r.incoming.Mark = 2
			r.d.stateIsStale = true
			c.vary(r)

			c.check(t, "effects", r.effectsOfCloneCheck())
		})
	}
}

// A clone of the voter b is remembered by its mark 2. It has restarted, and no longer looks stale. It still counts as a
// clone, until a list of voters has that mark in b's seat, or lacks b's id.
func TestStaleCloneIsRememberedUntilItIsAdmitted(t *testing.T) {
	const remembered = "clone, remembered"

	for _, c := range []rigCase[string]{
		{"it is not admitted", remembered, unchanged},
		{"our list admits it", "", func(r *rig) { r.voters.Seats[1].Mark = 2 }},
		{"its own newer list admits it", "", func(r *rig) {
			r.incoming.Voters.N++
			r.incoming.Voters.Seats[1].Mark = 2
		}},
		{"only an older list admits it", remembered, func(r *rig) {
			r.incoming.Voters.N--
			r.incoming.Voters.Seats[1].Mark = 2
		}},
		{"its newer list does not admit it", remembered, func(r *rig) { r.incoming.Voters.N++ }},
		{"its id is no longer among the voters", "", func(r *rig) { r.voters = votersNamed(2, "acd") }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.restartBehind()
			r.incoming.Mark = 2
			r.staleClones = []announce.Machine{{Node: r.b.seat().Node, Mark: 2}}
			c.vary(r)

			c.check(t, "effects", r.effectsOfCloneCheck())
		})
	}
}

// The peer b reports that this instance runs on an old copy of its state directory. The instance chooses a new mark or
// id, so that it no longer matches its entry in the list of voters.
func TestInstanceThatIsReportedStaleGivesUpItsVote(t *testing.T) {
	const newMark = "reported, new mark"

	for _, c := range []rigCase[string]{
		{"a slave", newMark, unchanged},
		{"a claimer", "reported, new mark, slave", (*rig).announceOwnClaim},
		{"a forced claimer", newMark, (*rig).claimByForce},
		{"a master that does not work yet", newMark, func(r *rig) { r.state = heartbeat.StateOpening }},
		{"a master that works", "", func(r *rig) { r.lead(r.b) }},
		{"a removed instance", "", func(r *rig) { r.remove(r.self()) }},
		{"an unlisted instance", newMark, func(r *rig) { r.disk.Mark = 3 }},
		{"a renamed container", "reported, new id", func(r *rig) {
			r.formerNodeID = r.self().seat().Node
			r.disk.Mark = 3
		}},
		{"a renamed container that is admitted", newMark, func(r *rig) { r.formerNodeID = [4]byte{1} }},
		{"an instance that does not commit by a quorum", "", func(r *rig) { r.cfg.Commits = false }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.cfg.Commits = true
			r.b.Progress.Stale[0] = shortID(r.cfg.Self)
			c.vary(r)

			c.check(t, "effects", r.effectsOnIdentity(func() { r.handleStaleReport(r.b) }))
		})
	}
}
