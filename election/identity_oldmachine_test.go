package election

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// This empty instance has copied the list of voters of a machine from before a restore, and b has the restored log. A
// restored cluster begins without a list, so b is a sign of one only while it has none.
func TestEmptyInstanceSuspectsARestoreOnlyIfThePeerWithTheLogHasNoList(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"the peer with the log has no list", true, unchanged},
		{"it has one", false, func(r *rig) { r.b.Voters = r.voters }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.restoreAndMeetOldMachine()
			r.b.Log = r.log
			r.log = heartbeat.LogPos{}
			r.voters = r.incoming.Voters
			c.vary(r)

			c.check(t, "may be in restored cluster", r.mayBeInRestoredCluster())
		})
	}
}

// After a restore, the peer y and the database still have the old list of voters. Then a packet with that list arrives
// from x, another old machine.
func TestIgnoredOldMachinesStopBeingPeers(t *testing.T) {
	r := quorumRig(t)
	r.restoreAndMeetOldMachine()
	old := r.add("y")
	old.Voters = r.incoming.Voters
	database := r.addDatabase()
	database.Voters = r.incoming.Voters

	r.receive(&r.incoming, r.incomingFrom)

	if r.peer(old.Instance) != nil || r.peer(r.incoming.Instance) != nil {
		t.Error("an old machine is among the peers")
	}
	if r.peer(r.b.Instance) == nil {
		t.Error("a machine of the restored cluster is no longer a peer")
	}
	if r.database() == nil {
		t.Error("the database is no longer a peer")
	}
}

// After a restore, the old machine x has sent its packet 9. Then the first packet of the old machine y arrives.
func TestOldMachinesAreTrackedWhileTheyAreHeard(t *testing.T) {
	for _, c := range []rigCase[int]{
		{"a second one has a lower sequence number", 2, unchanged},
		{"the first has been silent for over two leases", 1, func(r *rig) { r.now += 2*r.timers.Down + 1 }},
		{"the list is full", maxPeers, func(r *rig) {
			for len(r.oldMachines) < maxPeers {
				r.oldMachines = append(r.oldMachines, r.oldMachines[0])
			}
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.restoreAndMeetOldMachine()
			r.incoming.Seq = 9
			r.trackSender()
			r.meetOldMachine("y")
			c.vary(r)

			r.trackSender()
			c.check(t, "tracked machines", len(r.oldMachines))
		})
	}
}

// A machine from before a restore acknowledges the packets of the instance that the case names. If that one is unknown
// here, it is hidden, for example by a firewall, and may give the old machine a vote.
func TestOnlyAnUnknownInstanceThatAnOldMachineHearsIsHidden(t *testing.T) {
	hear := func(r *rig, id heartbeat.InstanceID) {
		r.incoming.Heard = []heartbeat.Heard{{Instance: id.Prefix(), Seq: 1}}
	}

	for _, c := range []rigCase[bool]{
		{"an unknown instance", true, func(r *rig) { hear(r, heartbeat.InstanceID{'y'}) }},
		{"this instance", false, func(r *rig) { hear(r, r.cfg.Self) }},
		{"a peer", false, func(r *rig) { hear(r, r.b.Instance) }},
		{"another old machine", false, func(r *rig) {
			r.trackSender()
			r.meetOldMachine("y")
			hear(r, r.oldMachines[0].instance)
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.restoreAndMeetOldMachine()
			c.vary(r)

			c.check(t, "is hidden", len(r.hiddenPeers(&r.incoming, nil)) > 0)
		})
	}
}

// A machine from before a restore says that it follows the master that the case names. The instances of the restored
// cluster have no agreed list of voters yet.
func TestMasterThatAnOldMachineNamesIsOldUnlessItIsOfTheRestoredCluster(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"this instance", false, func(r *rig) { r.incoming.Master.Instance = r.cfg.Self }},
		{"a peer without a list", false, func(r *rig) { r.incoming.Master.Instance = r.b.Instance }},
		{"an unknown instance", true, func(r *rig) { r.incoming.Master.Instance = heartbeat.InstanceID{'y'} }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.restoreAndMeetOldMachine()
			c.vary(r)

			c.check(t, "is old", r.reportsOldMaster(&r.incoming))
		})
	}
}

// A machine from before a restore needs a second vote to elect a master. A hidden peer is one that only it hears. Its
// votes are counted twice: with those of its witness database, and without.
func TestOldMachineFindsItsSecondVoteInAHiddenPeerOrTheDatabase(t *testing.T) {
	hide := func(r *rig, prefix [8]byte) {
		r.oldMachines[0].hidden = []hiddenPeer{{first: heartbeat.Heard{Instance: prefix}, runs: true}}
	}

	type quorum struct{ withDatabase, withoutDatabase bool }

	for _, c := range []rigCase[quorum]{
		{"it is alone", quorum{}, unchanged},
		{"it hears a hidden machine", quorum{withDatabase: true, withoutDatabase: true}, func(r *rig) {
			hide(r, [8]byte{'y'})
		}},
		{"that one has become a peer since", quorum{}, func(r *rig) { hide(r, r.b.Instance.Prefix()) }},
		{"it hears its database", quorum{withDatabase: true}, func(r *rig) {
			hide(r, databaseIDOf(r.incoming.Instance))
		}},
		{"its list has a database", quorum{withDatabase: true}, func(r *rig) {
			r.oldMachines[0].voters.Seats[2] = r.addDatabase().seat()
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.restoreAndMeetOldMachine()
			r.trackSender()
			c.vary(r)

			got := quorum{
				withDatabase:    r.oldVotesSuffice(r.oldMachines[0], false),
				withoutDatabase: r.oldVotesSuffice(r.oldMachines[0], true),
			}
			c.check(t, "has quorum", got)
		})
	}
}

// The master of a restored cluster has so far ignored a machine from before the restore. That machine now reports a
// master of its own, so the service might run twice.
func TestRestoredMasterStepsDownOnceIgnoredMachinesMayRunTheService(t *testing.T) {
	for _, c := range []rigCase[string]{
		{"an old machine reports a master", "stops", unchanged},
		{"they have no master and no quorum", "ignores", func(r *rig) { r.oldMachines[0].hasMaster = false }},
		{"this instance is a slave", "ignores", func(r *rig) { r.state = heartbeat.StateSlave }},
		{"it has an agreed list by now", "ignores", func(r *rig) { r.voters.Epoch = r.term.epoch }},
		{"it ignores nobody", "", func(r *rig) { r.strangers = nil }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.restoreAndMeetOldMachine()
			r.lead(r.b)
			r.receive(&r.incoming, r.incomingFrom)
			r.oldMachines[0].hasMaster = true
			c.vary(r)

			r.tickOldMachines()

			var facts factList
			facts.add("stops", r.state == heartbeat.StateStopping)
			facts.add("ignores", len(r.strangers) > 0 && r.strangers[0].Ignored)
			c.check(t, "effects", facts.String())
		})
	}
}
