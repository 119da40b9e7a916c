package election

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/rule"
)

func TestInstanceAnnouncesItsVotesOnlyIfItMayVote(t *testing.T) {
	for _, c := range []rigCase[uint8]{
		{"it may vote", 1, unchanged},
		{"it uses no quorum", 0, func(r *rig) { r.cfg.Quorum = 0 }},
		{"the settings name other voters", 0, func(r *rig) { r.cfg.Voters = []heartbeat.NodeID{r.b.Node} }},
		{"it was removed", 0, func(r *rig) { r.remove(r.self()) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			c.vary(r)

			c.check(t, "announced votes", r.self().Wish)
		})
	}
}

func TestInstanceAnnouncesItsSeniorityOnlyIfItUsesAList(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"it uses a list", true, unchanged},
		{"it uses no quorum", false, func(r *rig) { r.cfg.Quorum = 0 }},
		{"the rule is off", false, func(r *rig) { r.cfg.Off = rule.Agreed }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			c.vary(r)

			c.check(t, "is sent", r.self().Seniority.Sent)
		})
	}
}

// The quorum is 2. Before any voters are agreed, two separate groups of instances could each reach it.
func TestFirstMasterOfUnknownVotersNeedsOneMoreVote(t *testing.T) {
	for _, c := range []rigCase[int]{
		{"the cluster is new", 3, unchanged},
		{"it has an agreed list", 2, func(r *rig) { r.storeEverywhere(votersNamed(2, "abc")) }},
		{"it has had a master", 2, func(r *rig) { r.disk.Reigned = 1 }},
		{"the settings name the voters", 2, func(r *rig) { r.cfg.Voters = []heartbeat.NodeID{r.cfg.Node} }},
		{"they name a database", 2, func(r *rig) { r.cfg.Store = true }},
		{"the wait is over", 2, func(r *rig) { r.now += r.cfg.AloneWait }},
		{"the rule is off", 2, func(r *rig) { r.cfg.Off = rule.First }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.makeClusterNew()
			r.cfg.AloneWait = 2 * time.Hour
			c.vary(r)

			c.check(t, "votes needed", r.votesNeeded())
		})
	}
}

// The instance adopts the list of a, b and c. Each case sets the list that it had before.
func TestListIsReportedIfItIsTheFirstOrHasOtherVoters(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"only the version changes", false, func(r *rig) { r.voters.N-- }},
		{"a voter is added", true, func(r *rig) { r.voters = votersNamed(2, "ab") }},
		{"it is the first agreed list", true, (*rig).dropAgreedVoters},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			c.vary(r)

			r.setVoters(votersNamed(2, "abc"))
			c.check(t, "is reported", r.hasEmitted(EventVoters))
		})
	}
}

// The peer r.d sends a newer list of voters. It is a spare unless the case says otherwise.
func TestNewerListIsTakenFromAVoterOrTheFollowedMaster(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"from a voter", true, func(r *rig) { r.d = r.b }},
		{"from a spare", false, unchanged},
		{"from the followed master", true, func(r *rig) { r.follow(r.d) }},
		{"from another master", false, func(r *rig) { r.d.State = heartbeat.StateMaster }},
		{"from a master that has stepped down", false, func(r *rig) {
			r.follow(r.d)
			r.d.State = heartbeat.StateStopping
		}},
		{"the first list from anybody", true, (*rig).dropAgreedVoters},
		{"by an instance that the voters reject", false, func(r *rig) {
			r.dropAgreedVoters()
			r.strangers = []Stranger{{Name: "d", Agreed: true}}
		}},
		{"by an instance without a quorum", false, func(r *rig) {
			r.dropAgreedVoters()
			r.cfg.Quorum = 0
		}},
		{"by an elected master", false, func(r *rig) {
			r.d = r.b
			r.lead(r.b)
		}},
		{"by a forced master", true, func(r *rig) {
			r.d = r.b
			r.leadByForce()
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.d = r.add("d")
			c.vary(r)

			r.d.Voters = votersNamed(2, "abd")
			r.d.Voters.N++
			r.learnVoters(r.d)
			c.check(t, "is taken", r.voters == r.d.Voters)
		})
	}
}

// The peer b asks for a vote. A removed master keeps it until it has handed over. An early release (no Traits) does not
// check the list of voters itself.
func TestRemovedSlavesAndUnlistedEarlyReleasesGetNoVote(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"a removed slave", false, func(r *rig) { r.remove(r.b) }},
		{"a removed master", true, func(r *rig) {
			r.remove(r.b)
			r.follow(r.b)
		}},
		{"an unlisted peer", true, func(r *rig) { r.voters = votersNamed(2, "acd") }},
		{"a listed peer of an early release", true, func(r *rig) { r.b.Traits = 0 }},
		{"an unlisted peer of an early release", false, func(r *rig) {
			r.voters = votersNamed(2, "acd")
			r.b.Traits = 0
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			c.vary(r)

			c.check(t, "may get vote", r.mayVoteFor(r.b))
		})
	}
}

// The peers use a quorum, and this instance lacks that setting. That is a fault while they are enough to elect a
// master.
func TestInstanceEntersAndLeavesTheFaultUnlessItHasATerm(t *testing.T) {
	beAtFault := func(r *rig) {
		r.checkFault()
		r.clearOutput()
	}

	for _, c := range []rigCase[string]{
		{"a slave", "at fault, reported", unchanged},
		{"a claimer", "at fault, reported, withdrawn", (*rig).announceOwnClaim},
		{"a forced claimer", "", (*rig).claimByForce},
		{"a master", "", func(r *rig) { r.lead() }},
		{"a former master whose work is stopping", "", func(r *rig) { r.state = heartbeat.StateStopping }},
		{"the fault lasts", "at fault", beAtFault},
		{"its reason is gone", "", func(r *rig) {
			beAtFault(r)
			r.c.left = true
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.dropQuorumSetting()
			c.vary(r)

			r.checkFault()

			var facts factList
			facts.add("at fault", r.state == heartbeat.StateFault)
			facts.add("reported", r.hasEmitted(EventFault))
			facts.add("withdrawn", r.lastKindSent() == heartbeat.KindWithdraw)
			c.check(t, "effects", facts.String())
		})
	}
}

func TestMissingQuorumSettingIsAFaultIfThePeersCanElectAMaster(t *testing.T) {
	const fault = "the others elect by votes: give failover.quorum=2 to this instance too"

	for _, c := range []rigCase[string]{
		{"two voters are in contact", fault, unchanged},
		{"one has fallen silent", fault, func(r *rig) { r.silence(r.c) }},
		{"one is in contact only by its own longer lease", fault, func(r *rig) {
			r.c.Retries = 10
			r.deafen(r.c)
			r.c.hadTwoWayContact = false
		}},
		{"one has left", "", func(r *rig) { r.c.left = true }},
		{"one is at fault", "", func(r *rig) { r.c.State = heartbeat.StateFault }},
		{"both are processes of one machine", "", func(r *rig) { r.c.Node = r.b.Node }},
		{"a peer without votes has a greater quorum", fault, func(r *rig) {
			r.d = r.add("d")
			r.d.Votes = 0
			r.d.Quorum = 3
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.dropQuorumSetting()
			c.vary(r)

			c.check(t, "quorum mismatch", r.quorumMismatch())
		})
	}
}

// r.b and r.d are two processes of one machine, and r.d has the greater id. The result is about r.b.
func TestLastHeardProcessOfAMachineIsItsNewest(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"the other was heard earlier", true, func(r *rig) { r.d.heardAt-- }},
		{"it was heard later", false, func(r *rig) { r.b.heardAt-- }},
		{"it was heard at the same time, so the ids decide", false, unchanged},
		{"it was heard later, but is at fault", true, func(r *rig) {
			r.b.heardAt--
			r.d.State = heartbeat.StateFault
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.d = r.add("b")
			c.vary(r)

			c.check(t, "is newest", r.isNewestProcessOfPeer(r.b))
		})
	}
}

// A master delays a handover while the voters that would elect its successor are about to be ready. Here c is silent,
// so both this master and b are needed. A voter in its embargo has just started, and may not vote yet.
func TestVotersAreStartingIfTooFewAreReadyButEnoughAreExpected(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"the second voter is ready", false, unchanged},
		{"it is in its embargo", true, func(r *rig) { r.b.Flags |= heartbeat.FlagEmbargo }},
		{"it was reinstalled", true, func(r *rig) { r.b.Mark = 2 }},
		{"it misses our packets", true, func(r *rig) { r.deafen(r.b) }},
		{"it is silent", false, func(r *rig) { r.silence(r.b) }},
		{"it is silent, and there is a spare", true, func(r *rig) {
			r.silence(r.b)
			r.add("d")
		}},
		{"it has just left, and may be restarting", true, func(r *rig) {
			r.b.Wish = 0
			r.b.left = true
		}},
		{"it is stopping, and the third has just returned", true, func(r *rig) {
			r.b.Wish = 0
			r.c.heardAt = r.now
		}},
		{"this instance is in its embargo", true, (*rig).beginEmbargo},
		{"this instance is leaving, so the votes will not suffice", false, func(r *rig) {
			r.leaving = true
			r.b.Flags |= heartbeat.FlagEmbargo
		}},
		{"this instance is testing its disk", true, func(r *rig) {
			r.handover.testWriteSaveSeq = r.requestSave()
		}},
		{"it is testing its disk, and two others are ready", false, func(r *rig) {
			r.handover.testWriteSaveSeq = r.requestSave()
			r.add("c")
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.lead(r.b)
			r.silence(r.c)
			c.vary(r)

			c.check(t, "voters are starting", r.votersAreStarting())
		})
	}
}
