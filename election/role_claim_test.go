package election

import (
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

func TestClaimWaitsForObjections(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"it has just been announced", true, unchanged},
		{"the rule is off", false, func(r *rig) { r.cfg.Off = RuleWindow }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			c.vary(r)

			r.campaign(claimAfterSilence)
			c.check(t, "waits", !r.claimWon())
		})
	}
}

func TestForcedClaimSkipsTheEpochsThatMissingVotersMayHaveUsed(t *testing.T) {
	for _, c := range []rigCase[uint64]{
		{"most voters are away", 6 + forcedEpochGap, func(r *rig) { r.startClaim(claimForced) }},
		{"the claim is not forced", 6, func(r *rig) { r.startClaim(claimAfterSilence) }},
		{"a majority is present", 6, func(r *rig) {
			r.renewContact(r.b)
			r.startClaim(claimForced)
		}},
		{"no earlier term is known", 6, func(r *rig) {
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
			r.cfg.Off = RuleSaveFirst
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
		{"the rule is off", false, func(r *rig) { r.cfg.Off = RuleCrossed }},
		{"the other receives nothing, and needs no votes", true, func(r *rig) { r.deafen(r.b) }},
		{"the other cannot receive its votes", false, cannotGetVotes},
		{"the other cannot receive its votes, and that rule is off", true, func(r *rig) {
			cannotGetVotes(r)
			r.cfg.Off = RuleConfirmed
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
			r.voters.Seats[0].Node = [4]byte{'d'}
			c.vary(r)

			r.handleCompetingClaim(r.b, &r.b.Packet)
			c.check(t, "length of the back-off", r.backoffUntil-r.now)
		})
	}
}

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

func TestClaimRaisesItsEpochIfARefusingVoterHasUsedIt(t *testing.T) {
	for _, c := range []rigCase[uint64]{
		{"the voter has used the epoch", 7, unchanged},
		{"the voter has used a lower one", 6, func(r *rig) { r.b.Promise.Epoch = 5 }},
		{"the vote was for this claim", 6, func(r *rig) { r.b.Promise.Instance = r.cfg.Self }},
		{"the claim is not stored", 6, func(r *rig) { r.claim.stored = false }},
		{"the claim is forced", 6, func(r *rig) { r.claim.kind = claimForced }},
		{"the claim was withdrawn", 6, func(r *rig) { r.withdrawClaim("drained") }},
		{"the rule is off", 6, func(r *rig) { r.cfg.Off = RuleRaise }},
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
			r.cfg.PromoteWait = -1
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			c.vary(r)

			before := r.claim.epoch
			r.promote(false)
			c.check(t, "claims", r.claim.epoch > before)
		})
	}
}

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

			r.promote(true)
			r.tickRequest()
			c.check(t, "sent packets and events", strings.TrimSpace(r.sentKinds()+" "+r.eventTypes()))
		})
	}
}

func TestPlainPromoteDoesNotChangeWhetherAWinnerWaitsForRecords(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"it was not forced", true, unchanged},
		{"it was forced before", false, func(r *rig) { r.promote(true) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.winWithAllVotes()
			c.vary(r)

			r.promote(false)
			c.check(t, "waits for missing records", !r.term.skipCatchUp)
		})
	}
}
