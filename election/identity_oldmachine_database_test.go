package election

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// This instance is master of a restored cluster by the vote of the witness database. A machine from before the restore
// drops its heartbeats. If that machine names it as master, and has heard no other machine, it must have read that in
// the same record of the database (the register).
func TestOldMachineThatNamesThisMasterAndHearsOnlyItsDatabaseReadsTheSameRegister(t *testing.T) {
	hearMachineOnce := func(r *rig) {
		earlier := r.incoming
		earlier.Heard = []heartbeat.Heard{{Instance: r.b.Instance.Prefix()}}
		r.trackOldMachine(&earlier, true)
	}

	for _, c := range []rigCase[bool]{
		{"it names this master, and hears only its database", true, unchanged},
		{"it names no master", false, func(r *rig) { r.incoming.Master = heartbeat.Sighting{} }},
		{"it hears a machine", false, func(r *rig) { r.incoming.Heard[0].Instance = r.b.Instance.Prefix() }},
		{"it has heard one earlier", false, hearMachineOnce},
		{"only its previous process has heard one", true, func(r *rig) {
			hearMachineOnce(r)
			r.incoming.Instance[1]++
			r.incoming.Heard = nil
		}},
		{"it has named this master earlier", true, func(r *rig) {
			r.trackSender()
			r.incoming.Master = heartbeat.Sighting{}
		}},
		{"this master lacks the database's vote", false, func(r *rig) { r.d.votedOnSeq = 0 }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.leadRestoredWithDatabase()
			r.incoming.Master.Instance = r.cfg.Self
			r.incoming.Heard = []heartbeat.Heard{{Instance: databaseIDOf(r.incoming.Instance)}}
			c.vary(r)

			r.trackSender()
			c.check(t, "is proved", r.readsSameRegister(r.oldMachines[0]))
		})
	}
}

// A machine from before a restore has just started, and listens for 5 s before it may claim. The restored master may
// work until 1 s before that. Each earlier packet of the machine stands for up to 1.05 s that have passed. The deadline
// is 0 if the listening may be over.
func TestMasterWaitsForEvidenceOnlyWhileTheOldMachineSurelyListens(t *testing.T) {
	for _, c := range []rigCase[time.Duration]{
		{"its first packet", rigNow + 4*time.Second, unchanged},
		{"its third packet", rigNow + 1900*time.Millisecond, func(r *rig) { r.incoming.Seq = 3 }},
		{"a packet after a whole lease", 0, func(r *rig) { r.incoming.Seq = 6 }},
		{"a packet of a slave", 0, func(r *rig) { r.incoming.State = heartbeat.StateSlave }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.restoreAndMeetOldMachine()
			r.incoming.State = heartbeat.StateListening
			c.vary(r)

			c.check(t, "deadline", r.latestStepDownFor(&r.incoming))
		})
	}
}

// awaitEvidence lets the restored master wait one more second for evidence from the old machine.
func (r *rig) awaitEvidence() {
	r.leadRestoredWithDatabase()
	r.trackSender()
	r.oldMachines[0].database.dueAt = r.now + time.Second
}

// A machine from before the restore has 1 s left to show that it uses the same record (register) in the witness
// database as this master. Until it has, the master's right to work (the guard) ends then, and not with its lease.
func TestGuardOfARestoredMasterEndsWhenAwaitedEvidenceIsDue(t *testing.T) {
	const lease = 4 * time.Second

	for _, c := range []rigCase[time.Duration]{
		{"the evidence is awaited", time.Second, unchanged},
		{"it has arrived", lease, func(r *rig) { r.oldMachines[0].database.register = r.d.Mark }},
		{"it is about another register", time.Second, func(r *rig) { r.oldMachines[0].database.register = 8 }},
		{"none is awaited", lease, func(r *rig) { r.oldMachines[0].database.dueAt = 0 }},
		{"the old list has no database", lease, func(r *rig) { r.oldMachines[0].voters = votersNamed(2, "xy") }},
		{"the master has an agreed list", lease, func(r *rig) { r.voters.Epoch = r.term.epoch }},
		{"it is forced", lease, func(r *rig) { r.term.forced = true }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.awaitEvidence()
			c.vary(r)

			c.check(t, "guard left", r.guard().Until-r.now)
		})
	}
}

// The witness database votes for the master of a restored cluster. Its vote is not counted for a machine from before
// the restore if that has shown that it uses the same record there, or still has time (1 s) to show it.
func TestDatabaseIsDiscountedWhileEvidenceIsAwaitedOrPresent(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"the evidence is awaited", true, unchanged},
		{"it is awaited by a master without the vote", false, func(r *rig) { r.d.votedOnSeq = 0 }},
		{"it is overdue", false, func(r *rig) { r.now += time.Second }},
		{"it has arrived", true, func(r *rig) {
			r.oldMachines[0].database.register = r.d.Mark
			r.now += time.Second
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.awaitEvidence()
			c.vary(r)

			c.check(t, "discounts database", r.discountsDatabase())
		})
	}
}

// This instance is master, and r.d is the witness database, which has just voted for it.
func TestVoteOfTheDatabaseCountsOnlyForAMasterAndForOneLease(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"the vote is fresh", true, unchanged},
		{"it is a lease old", false, func(r *rig) { r.grant(r.d, r.timers.Lease) }},
		{"its request was not sent", false, func(r *rig) { r.handleSendFailed(r.d.votedOnSeq) }},
		{"the term has ended", false, func(r *rig) { r.state = heartbeat.StateSlave }},
		{"there is no database", false, func(r *rig) { r.peers = nil }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.leadRestoredWithDatabase()
			c.vary(r)

			c.check(t, "has database vote", r.hasDatabaseVote())
		})
	}
}

// The master of a restored cluster hears its peer b, and has no vote of the witness database r.d. It needs that vote
// only if b cannot complete the quorum.
func TestRestoredClusterDependsOnTheDatabaseIfItHasOrNeedsItsVote(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"a second restored machine is heard", false, unchanged},
		{"that machine is silent", true, func(r *rig) { r.silence(r.b) }},
		{"it has an old list", true, func(r *rig) { r.b.Voters = r.incoming.Voters }},
		{"the database votes for this master", true, func(r *rig) { r.grant(r.d, 0) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.leadRestoredWithDatabase()
			r.d.votedOnSeq = 0
			r.b.heardAt = r.now
			c.vary(r)

			c.check(t, "depends on database", r.dependsOnDatabase())
		})
	}
}
