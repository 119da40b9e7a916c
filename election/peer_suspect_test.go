package election

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
	"github.com/interlok-ha/interlok-ha/internal/election/rule"
)

// withTwoRetries leaves no time for a query about the master.
func withTwoRetries(r *rig) { r.cfg.Retries = 2 }

// The master has been silent for 4 of its 5 s. The slave asks its peers, with a heartbeat, whether they still hear it.
func TestSlaveQueriesItsPeersOneIntervalBeforeTheMasterTimesOut(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"a slave", true, unchanged},
		{"a moment earlier", false, func(r *rig) { r.followed.heardAt += time.Millisecond }},
		{"an instance at fault", false, withState(heartbeat.StateFault)},
		{"too few retries", false, withTwoRetries},
		{"the rule is off", false, withoutRule(rule.Ask)},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := followingRig(t)
			r.pass(4 * time.Second)
			c.vary(r)

			r.tickMasterQuery()
			c.check(t, "queries", r.hasSent(heartbeat.KindHeartbeat, r.b))
		})
	}
}

func TestMasterQueriesSilentPeersUntilTheyCountAsDead(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"silent for 2 s", true, withTimePassed(2 * time.Second)},
		{"silent for 5 s", false, withTimePassed(5 * time.Second)},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := masterRig(t)
			c.vary(r)

			r.tickMasterQuery()
			c.check(t, "queries", r.hasSent(heartbeat.KindHeartbeat, r.b))
		})
	}
}

func TestMasterThatHasNeverReceivedAPacketSendsNoQuery(t *testing.T) {
	r := bootedRig(t)
	r.state = heartbeat.StateMaster
	r.pass(3 * time.Second)

	r.tickMasterQuery()
	if got := len(r.out.Send); got != 0 {
		t.Errorf("%d queries were sent, want none", got)
	}
}

// After 4 s of silence, a slave asks its peers about its master, and a master asks whether they still hear it.
func TestMasterRepeatsItsQueryMoreOftenThanASlave(t *testing.T) {
	for _, c := range []rigCase[int]{
		{"a slave", 3, unchanged},
		{"a master", 10, withState(heartbeat.StateMaster)},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := followingRig(t)
			r.pass(4 * time.Second)
			c.vary(r)

			for range 50 {
				r.tickMasterQuery()
				r.pass(10 * time.Millisecond)
			}
			c.check(t, "queries in half a second", len(r.out.Send))
		})
	}
}

func TestPacketsCarryTheQueryUntilItIsAnswered(t *testing.T) {
	for name, r := range map[string]*rig{"a slave": followingRig(t), "a master": masterRig(t)} {
		t.Run(name, func(t *testing.T) {
			r.pass(4 * time.Second)
			r.tickMasterQuery()
			if !r.nextHeartbeat().Traits.Has(announce.TraitAsks) {
				t.Errorf("%s does not send the query after a silence", name)
			}

			r.receiveFrom(r.c, heartbeat.KindHeartbeat)
			r.tickMasterQuery()
			if r.nextHeartbeat().Traits.Has(announce.TraitAsks) {
				t.Errorf("%s still sends the query after an answer", name)
			}
		})
	}
}

// The peer b asks whether the master is alive, and names the last packet of it that it knows. The answer is a
// heartbeat.
func TestQueryIsAnsweredIfEitherSideIsMasterOrThereIsNews(t *testing.T) {
	hasNews := func(r *rig) { r.followed.Seq++ }
	for _, c := range []rigCase[bool]{
		{"this instance is master", true, withState(heartbeat.StateMaster)},
		{"the sender is master", true, func(r *rig) { r.b.State = heartbeat.StateMaster }},
		{"this slave has a newer packet", true, hasNews},
		{"this slave knows no more", false, unchanged},
		{"its master has timed out", false, withAll(hasNews, withTimePassed(5*time.Second))},
		{"it follows another master", false, withAll(hasNews, func(r *rig) { r.followed.Instance[0]++ })},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := followingRig(t)
			r.b.Traits |= announce.TraitAsks
			r.b.Master = r.followed.Sighting
			c.vary(r)

			r.answerMasterQuery(r.b, r.packetFrom(r.b))
			c.check(t, "answers", r.hasSent(heartbeat.KindHeartbeat, r.b))
		})
	}
}

// The slave has asked its peers about its silent master, and none had news. Its claim then waits 250 ms and not 1 s.
func TestUnansweredQueryShortensTheWaitForObjections(t *testing.T) {
	for _, c := range []rigCase[time.Duration]{
		{"a query for 1 s", 250 * time.Millisecond, unchanged},
		{"a query for 0.5 s", time.Second, func(r *rig) { r.masterQuery.since += 500 * time.Millisecond }},
		{"no query", time.Second, func(r *rig) { r.masterQuery.since = 0 }},
		{"the master is known only from reports", time.Second, func(r *rig) { r.followed.Instance[0]++ }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := followingRig(t)
			r.pass(4 * time.Second)
			r.tickMasterQuery()
			r.pass(time.Second)
			c.vary(r)
			c.check(t, "wait", r.objectionWaitAfterSilence())
		})
	}
}

// Slaves that ask each other about a silent master take over sooner. So a master checks for isolation 1 s before the
// end of its lease of 4 s.
func TestIsolatedMasterStopsEarlierIfItsSlavesUseQueries(t *testing.T) {
	for _, c := range []rigCase[time.Duration]{
		{"a master", 3 * time.Second, unchanged},
		{"a slave", 4 * time.Second, withState(heartbeat.StateSlave)},
		{"too few retries", 4 * time.Second, withTwoRetries},
		{"the rule is off", 4 * time.Second, withoutRule(rule.Ask)},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := masterRig(t)
			c.vary(r)
			c.check(t, "silence before the check for isolation", r.isolationCheckAt()-r.now)
		})
	}
}

func withStreamToMaster(r *rig) { r.master.streamOpen = true }

func withRefusingMaster(r *rig) { r.handleRefusedConnection(r.master.Instance) }

func withTrustedRefusals(r *rig) {
	r.useQuorum()
	r.cfg.TrustRefusal = true
}

// The master's host refuses a connection. That proves little if the cache's stream to the master is still open, or if
// the master runs a command that may outlive it.
func TestRefusedConnectionStartsASuspicionOnlyIfItSuggestsTheMastersDeath(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"the master refuses", true, unchanged},
		{"with a quorum", false, (*rig).useQuorum},
		{"with a quorum that trusts refusals", true, withTrustedRefusals},
		{"its stream is open", false, withStreamToMaster},
		{"it runs a command", false, func(r *rig) { r.master.Flags |= heartbeat.FlagCommand }},
		{"the last suspicion was wrong", false, func(r *rig) { r.ignoreRefusalsUntil = r.now + time.Second }},
		{"it is suspected already", false, withAll(withRefusingMaster, withTimePassed(time.Millisecond))},
		{"its term has ended", false, withEndedTerm},
		{"this slave follows another master", false, func(r *rig) { r.followed.Instance = r.b.Instance }},
		{"the rule is off", false, withoutRule(rule.Refusal)},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := followingRig(t)
			c.vary(r)

			r.handleRefusedConnection(r.master.Instance)
			c.check(t, "a suspicion starts", r.followed.refusedAt == r.now)
		})
	}
}

func TestSuspectedMasterLosesTheVoteAndNoLongerSeemsAlive(t *testing.T) {
	r := followingRig(t)
	withTrustedRefusals(r)
	r.promise = promise{to: r.master.Instance, until: r.now + r.timers.Down}

	r.handleRefusedConnection(r.master.Instance)
	if !r.voteIsFree() {
		t.Error("the master still has the vote")
	}
	if r.masterSeemsAlive() {
		t.Error("the master still seems alive")
	}
}

// The slave suspects that its master is dead, because of a refused connection. A stream is a connection of the cache.
func TestSuspicionEndsWithAnOpenStreamToTheMasterOrWithItsTerm(t *testing.T) {
	opens := func(r *rig, to heartbeat.InstanceID) { r.handleStreamChange(Stream{Peer: to, Open: true}) }
	closes := func(r *rig, to heartbeat.InstanceID) { r.handleStreamChange(Stream{Peer: to}) }

	for _, c := range []rigCase[bool]{
		{"a stream to the master opens", false, func(r *rig) { opens(r, r.master.Instance) }},
		{"a stream to the master closes", true, func(r *rig) { closes(r, r.master.Instance) }},
		{"a stream to a slave opens", true, func(r *rig) { opens(r, r.b.Instance) }},
		{"a stream to an unknown instance opens", true, func(r *rig) { opens(r, heartbeat.InstanceID{'z'}) }},
		{"the master's term ends", false, withEndedTerm},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := followingRig(t)
			withRefusingMaster(r)
			c.vary(r)
			c.check(t, "suspects the master", r.suspectsMaster())
		})
	}
}

// This instance claims because its master's host has refused a connection. Then the cache connects to that master.
func TestClearedSuspicionEndsOnlyAClaimThatIsBasedOnIt(t *testing.T) {
	for _, c := range []rigCase[heartbeat.State]{
		{"a claim after the refusal", heartbeat.StateSlave, unchanged},
		{"a forced claim", heartbeat.StateClaiming, func(r *rig) { r.claim.kind = claimForced }},
		{"the claim has ended in a fault", heartbeat.StateFault, withState(heartbeat.StateFault)},
		{"the master's term has ended since", heartbeat.StateClaiming, withEndedTerm},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := claimingRig(t, claimAfterRefusal)
			c.vary(r)

			r.handleStreamChange(Stream{Peer: r.master.Instance, Open: true})
			c.check(t, "state", r.state)
		})
	}
}

// A silent peer that refuses connections has stopped, and is not merely cut off. A later connection undoes that sign.
func TestMasterWithAnOpenStreamNoLongerCountsAsRefusing(t *testing.T) {
	r := followingRig(t)
	withRefusingMaster(r)

	r.handleStreamChange(Stream{Peer: r.master.Instance, Open: true})
	if !r.master.mayBeCutOff() {
		t.Error("a silence of the master would still count as a stop of its process")
	}
}

func TestSlaveIsFlaggedConnectedWhileItHasAStreamToAMaster(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"an open stream", true, withStreamToMaster},
		{"no stream", false, unchanged},
		{"a stream to a former master", false, withAll(withStreamToMaster, withEndedTerm)},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := followingRig(t)
			c.vary(r)
			c.check(t, "the flag is set", r.nextHeartbeat().Flags.Has(heartbeat.FlagConnected))
		})
	}
}

// This instance claims because its master's host has refused a connection. It drops the suspicion if b is still
// connected to that master after it has seen the claim.
func TestClaimAfterARefusalYieldsToAPeerThatIsStillConnected(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"the peer has seen the claim", false, unchanged},
		{"the report is older than the claim", true, func(r *rig) { r.silenceFor(time.Second, r.b) }},
		{"the peer is not connected", true, func(r *rig) { r.b.Flags &^= heartbeat.FlagConnected }},
		{"the peer names another master", true, func(r *rig) { r.b.Master.Instance[0]++ }},
		{"the claim is not stored yet", true, func(r *rig) { r.claim.stored = false }},
		{"the claim is forced", true, func(r *rig) { r.claim.kind = claimForced }},
		{"the claim is over", true, withState(heartbeat.StateSlave)},
		{"the rule is off", true, withoutRule(rule.ObjectRefused)},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := claimingRig(t, claimAfterRefusal)
			r.b.Flags |= heartbeat.FlagConnected
			r.b.Master = r.followed.Sighting
			c.vary(r)

			r.withdrawIfPeerConnected(r.b, r.packetFrom(r.b))
			c.check(t, "suspects the master", r.suspectsMaster())
		})
	}
}

// The peer b claims because the master's host has refused a connection. The objection is a heartbeat to b.
func TestInstanceThatKnowsTheMasterToBeAliveObjectsToAClaimAfterARefusal(t *testing.T) {
	connected := func(vary func(*rig)) func(*rig) { return withAll(withStreamToMaster, vary) }
	for _, c := range []rigCase[bool]{
		{"the master itself", true, withState(heartbeat.StateMaster)},
		{"a connected slave", true, withStreamToMaster},
		{"a slave with a newer packet", true, func(r *rig) { r.followed.Seq++ }},
		{"a slave that knows no more", false, unchanged},
		{"its master is silent", false, connected(withTimePassed(5 * time.Second))},
		{"the claim names another master", false, connected(func(r *rig) { r.b.Master.Instance[0]++ })},
		{"the claim has another cause", false, connected(func(r *rig) { r.b.Flags = 0 })},
		{"the rule is off", false, connected(withoutRule(rule.ObjectRefused))},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := followingRig(t)
			r.b.Flags |= heartbeat.FlagRefused
			r.b.Master = r.followed.Sighting
			c.vary(r)

			r.objectIfMasterAlive(r.b, r.packetFrom(r.b))
			c.check(t, "objects", r.hasSent(heartbeat.KindHeartbeat, r.b))
		})
	}
}

// The wait is three round trips to the dead master, or a default of 50 ms.
func TestWaitForObjectionsAfterADeathFollowsTheRoundTrip(t *testing.T) {
	measured := func(d time.Duration) func(*rig) {
		return func(r *rig) { r.handleStreamChange(Stream{Peer: r.master.Instance, RoundTrip: d}) }
	}

	for _, c := range []rigCase[time.Duration]{
		{"no measurement", 50 * time.Millisecond, unchanged},
		{"a round trip of 10 ms", 30 * time.Millisecond, measured(10 * time.Millisecond)},
		{"an unknown master", 50 * time.Millisecond, func(r *rig) { r.followed.Instance[0]++ }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := followingRig(t)
			c.vary(r)
			c.check(t, "wait", r.objectionWaitAfterDeath())
		})
	}
}

func TestWaitForObjectionsAfterARefusalIsShortOnLoopback(t *testing.T) {
	for _, c := range []rigCase[time.Duration]{
		{"a network", 300 * time.Millisecond, unchanged},
		{"loopback", 50 * time.Millisecond, func(r *rig) { r.cfg.Loopback = true }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := followingRig(t)
			c.vary(r)
			c.check(t, "wait", r.objectionWaitAfterRefusal())
		})
	}
}
