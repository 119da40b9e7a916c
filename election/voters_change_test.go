package election

import (
	"fmt"
	"testing"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
	"github.com/interlok-ha/interlok-ha/internal/election/rule"
)

// listInWords returns this instance's list of voters with its version, such as "2 of abc, 5.3".
func (r *rig) listInWords() string {
	return fmt.Sprintf("%s, %d.%d", votersInWords(r.voters), r.voters.Epoch, uint16(r.voters.N))
}

func (r *rig) listAfterUpdate() string {
	r.updateVoters()
	return r.listInWords()
}

// The voter c is silent, and the spare d can replace it. "2 of abc, 5.3" is the unchanged list: its quorum, its voters
// and its version.
func TestOnlyAMasterChangesAnAgreedList(t *testing.T) {
	for _, c := range []rigCase[string]{
		{"a master", "3 of abcd, 5.4", func(r *rig) { r.lead(r.b, r.d) }},
		{"a slave", "2 of abc, 5.3", unchanged},
		{"a claimer", "2 of abc, 5.3", (*rig).announceOwnClaim},
		{"a slave while the rule is off", "2 of abc, 5.3", func(r *rig) { r.cfg.Off = rule.ByMaster }},
		{"a claimer while the rule is off", "2 of abd, 6.0", func(r *rig) {
			r.cfg.Off = rule.ByMaster
			r.announceOwnClaim()
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.offerSpare()
			c.vary(r)

			c.check(t, "list after update", r.listAfterUpdate())
		})
	}
}

// The master of the epoch 6 wants to add the spare d to the list "2 of abc, 5.3" (quorum, voters, version). It first
// republishes that list, which cancels any change that its predecessor left unfinished.
func TestNewMasterFirstStoresThePresentListUnderItsEpoch(t *testing.T) {
	for _, c := range []rigCase[string]{
		{"the rule applies", "2 of abc, 6.0", unchanged},
		{"it is off", "3 of abcd, 6.0", func(r *rig) { r.cfg.Off = rule.Stamp }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.disk.Reigned++
			r.leadWithSpare()
			c.vary(r)

			c.check(t, "list after update", r.listAfterUpdate())
		})
	}
}

// The list is "2 of abc, 5.3" (quorum, voters, version), c is silent, and d is a spare. An elected master would change
// the list in small steps. An apostrophe marks a reinstalled voter.
func TestMasterThatTheListedVotersDidNotElectReplacesTheListAtOnce(t *testing.T) {
	electByReinstalled := func(r *rig) {
		r.disk.Mark = 2
		r.b.Mark = 2
		r.lead(r.b)
	}

	for _, c := range []rigCase[string]{
		{"it is forced", "2 of abd, 5.4", func(r *rig) { r.leadByForce(r.b, r.d) }},
		{"it is forced, and has no votes", "2 of abd, 5.4", func(r *rig) {
			r.leadByForce()
			r.d.Seniority.Sent = false // An early release is admitted without a vote.
		}},
		{"reinstalled machines have elected it", "2 of a'b'c, 5.4", electByReinstalled},
		{"the new list would cost its lease", "2 of abc, 5.3", func(r *rig) {
			electByReinstalled(r)
			r.grant(r.b, voteWithLittleLeaseLeft)
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.offerSpare()
			c.vary(r)

			c.check(t, "list after update", r.listAfterUpdate())
		})
	}
}

// No voters are agreed yet, and this master has the vote of b. A result has the quorum, the voters and the version. The
// version 0.0 means that the list is still only this instance's own choice.
func TestMasterMakesTheFirstListOnceEnoughVotersCanStoreIt(t *testing.T) {
	for _, c := range []rigCase[string]{
		{"three can store it", "2 of abc, 5.0", unchanged},
		{"one runs a release without lists", "2 of abc, 0.0", func(r *rig) { r.c.Traits = 0 }},
		{"one has left", "2 of ab, 0.0", func(r *rig) { r.c.left = true }},
		{"one has left on whose vote the lease rests", "2 of abc, 0.0", func(r *rig) { r.b.left = true }},
		{"a forced master needs no such vote", "2 of ac, 0.0", func(r *rig) {
			r.b.left = true
			r.term.forced = true
		}},
		{"a slave only updates its own choice", "2 of abc, 0.0", func(r *rig) {
			r.state = heartbeat.StateSlave
			r.voters = announce.Voters{}
		}},
		{"an instance without a quorum has no list", "0 of , 0.0", (*rig).dropQuorumSetting},
		{"the rule is off", "2 of abc, 0.0", func(r *rig) { r.cfg.Off = rule.Agreed }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.dropAgreedVoters()
			r.lead(r.b)
			c.vary(r)

			c.check(t, "list after update", r.listAfterUpdate())
		})
	}
}

// The version 0.0 means that the list of voters is still only this instance's own choice.
func TestClaimerDoesNotMakeTheFirstList(t *testing.T) {
	r := quorumRig(t)
	r.dropAgreedVoters()
	r.announceOwnClaim()

	if got, want := r.listAfterUpdate(), "2 of abc, 0.0"; got != want {
		t.Errorf("list of a claimer = %q, want %q", got, want)
	}
}

// The master wants to replace the silent voter c by the spare d, and its first step is to add d. A list is written as
// its quorum, its voters and its version.
func TestStepOfTheVotersWaitsUntilItIsSafe(t *testing.T) {
	const (
		waits = "2 of abc, 5.3"
		adds  = "3 of abcd, 5.4"
	)
	haveRecords := func(r *rig, ids ...heartbeat.InstanceID) {
		r.cfg.Commits = true
		r.term.lastCommitReport.Complete = ids
	}

	for _, c := range []rigCase[string]{
		{"no majority has stored the present list", waits, func(r *rig) { r.b.Voters.N-- }},
		{"the rule for that is off", adds, func(r *rig) {
			r.b.Voters.N--
			r.cfg.Off = rule.Step
		}},
		{"less than half a lease would remain", waits, func(r *rig) { r.grant(r.b, voteWithLittleLeaseLeft) }},
		{"the new voter has the records", adds, func(r *rig) { haveRecords(r, r.cfg.Self, r.d.Instance) }},
		{"a quorum of the wanted list lacks them", waits, func(r *rig) {
			haveRecords(r, r.cfg.Self, r.c.Instance)
		}},
		{"a quorum of the next step lacks them", waits, func(r *rig) {
			e := r.add("e")
			r.grant(e, 0)
			r.b.Wish = 0
			haveRecords(r, r.d.Instance, e.Instance)
		}},
		{"the rule to add first is off", "2 of ab, 5.4", func(r *rig) { r.cfg.Off = rule.AddFirst }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.leadWithSpare()
			c.vary(r)

			c.check(t, "list after update", r.listAfterUpdate())
		})
	}
}

// The master has added d, and all voters that it hears have stored that list. A list is written as its quorum, its
// voters and its version.
func TestFailedStepOfTheVotersIsTakenBack(t *testing.T) {
	const (
		waits     = "3 of abcd, 5.4"
		goesOn    = "2 of abd, 5.5"
		takenBack = "2 of abc, 5.5"
	)
	makeOverdue := func(r *rig) { r.term.lastVoterChange.at -= r.timers.Down + 1 }

	for _, c := range []rigCase[string]{
		{"it is stored", goesOn, unchanged},
		{"it was stored late", goesOn, makeOverdue},
		{"it is not stored yet", waits, func(r *rig) { r.d.Voters.N-- }},
		{"it is not stored in time", takenBack, func(r *rig) {
			r.d.Voters.N--
			makeOverdue(r)
		}},
		{"it is not stored in time, but has not raised the quorum", "2 of abd, 5.3", func(r *rig) {
			r.voters = votersNamed(2, "abd")
			r.b.Voters.N = 0
			r.d.Voters.N = 0
			makeOverdue(r)
		}},
		{"the new voter stops renewing", takenBack, func(r *rig) { r.grant(r.d, voteWithLittleLeaseLeft) }},
		{"the old list would cost the lease too", goesOn, func(r *rig) {
			r.grant(r.b, voteWithLittleLeaseLeft)
		}},
		{"the rule is off", goesOn, func(r *rig) {
			r.grant(r.d, voteWithLittleLeaseLeft)
			r.cfg.Off = rule.TakeBack
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.leadWithSpare()
			r.updateVoters()
			r.storeEverywhere(r.voters)
			c.vary(r)

			c.check(t, "list after update", r.listAfterUpdate())
		})
	}
}

// The master has added c, and all voters have stored that list. It then forgets the previous one.
func TestCompletedChangeOfTheVotersCannotBeTakenBack(t *testing.T) {
	r := quorumRig(t)
	r.lead(r.b, r.c)
	r.term.lastVoterChange = voterChange{previousList: votersNamed(2, "ab"), at: r.now}

	r.updateVoters()

	if got := r.term.lastVoterChange; got != (voterChange{}) {
		t.Errorf("the master may still return to the list %s", votersInWords(got.previousList))
	}
}

// The voter c has an older list, so a majority for the present one depends on b.
func TestOnlyListedVotersInContactShowThatAListIsStored(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"a second voter has stored it", true, unchanged},
		{"that voter misses our packets", false, func(r *rig) { r.deafen(r.b) }},
		{"it was reinstalled", false, func(r *rig) { r.b.Mark = 2 }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.c.Voters.N--
			c.vary(r)

			c.check(t, "majority stored voters", r.majorityStoredVoters())
		})
	}
}

// The master is ready to replace the silent voter c by a spare, which it would do with its next heartbeat. News in a
// packet of b makes it act at once.
func TestPacketThatMayAllowAStepOfTheVotersIsActedOnAtOnce(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"an ordinary heartbeat", false, unchanged},
		{"the sender offers its seat", true, func(r *rig) { r.incoming.Wish = 0 }},
		{"a newer list", true, func(r *rig) { r.incoming.Voters.N++ }},
		{"a goodbye", true, func(r *rig) { r.incoming.Kind = heartbeat.KindLeave }},
		{"the first list waits for the next heartbeat", false, func(r *rig) {
			r.incoming.Kind = heartbeat.KindLeave
			r.dropAgreedVoters()
		}},
		{"a claimer waits too, even with rule.ByMaster off", false, func(r *rig) {
			r.incoming.Kind = heartbeat.KindLeave
			r.cfg.Off = rule.ByMaster
			r.announceOwnClaim()
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.leadWithSpare()
			r.incoming = r.b.Packet
			c.vary(r)

			before := r.voters
			r.scheduleVoterRecheck(r.b, &r.incoming)
			r.tickVoterChange()
			c.check(t, "changes list", r.voters != before)
		})
	}
}
