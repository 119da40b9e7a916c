package election

import (
	"net/netip"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// stopAsVoter stops this slave of b in a cluster with a quorum. The slave c has acknowledged the news.
func (r *rig) stopAsVoter() {
	r.useQuorum()
	r.follow(r.b)
	r.cfg.HandoverWait = time.Minute
	r.beginStop(CauseStop)
}

// The goodbye (leave) is sent three times, because packets may be lost.
func TestStoppingInstanceEndsItsClaimOrTermBeforeItLeaves(t *testing.T) {
	for _, c := range []rigCase[string]{
		{"it is a slave", "leave leave leave", unchanged},
		{"it claims", "withdraw leave leave leave", func(r *rig) { r.campaign(claimAfterSilence) }},
		{"it is opening", "heartbeat leave leave leave", (*rig).winWithAllVotes},
		{"its work is still stopping", "", func(r *rig) { r.state = heartbeat.StateStopping }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			c.vary(r)
			r.clearOutput()

			r.beginStop(CauseStop)
			r.tickLeave()
			c.check(t, "sent packets", r.sentKinds())
		})
	}
}

// Until a majority has stored the new list of voters, an election may still need this instance's vote.
func TestStoppingVoterStaysUntilTheListWithoutItIsStored(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"the peers have not stored it", true, unchanged},
		{"the peers have stored it", false, func(r *rig) {
			r.b.Voters = r.voters
			r.c.Voters = r.voters
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.stopAsVoter()
			r.voters.Seats[0].Node = [4]byte{'d'} // Another machine has the seat of this instance.
			c.vary(r)

			r.tickLeave()
			c.check(t, "stays", !r.hasLeft)
		})
	}
}

// This slave is being stopped, and the other slave c is silent. It delays its stop, because its master b may be stopped
// too, and needs a majority until its work has ended.
func TestLastSlaveWaitsOnlyForAMasterThatDependsOnItsVote(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"the master depends on it", true, unchanged},
		{"the master receives nothing", false, func(r *rig) { r.deafen(r.b) }},
		{"the master is known only through peers", false, func(r *rig) { r.peers = []*peer{r.c} }},
		{"the master has stepped down", false, (*rig).seeStepDown},
		{"the master needs no votes", false, func(r *rig) { r.b.Quorum = 0 }},
		{"the slave has no vote", false, func(r *rig) { r.voters.Seats[0].Node = [4]byte{'d'} }},
		{"the settings allow no wait", false, func(r *rig) { r.cfg.HandoverWait = 0 }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.stopAsVoter()
			r.silence(r.c)
			c.vary(r)

			c.check(t, "master needs slave", r.masterNeedsSlave())
		})
	}
}

// This slave of b is being stopped. It may leave at once if the slave c knows of that, and can stand in as voter and
// copy. A Wish of 0 votes announces a stop.
func TestStoppingSlaveIsReplacedOnlyByAnInformedVoterWithAWholeCopy(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"the other slave stays", true, unchanged},
		{"it stays, and the master is stopping too", true, func(r *rig) { r.b.Wish = 0 }},
		{"it has left", false, func(r *rig) { r.c.left = true }},
		{"it is not the listed machine", false, func(r *rig) { r.c.Mark++ }},
		{"packets do not announce the stop", false, func(r *rig) { r.offersSeat = false }},
		{"its copy is partial", false, func(r *rig) { r.c.Flags |= heartbeat.FlagCopying }},
		{"it keeps no copy", false, func(r *rig) {
			r.emptyLogs()
			r.c.Flags &^= heartbeat.FlagCandidate
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.stopAsVoter()
			c.vary(r)

			c.check(t, "is replaced", !r.masterNeedsSlave())
		})
	}
}

// This slave's usual wait after a stop is over, and c has no whole copy to stand in with. Its master b is ending its
// work (draining). A Wish of 0 votes announces that b is being stopped.
func TestStoppingSlaveWaitsLongerForAMasterThatIsStoppingOrLacksVotesToDrain(t *testing.T) {
	awaitsSuccessor := func(r *rig) {
		r.b.State = heartbeat.StateMaster
		r.b.Wish = 0
	}

	for _, c := range []rigCase[bool]{
		{"the master drains, and keeps its majority", false, unchanged},
		{"the master drains in order to stop", true, func(r *rig) { r.b.Wish = 0 }},
		{"the master drains, and needs this vote", true, func(r *rig) { r.silence(r.c) }},
		{"it needs this vote, and packets do not announce the stop", true, func(r *rig) {
			r.silence(r.c)
			r.offersSeat = false
		}},
		{"the stopping master awaits a successor", true, awaitsSuccessor},
		{"it has done so for too long", false, func(r *rig) {
			awaitsSuccessor(r)
			r.leaveDeadline = r.now - 2*rigPeerTimeout
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.stopAsVoter()
			r.leavingSince -= rigPeerTimeout
			r.c.Flags |= heartbeat.FlagCopying
			r.b.State = heartbeat.StateDraining
			c.vary(r)

			c.check(t, "master needs slave", r.masterNeedsSlave())
		})
	}
}

// The slave c announces its stop with a Wish of 0 votes, and waits to learn whether this instance stays.
func TestSlaveAnswersAtOnceWhenAnotherSlaveBeginsToStop(t *testing.T) {
	var packet heartbeat.Packet

	for _, c := range []rigCase[bool]{
		{"both are slaves", true, unchanged},
		{"the sender is master", false, func(*rig) { packet.State = heartbeat.StateMaster }},
		{"the sender has left already", false, func(*rig) { packet.Kind = heartbeat.KindLeave }},
		{"this instance is master", false, (*rig).leadWithAllVotes},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.useQuorum()
			packet = r.c.Packet
			packet.Wish = 0
			c.vary(r)

			r.answerStoppingSlave(r.c, &packet)
			c.check(t, "the next heartbeat is due now", r.heartbeats.next == r.now)
		})
	}
}

func TestZeroVotesAnnounceAStopOnlyForAListedVoter(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"it is listed", true, unchanged},
		{"it is not listed", false, func(r *rig) { r.c.Node = heartbeat.NodeID{'d'} }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.useQuorum()
			c.vary(r)

			r.c.Wish = 0
			c.check(t, "is leaving", r.isLeaving(r.c))
		})
	}
}

func TestStoppingInstanceStaysWhileItHasTheOnlyWholeCopy(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"the peers are copying", true, unchanged},
		{"the peers are copying, and its copy is on disk", true, func(r *rig) { r.cfg.Kept = true }},
		{"the time is up", false, func(r *rig) { r.leaveDeadline = r.now }},
		{"its own copy is partial", false, func(r *rig) { r.awaitsSnapshot = true }},
		{"there are no records", false, (*rig).emptyLogs},
		{"a peer has a whole copy", false, func(r *rig) { r.c.Flags &^= heartbeat.FlagCopying }},
		{"only a silent peer has a whole copy", true, func(r *rig) {
			r.c.Flags &^= heartbeat.FlagCopying
			r.silence(r.c)
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.stopWithOnlyWholeCopy()
			c.vary(r)

			c.check(t, "must stay for cache copy", r.mustStayForCacheCopy())
		})
	}
}

// This instance is being stopped, and has the only whole copy of the cache. The peer b is silent, so c decides.
func TestStoppingInstanceKeepsItsCopyOnlyForAPeerThatMayStillWantIt(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"the peer is silent", false, func(r *rig) { r.silence(r.c) }},
		{"the peer is the database", false, func(r *rig) { r.c.addr = netip.AddrPort{} }},
		{"the peer may be restarting", true, func(r *rig) { r.c.left = true }},
		{"the peer has left and died", false, func(r *rig) {
			r.c.left = true
			r.c.provedDead = true
		}},
		{"the peer may keep no copy, and ours is in memory", true, func(r *rig) { r.keepNoCopy(r.c) }},
		{"the peer may keep no copy, and ours is on disk", false, func(r *rig) {
			r.keepNoCopy(r.c)
			r.cfg.Kept = true
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.stopWithOnlyWholeCopy()
			r.silence(r.b)
			c.vary(r)

			c.check(t, "must stay for cache copy", r.mustStayForCacheCopy())
		})
	}
}
