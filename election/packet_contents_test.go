package election

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

func rigAfterRename(r *peerRig) { r.formerNodeID = [4]byte{1} }

func TestPacketHasAListOfVotersOnlyWithAQuorum(t *testing.T) {
	for _, c := range []peerCase[bool]{
		{"a quorum", rigWithQuorum, true},
		{"no quorum", rigUnchanged, false},
		{"the rule is off", rigWithAll(rigWithQuorum, rigWithout(RuleAgreed)), false},
	} {
		r := followingPeerRig(t)
		c.vary(r)
		c.check(t, "has the list", r.nextHeartbeat().Traits.Has(heartbeat.TraitVoters))
	}
}

func TestOnlyAClaimerNamesASilentMaster(t *testing.T) {
	for _, c := range []peerCase[bool]{
		{"a slave", rigUnchanged, false},
		{"a claimer", rigInState(heartbeat.StateClaiming), true},
	} {
		r := followingPeerRig(t)
		r.pass(6 * time.Second)
		c.vary(r)
		c.check(t, "names the master", r.nextHeartbeat().Master.Instance == r.master.Instance)
	}
}

func TestPacketAsksForVotesOnlyDuringAStoredClaim(t *testing.T) {
	for _, c := range []peerCase[uint64]{
		{"a stored claim", rigUnchanged, 8},
		{"the claim is not stored yet", func(r *peerRig) { r.claim.stored = false }, 0},
		{"the claim was withdrawn", func(r *peerRig) { r.withdrawClaim("test") }, 0},
	} {
		r := claimingPeerRig(t, claimAfterSilence)
		c.vary(r)
		c.check(t, "requested epoch", r.nextHeartbeat().Asks)
	}
}

func TestFormerMasterRepeatsItsResignationAndTheCauseForAWhile(t *testing.T) {
	type contents struct{ resignation, cause bool }
	for _, c := range []peerCase[contents]{
		{"just after the resignation", rigUnchanged, contents{true, true}},
		{"a resignation without a cause", func(r *peerRig) { r.resignation.cause = "" }, contents{true, false}},
		{"5 s later", rigAfter(5 * time.Second), contents{false, false}},
	} {
		r := masterPeerRig(t)
		r.handover.cause = CauseDrain
		r.resign(r.slave.Instance)
		c.vary(r)

		p := r.nextHeartbeat()
		got := contents{p.Resigned.Instance == r.cfg.Self, p.Traits.Has(heartbeat.TraitCause)}
		c.check(t, "has the resignation and its cause", got)
	}
}

func TestPacketSaysWhetherThePresentMasterWasElectedInIsolation(t *testing.T) {
	asMaster := rigInState(heartbeat.StateMaster)
	ownTerm := func(r *peerRig) { r.term.wonInIsolation = true }
	followedTerm := func(r *peerRig) { r.followed.wonInIsolation = true }

	for _, c := range []peerCase[bool]{
		{"a master elected in isolation", rigWithAll(asMaster, ownTerm), true},
		{"its slave", followedTerm, true},
		{"a master that once followed it", rigWithAll(asMaster, followedTerm), false},
		{"a slave that once was such a master", ownTerm, false},
	} {
		r := followingPeerRig(t)
		c.vary(r)
		c.check(t, "elected in isolation", r.nextHeartbeat().Traits.Has(heartbeat.TraitLone))
	}
}

func TestMasterThatCommitsByQuorumRequestsALoanInItsPackets(t *testing.T) {
	r := masterPeerRig(t)
	rigWithQuorum(r)
	r.cfg.Commits = true
	r.term.borrowRequestSeq = 1

	if flags := r.nextHeartbeat().Copy.Flags; !flags.Has(heartbeat.CopyBorrow) {
		t.Errorf("flags of the copy = %#x, want the request for a loan among them", flags)
	}
}

func TestPacketHasSectionsForASeniorityOrAFormerID(t *testing.T) {
	for _, c := range []peerCase[bool]{
		{"neither", rigUnchanged, false},
		{"a voter, which has a seniority", rigWithQuorum, true},
		{"a renamed instance", rigAfterRename, true},
	} {
		r := followingPeerRig(t)
		c.vary(r)
		c.check(t, "has sections", r.nextHeartbeat().Traits.Has(heartbeat.TraitSections))
	}
}

func TestPacketHasTheDigestOfTheMembersIfItFits(t *testing.T) {
	for _, c := range []peerCase[uint32]{
		{"no quorum", rigUnchanged, 42},
		{"a voter", rigWithQuorum, 42},
		{"a renamed voter", rigWithAll(rigWithQuorum, rigAfterRename), 42},
		{"a voter with many peers", rigWithAll(rigWithQuorum, rigWithCrowd), 42},
		{"a renamed voter with many peers", rigWithAll(rigWithQuorum, rigAfterRename, rigWithCrowd), 0},
		{"a quorum without a list of voters", rigWithAll(rigWithQuorum, rigWithout(RuleAgreed)), 0},
	} {
		r := followingPeerRig(t)
		r.cfg.Members.Digest = 42
		c.vary(r)
		c.check(t, "digest", r.nextHeartbeat().Members)
	}
}

func TestVoterFlagNeedsAQuorumAndAConfiguredVote(t *testing.T) {
	notNamed := func(r *peerRig) { r.cfg.Voters = []heartbeat.NodeID{r.slave.Node} }
	for _, c := range []peerCase[bool]{
		{"a quorum", rigWithQuorum, true},
		{"no quorum", rigUnchanged, false},
		{"only others are configured as voters", rigWithAll(rigWithQuorum, notNamed), false},
	} {
		r := followingPeerRig(t)
		c.vary(r)
		c.check(t, "the flag is set", r.nextHeartbeat().Flags.Has(heartbeat.FlagVoter))
	}
}

func TestUnreadyInstanceIsFlaggedUnhealthyUnlessItIsMaster(t *testing.T) {
	for _, c := range []peerCase[bool]{
		{"a slave", rigUnchanged, true},
		{"a master", rigInState(heartbeat.StateMaster), false},
	} {
		r := masterlessPeerRig(t)
		r.unreadyReasons = heartbeat.ReasonMemory
		c.vary(r)
		c.check(t, "the flag is set", r.nextHeartbeat().Flags.Has(heartbeat.FlagUnhealthy))
	}
}

func TestOnlyADrainingMasterIsFlaggedAsAwaitingAJob(t *testing.T) {
	draining := rigInState(heartbeat.StateDraining)
	runsJob := func(r *peerRig) { r.awaitsJob = true }

	for _, c := range []peerCase[bool]{
		{"a draining master with a job", rigWithAll(draining, runsJob), true},
		{"a draining master without a job", draining, false},
		{"a working master with a job", runsJob, false},
	} {
		r := masterPeerRig(t)
		c.vary(r)
		c.check(t, "the flag is set", r.nextHeartbeat().Flags.Has(heartbeat.FlagAwaitsJob))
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
		if got := claimingPeerRig(t, kind).nextHeartbeat().Flags & kinds; got != want {
			t.Errorf("%s: flags = %#x, want %#x", claimDescriptions[kind], got, want)
		}
	}
}

func TestOnlyASlaveWithAllAcknowledgedPutsIsFlaggedSure(t *testing.T) {
	for _, c := range []peerCase[bool]{
		{"a slave that was in sync", rigUnchanged, true},
		{"a slave that had fallen behind", func(r *peerRig) { r.inSyncUntil -= time.Second }, false},
		{"an instance at fault", rigInState(heartbeat.StateFault), false},
	} {
		r := followingPeerRig(t)
		r.updateLogState(LogAt{Sync: true, SureUntil: r.now})
		r.handleDeath(peerRigObituary(r.master), r.now)
		c.vary(r)
		c.check(t, "the flag is set", r.nextHeartbeat().Flags.Has(heartbeat.FlagSure))
	}
}

func TestMasterIsFlaggedForcedOnlyDuringAForcedTerm(t *testing.T) {
	forced := func(r *peerRig) { r.term.forced = true }
	for _, c := range []peerCase[bool]{
		{"a forced master", forced, true},
		{"an elected master", rigUnchanged, false},
		{"the forced term is over", rigWithAll(forced, rigInState(heartbeat.StateSlave)), false},
	} {
		r := masterPeerRig(t)
		c.vary(r)
		c.check(t, "the flag is set", r.nextHeartbeat().Flags.Has(heartbeat.FlagForced))
	}
}

func TestMasterReportsThatItIsStartingOnlyUntilItsFirstHealthCheck(t *testing.T) {
	for _, c := range []peerCase[heartbeat.Reasons]{
		{"a check is awaited", func(r *peerRig) { r.awaitsHealthCheck = true }, heartbeat.ReasonStarting},
		{"no check is awaited", rigUnchanged, 0},
	} {
		r := masterPeerRig(t)
		c.vary(r)
		c.check(t, "reasons", r.nextHeartbeat().Reasons)
	}
}

func TestPacketAcknowledgesEachLivePeerOnce(t *testing.T) {
	for _, c := range []peerCase[int]{
		{"a master and a slave", rigUnchanged, 2},
		{"the slave is silent", func(r *peerRig) { r.silence(6*time.Second, r.slave) }, 1},
	} {
		r := followingPeerRig(t)
		c.vary(r)
		c.check(t, "acknowledged peers", len(r.nextHeartbeat().Heard))
	}
}

func TestPacketAcknowledgesMastersAndClaimersFirst(t *testing.T) {
	for _, c := range []peerCase[bool]{
		{"a slave", rigUnchanged, false},
		{"a master", func(r *peerRig) { r.other.State = heartbeat.StateMaster }, true},
		{"a claimer", func(r *peerRig) { r.other.State = heartbeat.StateClaiming }, true},
		{"the last followed master", func(r *peerRig) { r.followed.Instance = r.other.Instance }, true},
	} {
		r := masterlessPeerRig(t)
		c.vary(r)
		c.check(t, "comes first", r.nextHeartbeat().Heard[0].Instance == r.other.Instance.Prefix())
	}
}

func TestSuccessiveHeartbeatsAcknowledgeAllPeersOfALargeCluster(t *testing.T) {
	r := masterlessPeerRig(t)
	rigWithCrowd(r)

	acknowledged := map[[8]byte]bool{}
	for range 2 {
		for _, h := range r.nextHeartbeat().Heard {
			acknowledged[h.Instance] = true
		}
		// A packet to a single peer must not use up the turn of the others.
		r.sendTo(heartbeat.KindHeartbeat, r.slave.addr)
	}

	if got, want := len(acknowledged), len(r.peers); got != want {
		t.Errorf("two heartbeats acknowledge %d peers, want %d", got, want)
	}
}
