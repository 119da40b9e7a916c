package election

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

func rigWithStreamToMaster(r *peerRig) { r.master.streamOpen = true }

func rigWithRefusingMaster(r *peerRig) { r.handleRefusedConnection(r.master.Instance) }

func rigTrustingRefusals(r *peerRig) {
	rigWithQuorum(r)
	r.cfg.TrustRefusal = true
}

func TestRefusedConnectionStartsASuspicionOnlyIfItSuggestsTheMastersDeath(t *testing.T) {
	for _, c := range []peerCase[bool]{
		{"the master refuses", rigUnchanged, true},
		{"with a quorum", rigWithQuorum, false},
		{"with a quorum that trusts refusals", rigTrustingRefusals, true},
		{"its stream is open", rigWithStreamToMaster, false},
		{"it runs a command", func(r *peerRig) { r.master.Flags |= heartbeat.FlagCommand }, false},
		{"the last suspicion was wrong", func(r *peerRig) { r.ignoreRefusalsUntil = r.now + time.Second }, false},
		{"it is suspected already", rigWithAll(rigWithRefusingMaster, rigAfter(time.Millisecond)), false},
		{"its term has ended", rigWithEndedTerm, false},
		{"this slave follows another master", func(r *peerRig) { r.followed.Instance = r.slave.Instance }, false},
		{"the rule is off", rigWithout(RuleRefusal), false},
	} {
		r := followingPeerRig(t)
		c.vary(r)

		r.handleRefusedConnection(r.master.Instance)
		c.check(t, "a suspicion starts", r.followed.refusedAt == r.now)
	}
}

func TestSuspectedMasterLosesTheVoteAndNoLongerSeemsAlive(t *testing.T) {
	r := followingPeerRig(t)
	rigTrustingRefusals(r)
	r.promise = promise{to: r.master.Instance, until: r.now + r.timers.Down}

	r.handleRefusedConnection(r.master.Instance)
	if !r.voteIsFree() {
		t.Error("the master still has the vote")
	}
	if r.masterSeemsAlive() {
		t.Error("the master still seems alive")
	}
}

func TestSuspicionEndsWithAnOpenStreamToTheMasterOrWithItsTerm(t *testing.T) {
	stream := func(b byte, open bool) func(*peerRig) {
		return func(r *peerRig) { r.handleStreamChange(Stream{Peer: heartbeat.InstanceID{b}, Open: open}) }
	}

	for _, c := range []peerCase[bool]{
		{"a stream to the master opens", stream(0x90, true), false},
		{"a stream to the master closes", stream(0x90, false), true},
		{"a stream to a slave opens", stream(0x20, true), true},
		{"a stream to an unknown instance opens", stream(0x70, true), true},
		{"the master's term ends", rigWithEndedTerm, false},
	} {
		r := followingPeerRig(t)
		rigWithRefusingMaster(r)
		c.vary(r)
		c.check(t, "suspects the master", r.suspectsMaster())
	}
}

func TestClearedSuspicionEndsOnlyAClaimThatIsBasedOnIt(t *testing.T) {
	for _, c := range []peerCase[heartbeat.State]{
		{"a claim after the refusal", rigUnchanged, heartbeat.StateSlave},
		{"a forced claim", func(r *peerRig) { r.claim.kind = claimForced }, heartbeat.StateClaiming},
		{"the claim has ended in a fault", rigInState(heartbeat.StateFault), heartbeat.StateFault},
		{"the master's term has ended since", rigWithEndedTerm, heartbeat.StateClaiming},
	} {
		r := claimingPeerRig(t, claimAfterRefusal)
		c.vary(r)

		r.handleStreamChange(Stream{Peer: r.master.Instance, Open: true})
		c.check(t, "state", r.state)
	}
}

func TestMasterWithAnOpenStreamNoLongerCountsAsRefusing(t *testing.T) {
	r := followingPeerRig(t)
	rigWithRefusingMaster(r)

	r.handleStreamChange(Stream{Peer: r.master.Instance, Open: true})
	if !r.master.mayBeCutOff() {
		t.Error("a silence of the master would still count as a stop of its process")
	}
}

func TestSlaveIsFlaggedConnectedWhileItHasAStreamToAMaster(t *testing.T) {
	for _, c := range []peerCase[bool]{
		{"an open stream", rigWithStreamToMaster, true},
		{"no stream", rigUnchanged, false},
		{"a stream to a former master", rigWithAll(rigWithStreamToMaster, rigWithEndedTerm), false},
	} {
		r := followingPeerRig(t)
		c.vary(r)
		c.check(t, "the flag is set", r.nextHeartbeat().Flags.Has(heartbeat.FlagConnected))
	}
}

func TestClaimAfterARefusalYieldsToAPeerThatIsStillConnected(t *testing.T) {
	for _, c := range []peerCase[bool]{
		{"the peer has seen the claim", rigUnchanged, false},
		{"the report is older than the claim", func(r *peerRig) { r.silence(time.Second, r.slave) }, true},
		{"the peer is not connected", func(r *peerRig) { r.slave.Flags &^= heartbeat.FlagConnected }, true},
		{"the peer names another master", func(r *peerRig) { r.slave.Master.Instance[0]++ }, true},
		{"the claim is not stored yet", func(r *peerRig) { r.claim.stored = false }, true},
		{"the claim is forced", func(r *peerRig) { r.claim.kind = claimForced }, true},
		{"the claim is over", rigInState(heartbeat.StateSlave), true},
		{"the rule is off", rigWithout(RuleObjectRefused), true},
	} {
		r := claimingPeerRig(t, claimAfterRefusal)
		r.slave.Flags |= heartbeat.FlagConnected
		r.slave.Master = r.followed.Sighting
		c.vary(r)

		r.withdrawIfPeerConnected(r.slave, r.packetFrom(r.slave))
		c.check(t, "suspects the master", r.suspectsMaster())
	}
}

func TestInstanceThatKnowsTheMasterToBeAliveObjectsToAClaimAfterARefusal(t *testing.T) {
	connected := func(vary func(*peerRig)) func(*peerRig) { return rigWithAll(rigWithStreamToMaster, vary) }
	for _, c := range []peerCase[bool]{
		{"the master itself", rigInState(heartbeat.StateMaster), true},
		{"a connected slave", rigWithStreamToMaster, true},
		{"a slave with a newer packet", func(r *peerRig) { r.followed.Seq++ }, true},
		{"a slave that knows no more", rigUnchanged, false},
		{"its master is silent", connected(rigAfter(5 * time.Second)), false},
		{"the claim names another master", connected(func(r *peerRig) { r.slave.Master.Instance[0]++ }), false},
		{"the claim has another cause", connected(func(r *peerRig) { r.slave.Flags = 0 }), false},
		{"the rule is off", connected(rigWithout(RuleObjectRefused)), false},
	} {
		r := followingPeerRig(t)
		r.slave.Flags |= heartbeat.FlagRefused
		r.slave.Master = r.followed.Sighting
		c.vary(r)

		r.objectIfMasterAlive(r.slave, r.packetFrom(r.slave))
		c.check(t, "objects", r.hasSent(heartbeat.KindHeartbeat, r.slave))
	}
}

func TestWaitForObjectionsAfterADeathFollowsTheRoundTrip(t *testing.T) {
	measured := func(d time.Duration) func(*peerRig) {
		return func(r *peerRig) { r.handleStreamChange(Stream{Peer: r.master.Instance, RoundTrip: d}) }
	}

	for _, c := range []peerCase[time.Duration]{
		{"no measurement", rigUnchanged, 50 * time.Millisecond},
		{"a round trip of 10 ms", measured(10 * time.Millisecond), 30 * time.Millisecond},
		{"an unknown master", func(r *peerRig) { r.followed.Instance[0]++ }, 50 * time.Millisecond},
	} {
		r := followingPeerRig(t)
		c.vary(r)
		c.check(t, "wait", r.objectionWaitAfterDeath())
	}
}

func TestWaitForObjectionsAfterARefusalIsShortOnLoopback(t *testing.T) {
	for _, c := range []peerCase[time.Duration]{
		{"a network", rigUnchanged, 300 * time.Millisecond},
		{"loopback", func(r *peerRig) { r.cfg.Loopback = true }, 50 * time.Millisecond},
	} {
		r := followingPeerRig(t)
		c.vary(r)
		c.check(t, "wait", r.objectionWaitAfterRefusal())
	}
}
