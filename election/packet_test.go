package election

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
	"github.com/interlok-ha/interlok-ha/internal/election/rule"
)

func withFormerName(r *rig) { r.formerNodeID = [4]byte{1} }

func TestPacketHasAListOfVotersOnlyWithAQuorum(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"a quorum", true, (*rig).useQuorum},
		{"no quorum", false, unchanged},
		{"the rule is off", false, withAll((*rig).useQuorum, withoutRule(rule.Agreed))},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := followingRig(t)
			c.vary(r)
			c.check(t, "has the list", r.nextHeartbeat().Traits.Has(announce.TraitVoters))
		})
	}
}

func TestOnlyAClaimerNamesASilentMaster(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"a slave", false, unchanged},
		{"a claimer", true, withState(heartbeat.StateClaiming)},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := followingRig(t)
			r.pass(6 * time.Second)
			c.vary(r)
			c.check(t, "names the master", r.nextHeartbeat().Master.Instance == r.master.Instance)
		})
	}
}

func TestPacketAsksForVotesOnlyDuringAStoredClaim(t *testing.T) {
	const claimedEpoch = 8

	for _, c := range []rigCase[uint64]{
		{"a stored claim", claimedEpoch, unchanged},
		{"the claim is not stored yet", 0, func(r *rig) { r.claim.stored = false }},
		{"the claim was withdrawn", 0, func(r *rig) { r.withdrawClaim("test") }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := claimingRig(t, claimAfterSilence)
			c.vary(r)
			c.check(t, "requested epoch", r.nextHeartbeat().Asks)
		})
	}
}

func TestFormerMasterRepeatsItsResignationAndTheCauseForAWhile(t *testing.T) {
	type contents struct{ resignation, cause bool }
	for _, c := range []rigCase[contents]{
		{"just after the resignation", contents{true, true}, unchanged},
		{"a resignation without a cause", contents{true, false}, func(r *rig) { r.resignation.cause = "" }},
		{"5 s later", contents{false, false}, withTimePassed(5 * time.Second)},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := masterRig(t)
			r.handover.cause = CauseDrain
			r.resign(r.b.Instance)
			c.vary(r)

			p := r.nextHeartbeat()
			got := contents{p.Resigned.Instance == r.cfg.Self, p.Traits.Has(announce.TraitCause)}
			c.check(t, "has the resignation and its cause", got)
		})
	}
}

func TestPacketSaysWhetherThePresentMasterWasElectedInIsolation(t *testing.T) {
	asMaster := withState(heartbeat.StateMaster)
	ownTerm := func(r *rig) { r.term.wonInIsolation = true }
	followedTerm := func(r *rig) { r.followed.wonInIsolation = true }

	for _, c := range []rigCase[bool]{
		{"a master elected in isolation", true, withAll(asMaster, ownTerm)},
		{"its slave", true, followedTerm},
		{"a master that once followed it", false, withAll(asMaster, followedTerm)},
		{"a slave that once was such a master", false, ownTerm},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := followingRig(t)
			c.vary(r)
			c.check(t, "elected in isolation", r.nextHeartbeat().Traits.Has(announce.TraitLone))
		})
	}
}

// A borrowRequestSeq above 0 means that the master wants the votes of a witness to count for its own copy.
func TestMasterThatCommitsByQuorumRequestsALoanInItsPackets(t *testing.T) {
	r := masterRig(t)
	r.useQuorum()
	r.cfg.Commits = true
	r.term.borrowRequestSeq = 1

	if flags := r.nextHeartbeat().Copy.Flags; !flags.Has(heartbeat.CopyBorrow) {
		t.Errorf("flags of the copy = %#x, want the request for a loan among them", flags)
	}
}

func TestPacketHasTheDigestOfTheMembers(t *testing.T) {
	const digest, omitted = 42, 0

	for _, c := range []rigCase[uint32]{
		{"no quorum", digest, unchanged},
		{"a voter", digest, (*rig).useQuorum},
		{"a renamed voter", digest, withAll((*rig).useQuorum, withFormerName)},
		{"a voter with many peers", digest, withAll((*rig).useQuorum, withCrowd)},
		{"a renamed voter with many peers", digest, withAll((*rig).useQuorum, withFormerName, withCrowd)},
		{"a quorum without a list of voters", omitted, withAll((*rig).useQuorum, withoutRule(rule.Agreed))},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := followingRig(t)
			r.cfg.Members.Digest = digest
			c.vary(r)
			c.check(t, "digest", r.nextHeartbeat().Members)
		})
	}
}

func TestVoterFlagNeedsAQuorumAndAConfiguredVote(t *testing.T) {
	notNamed := func(r *rig) { r.cfg.Voters = []heartbeat.NodeID{r.b.Node} }
	for _, c := range []rigCase[bool]{
		{"a quorum", true, (*rig).useQuorum},
		{"no quorum", false, unchanged},
		{"only others are configured as voters", false, withAll((*rig).useQuorum, notNamed)},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := followingRig(t)
			c.vary(r)
			c.check(t, "the flag is set", r.nextHeartbeat().Flags.Has(heartbeat.FlagVoter))
		})
	}
}

func TestUnreadyInstanceIsFlaggedUnhealthyUnlessItIsMaster(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"a slave", true, unchanged},
		{"a master", false, withState(heartbeat.StateMaster)},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := slaveRig(t)
			r.unreadyReasons = announce.ReasonMemory
			c.vary(r)
			c.check(t, "the flag is set", r.nextHeartbeat().Flags.Has(heartbeat.FlagUnhealthy))
		})
	}
}

func TestOnlyADrainingMasterIsFlaggedAsAwaitingAJob(t *testing.T) {
	draining := withState(heartbeat.StateDraining)
	runsJob := func(r *rig) { r.awaitsJob = true }
	holdsStop := func(r *rig) { r.handover.phase = phaseAwaitingJobs }

	for _, c := range []rigCase[bool]{
		{"a draining master with a job", true, withAll(draining, runsJob)},
		{"a draining master without a job", false, draining},
		{"a master that holds its stop, before the report of the job", true, withAll(draining, holdsStop)},
		{"a working master with a job", false, runsJob},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := masterRig(t)
			c.vary(r)
			c.check(t, "the flag is set", r.nextHeartbeat().Flags.Has(heartbeat.FlagAwaitsJob))
		})
	}
}

func TestClaimerIsFlaggedWithTheKindOfItsClaim(t *testing.T) {
	const kinds = heartbeat.FlagRefused | heartbeat.FlagGone | heartbeat.FlagForced
	for kind, want := range map[claimKind]heartbeat.Flags{
		claimAfterSilence: 0,
		claimAfterRefusal: heartbeat.FlagRefused,
		claimAfterDeath:   heartbeat.FlagGone,
		claimForced:       heartbeat.FlagForced,
	} {
		t.Run(claimDescriptions[kind], func(t *testing.T) {
			if got := claimingRig(t, kind).nextHeartbeat().Flags & kinds; got != want {
				t.Errorf("%s: flags = %#x, want %#x", claimDescriptions[kind], got, want)
			}
		})
	}
}

// The master of a synchronous cache dies. A slave that was in sync at that moment has every acknowledged put.
func TestOnlyASlaveWithAllAcknowledgedPutsIsFlaggedSure(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"a slave that was in sync", true, unchanged},
		{"a slave that had fallen behind", false, func(r *rig) { r.inSyncUntil -= time.Second }},
		{"an instance at fault", false, withState(heartbeat.StateFault)},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := followingRig(t)
			r.updateLogState(LogAt{Sync: true, SureUntil: r.now})
			r.handleDeath(obituaryOf(r.master), r.now)
			c.vary(r)
			c.check(t, "the flag is set", r.nextHeartbeat().Flags.Has(heartbeat.FlagSure))
		})
	}
}

func TestMasterIsFlaggedForcedOnlyDuringAForcedTerm(t *testing.T) {
	forced := func(r *rig) { r.term.forced = true }
	for _, c := range []rigCase[bool]{
		{"a forced master", true, forced},
		{"an elected master", false, unchanged},
		{"the forced term is over", false, withAll(forced, withState(heartbeat.StateSlave))},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := masterRig(t)
			c.vary(r)
			c.check(t, "the flag is set", r.nextHeartbeat().Flags.Has(heartbeat.FlagForced))
		})
	}
}

func TestMasterReportsThatItIsStartingOnlyUntilItsFirstHealthCheck(t *testing.T) {
	for _, c := range []rigCase[announce.Reasons]{
		{"a check is awaited", announce.ReasonStarting, func(r *rig) { r.awaitsHealthCheck = true }},
		{"no check is awaited", 0, unchanged},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := masterRig(t)
			c.vary(r)
			c.check(t, "reasons", r.nextHeartbeat().Reasons)
		})
	}
}

func TestPacketAcknowledgesEachLivePeerOnce(t *testing.T) {
	for _, c := range []rigCase[int]{
		{"a master and a slave", 2, unchanged},
		{"the slave is silent", 1, func(r *rig) { r.silenceFor(6*time.Second, r.b) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := followingRig(t)
			c.vary(r)
			c.check(t, "acknowledged peers", len(r.nextHeartbeat().Heard))
		})
	}
}

// Each case gives the peer c a role. As a plain slave it comes after b.
func TestPacketAcknowledgesMastersAndClaimersFirst(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"a slave", false, unchanged},
		{"a master", true, func(r *rig) { r.c.State = heartbeat.StateMaster }},
		{"a claimer", true, func(r *rig) { r.c.State = heartbeat.StateClaiming }},
		{"the last followed master", true, func(r *rig) { r.followed.Instance = r.c.Instance }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := slaveRig(t)
			c.vary(r)
			c.check(t, "comes first", r.nextHeartbeat().Heard[0].Instance == r.c.Instance.Prefix())
		})
	}
}

func TestSuccessiveHeartbeatsAcknowledgeAllPeersOfALargeCluster(t *testing.T) {
	r := slaveRig(t)
	withCrowd(r)

	acknowledged := map[[8]byte]bool{}
	for range 2 {
		for _, h := range r.nextHeartbeat().Heard {
			acknowledged[h.Instance] = true
		}
		// A packet to a single peer must not use up the turn of the others.
		r.sendTo(heartbeat.KindHeartbeat, r.b.addr)
	}

	if got, want := len(acknowledged), len(r.peers); got != want {
		t.Errorf("two heartbeats acknowledge %d peers, want %d", got, want)
	}
}
