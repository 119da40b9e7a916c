package election

import (
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/rule"
)

// These constants name the last argument of promote and requestHandover.
const withForce, withoutForce = true, false

func TestClaimWaitsForObjections(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"it has just been announced", true, unchanged},
		{"the rule is off", false, func(r *rig) { r.cfg.Off = rule.Window }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			c.vary(r)

			r.campaign(claimAfterSilence)
			c.check(t, "waits", !r.claimWon())
		})
	}
}

// The last term had the epoch 5. The silent voters may have elected later masters, which a forced one must outrank.
func TestForcedClaimSkipsTheEpochsThatMissingVotersMayHaveUsed(t *testing.T) {
	const nextEpoch = 6

	for _, c := range []rigCase[uint64]{
		{"most voters are away", nextEpoch + forcedEpochGap, func(r *rig) { r.startClaim(claimForced) }},
		{"the claim is not forced", nextEpoch, func(r *rig) { r.startClaim(claimAfterSilence) }},
		{"a majority is present", nextEpoch, func(r *rig) {
			r.renewContact(r.b)
			r.startClaim(claimForced)
		}},
		{"no earlier term is known", nextEpoch, func(r *rig) {
			r.disk.Reigned = 0
			r.startClaim(claimForced)
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.useQuorum()
			r.silence(r.b, r.c)
			c.vary(r)

			c.check(t, "epoch of the claim", r.claim.epoch)
		})
	}
}

func TestClaimIsSentOnlyOnceItsEpochIsStored(t *testing.T) {
	for _, c := range []rigCase[string]{
		{"the write is under way", "", unchanged},
		{"only an earlier write is done", "", func(r *rig) { r.handleSaved(r.claim.saveSeq - 1) }},
		{"the write is done", "claim", (*rig).storeState},
		{"the rule is off", "claim", func(r *rig) {
			r.cfg.Off = rule.SaveFirst
			r.raiseClaimEpoch()
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.startClaim(claimAfterSilence)
			c.vary(r)
			r.clearOutput()

			r.tickClaim()
			c.check(t, "sent packets", r.sentKinds())
		})
	}
}

// A claim is announced once its epoch is stored. A later save must not restart its wait.
func TestWaitForObjectionsBeginsOnlyWithTheSaveOfARunningClaim(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"the claim waits for that save", true, unchanged},
		{"the claim was stored before", false, (*rig).storeState},
		{"the claim was withdrawn", false, func(r *rig) { r.withdrawClaim("drained") }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.startClaim(claimAfterSilence)
			c.vary(r)

			r.now += time.Millisecond
			r.storeState()
			c.check(t, "the wait begins", r.claim.announcedAt == r.now)
		})
	}
}

// A voter that is still writing its vote to disk names the claimer without an epoch. A failed claim emits no-majority,
// and a change of state.
func TestClaimWithoutVotesFailsAtItsDeadlineUnlessVotesAreBeingStored(t *testing.T) {
	for _, c := range []rigCase[string]{
		{"no voter has answered", "no-majority state", unchanged},
		{"a voter is storing its vote", "", func(r *rig) { r.b.Promise.Instance = r.cfg.Self }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.useQuorum()
			r.campaign(claimAfterSilence)
			r.claim.deadline = r.now
			c.vary(r)
			r.clearOutput()

			r.tickClaim()
			c.check(t, "events", r.eventTypes())
		})
	}
}

// A claim after a refused connection waits for objections only for timers.Refused, and is sent three times in that
// time.
func TestClaimAfterARefusalIsRepeatedWithinItsShortWait(t *testing.T) {
	r := logRig(t)
	r.campaign(claimAfterRefusal)
	r.tickClaim()

	if got, want := r.claim.nextSendAt-r.now, r.timers.Refused/3; got != want {
		t.Errorf("the claim is repeated after %v, want %v", got, want)
	}
}

func TestMajorityWinsAtOnceIfTheMasterIsSurelyGone(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"the master is dead", true, func(r *rig) { r.campaign(claimAfterDeath) }},
		{"the master has resigned", true, func(r *rig) { r.campaign(claimAfterHandover) }},
		{"the master is only silent", false, func(r *rig) { r.campaign(claimAfterSilence) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.useQuorum()
			c.vary(r)

			r.collectVotes()
			c.check(t, "claim won", r.claimWon())
		})
	}
}

func TestForceEndsWithTheTerm(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"the term lasts", true, unchanged},
		{"the term has ended", false, func(r *rig) { r.endTerm("isolated") }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.useQuorum()
			r.winWithAllVotes()
			r.term.forced = true
			c.vary(r)

			c.check(t, "is forced", r.isForced())
		})
	}
}

func TestRefusedConnectionsAreIgnoredForAWhileAfterAFalseSuspicion(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"a claim after a refusal was withdrawn", false, func(r *rig) { r.campaign(claimAfterRefusal) }},
		{"another claim was withdrawn", true, func(r *rig) { r.campaign(claimAfterSilence) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			c.vary(r)

			r.withdrawClaim("the master lives")
			r.seeRefusal()
			c.check(t, "suspects master", r.suspectsMaster())
		})
	}
}

func TestOwnVoteIsFreedWhenAClaimOrATermEnds(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"the claim lasts", true, unchanged},
		{"the claim is withdrawn", false, func(r *rig) { r.withdrawClaim("drained") }},
		{"the master resigns", false, func(r *rig) {
			r.beginTerm()
			r.resign(r.b.Instance)
		}},
		{"the term is lost", false, func(r *rig) {
			r.beginTerm()
			r.endTerm("the work has ended")
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.useQuorum()
			r.campaign(claimAfterSilence)
			r.collectVotes()
			c.vary(r)

			c.check(t, "has unexpired promise", r.hasUnexpiredPromise())
		})
	}
}

// competeWithPeer starts a claim for the epoch 6. The peer b claims that epoch too, and ranks worse.
func (r *rig) competeWithPeer() {
	r.campaign(claimAfterSilence)
	r.b.State = heartbeat.StateClaiming
	r.b.Epoch = 6
}

// This instance and b claim at the same time. The position 1 ranks b better, and the position 0 (none) ranks it worse.
func TestClaimGivesWayToABetterOneThatCanWin(t *testing.T) {
	cannotGetVotes := func(r *rig) {
		r.useQuorum()
		r.deafen(r.b)
	}

	for _, c := range []rigCase[bool]{
		{"the other ranks better", true, unchanged},
		{"the other ranks worse", false, func(r *rig) { r.b.Order.Position = 0 }},
		{"the other ranks worse, but is forced", true, func(r *rig) {
			r.b.Order.Position = 0
			r.b.Flags |= heartbeat.FlagForced
		}},
		{"the rule is off", false, func(r *rig) { r.cfg.Off = rule.Crossed }},
		{"the other receives nothing, and needs no votes", true, func(r *rig) { r.deafen(r.b) }},
		{"the other cannot receive its votes", false, cannotGetVotes},
		{"the other cannot receive its votes, and that rule is off", true, func(r *rig) {
			cannotGetVotes(r)
			r.cfg.Off = rule.Confirmed
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.competeWithPeer()
			r.b.Order.Position = 1
			c.vary(r)

			r.handleCompetingClaim(r.b, &r.b.Packet)
			c.check(t, "gives way", r.state == heartbeat.StateSlave)
		})
	}
}

// This instance withdraws for the better claim of b. The witness database (cfg.Store) may have voted for it, and is
// then bound for a timeout. A voter need not wait that out, because its vote for b keeps it from claiming.
func TestLoserWithoutAVoteAlsoWaitsForTheVoteOfTheDatabaseToExpire(t *testing.T) {
	for _, c := range []rigCase[time.Duration]{
		{"it has no vote", rigBackoff + rigPeerTimeout, unchanged},
		{"it has a vote", rigBackoff, (*rig).useQuorum},
		{"there is no database", rigBackoff, func(r *rig) { r.cfg.Store = false }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.useQuorum()
			r.competeWithPeer()
			r.b.Order.Position = 1
			r.cfg.Store = true
			r.voters.Seats[0].Node = [4]byte{'d'} // Another machine has the seat of this instance.
			c.vary(r)

			r.handleCompetingClaim(r.b, &r.b.Packet)
			c.check(t, "length of the back-off", r.backoffUntil-r.now)
		})
	}
}

// This instance claims the epoch 6, and so does b, which ranks worse. A raised epoch is sent only once it is stored.
func TestBetterClaimOutbidsItsRivalOnceAndOtherwiseRepeatsItself(t *testing.T) {
	type answer struct {
		epoch uint64
		sent  string
	}

	for _, c := range []rigCase[answer]{
		{"the rival has the same epoch", answer{7, ""}, unchanged},
		{"the rival has a lower epoch", answer{6, "claim"}, func(r *rig) { r.b.Epoch = 5 }},
		{"the claim is not stored", answer{6, ""}, func(r *rig) { r.claim.stored = false }},
		{"the claim has outbid a rival before", answer{7, "claim"}, func(r *rig) {
			r.handleCompetingClaim(r.b, &r.b.Packet)
			r.storeState()
			r.b.Epoch = 7
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t) // The last term had the epoch 5.
			r.competeWithPeer()
			c.vary(r)
			r.clearOutput()

			r.handleCompetingClaim(r.b, &r.b.Packet)
			c.check(t, "epoch and sent packets", answer{r.claim.epoch, r.sentKinds()})
		})
	}
}

// The voter b refuses a claim of the epoch 6, and names the epoch of its last vote.
func TestClaimRaisesItsEpochIfARefusingVoterHasUsedIt(t *testing.T) {
	const kept, raised = 6, 7

	for _, c := range []rigCase[uint64]{
		{"the voter has used the epoch", raised, unchanged},
		{"the voter has used a lower one", kept, func(r *rig) { r.b.Promise.Epoch = 5 }},
		{"the vote was for this claim", kept, func(r *rig) { r.b.Promise.Instance = r.cfg.Self }},
		{"the claim is not stored", kept, func(r *rig) { r.claim.stored = false }},
		{"the claim is forced", kept, func(r *rig) { r.claim.kind = claimForced }},
		{"the claim was withdrawn", kept, func(r *rig) { r.withdrawClaim("drained") }},
		{"the rule is off", kept, func(r *rig) { r.cfg.Off = rule.Raise }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t) // The last term had the epoch 5.
			r.useQuorum()
			r.campaign(claimAfterSilence)
			r.b.Promise.Epoch = 6
			c.vary(r)

			r.handleVoteRefusal(&r.b.Packet)
			c.check(t, "epoch of the claim", r.claim.epoch)
		})
	}
}

// The voter b refuses each epoch as used, and the claim raises it. Without a limit, two claimers that share the votes
// would outbid each other for ever.
func TestClaimOutbidsAVoteThatIsStillBoundOnlyAFewTimes(t *testing.T) {
	const refusals = maxOutbids + 2

	for _, c := range []rigCase[uint64]{
		{"the vote is free", refusals, unchanged},
		{"the vote is bound to a rival", maxOutbids, func(r *rig) { r.b.Promise.Instance = r.c.Instance }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.useQuorum()
			c.vary(r)

			r.campaign(claimAfterSilence)
			first := r.claim.epoch
			for range refusals {
				r.b.Promise.Epoch = r.claim.epoch
				r.handleVoteRefusal(&r.b.Packet)
				r.storeState()
			}
			c.check(t, "rise of the epoch", r.claim.epoch-first)
		})
	}
}

func TestPlainPromoteClaimsOnlyIfThatIsSafe(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"there is no master", true, unchanged},
		{"there is a master", false, func(r *rig) { r.follow(r.b) }},
		{"it claims already", false, func(r *rig) { r.campaign(claimAfterSilence) }},
		{"it is drained", false, (*rig).drain},
		{"it still listens for a master", false, func(r *rig) { r.listenForMaster(rigPeerTimeout) }},
		{"a peer has a better copy", false, func(r *rig) { r.awaitsSnapshot = true }},
		{"an operator must accept a possible loss", false, func(r *rig) {
			r.syncReplication = true
			r.cfg.PromoteWait = waitForOperator
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			c.vary(r)

			before := r.claim.epoch
			r.promote(withoutForce)
			c.check(t, "claims", r.claim.epoch > before)
		})
	}
}

// "request" and "withdraw" are packets. Each "state" is the event of a change between slave and claiming.
func TestForcedPromoteClaimsOrRequestsAHandover(t *testing.T) {
	for _, c := range []rigCase[string]{
		{"there is no master", "state", unchanged},
		{"there is a master", "request", func(r *rig) { r.follow(r.b) }},
		{"a plain claim is under way", "withdraw state state", func(r *rig) { r.campaign(claimAfterSilence) }},
		{"a forced claim is under way", "", func(r *rig) { r.campaign(claimForced) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			c.vary(r)
			r.clearOutput()

			r.promote(withForce)
			r.tickRequest()
			c.check(t, "sent packets and events", strings.TrimSpace(r.sentKinds()+" "+r.eventTypes()))
		})
	}
}

// A forced promotion lets a winner work without copying missing records. A plain one neither does nor undoes that.
func TestPlainPromoteDoesNotChangeWhetherAWinnerWaitsForRecords(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"it was not forced", true, unchanged},
		{"it was forced before", false, func(r *rig) { r.promote(withForce) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.winWithAllVotes()
			c.vary(r)

			r.promote(withoutForce)
			c.check(t, "waits for missing records", !r.term.skipCatchUp)
		})
	}
}
