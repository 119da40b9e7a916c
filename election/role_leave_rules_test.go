package election

import (
	"net/netip"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// stopWithOnlyWholeCopy stops this instance while both peers are still copying the cache.
func (m *roleRig) stopWithOnlyWholeCopy() {
	m.cfg.HandoverWait = time.Minute
	m.b.Flags |= heartbeat.FlagCopying
	m.c.Flags |= heartbeat.FlagCopying
	m.beginStop(CauseStop)
}

// stopAsVoter stops this slave of b in a cluster with a quorum. The slave c has acknowledged the news.
func (m *roleRig) stopAsVoter() {
	m.useQuorum()
	m.follow()
	m.cfg.HandoverWait = time.Minute
	m.beginStop(CauseStop)
}

func TestStoppingInstanceEndsItsClaimOrTermBeforeItLeaves(t *testing.T) {
	check := roleCheck(t, nil, func(m *roleRig) string {
		m.beginStop(CauseStop)
		m.tickLeave()
		return m.sentKinds()
	})

	check("it is a slave", "leave leave leave", nil)
	check("it claims", "withdraw leave leave leave", func(m *roleRig) { m.campaign(claimAfterSilence) })
	check("it is opening", "heartbeat leave leave leave", (*roleRig).win)
	check("its work is still stopping", "", func(m *roleRig) { m.state = heartbeat.StateStopping })
}

func TestStoppingVoterStaysUntilTheListWithoutItIsStored(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.stopAsVoter()
		m.voters.Seats[0].Node = [4]byte{'d'}
	}, func(m *roleRig) bool {
		m.tickLeave()
		return !m.hasLeft
	})

	check("the peers have not stored it", true, nil)
	check("the peers have stored it", false, func(m *roleRig) {
		m.b.Voters = m.voters
		m.c.Voters = m.voters
	})
}

func TestLastSlaveWaitsOnlyForAMasterThatDependsOnItsVote(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.stopAsVoter()
		m.mute(m.c)
	}, (*roleRig).masterNeedsSlave)

	check("the master depends on it", true, nil)
	check("the master receives nothing", false, func(m *roleRig) { m.deafen(m.b) })
	check("the master is known only through peers", false, func(m *roleRig) { m.peers = []*peer{m.c} })
	check("the master has stepped down", false, (*roleRig).seeStepDown)
	check("the master needs no votes", false, func(m *roleRig) { m.b.Quorum = 0 })
	check("the slave has no vote", false, func(m *roleRig) { m.voters.Seats[0].Node = [4]byte{'d'} })
	check("the settings allow no wait", false, func(m *roleRig) { m.cfg.HandoverWait = 0 })
}

func TestStoppingSlaveIsReplacedOnlyByAnInformedVoterWithAWholeCopy(t *testing.T) {
	check := roleCheck(t, (*roleRig).stopAsVoter, func(m *roleRig) bool { return !m.masterNeedsSlave() })

	check("the other slave stays", true, nil)
	check("it stays, and the master is stopping too", true, func(m *roleRig) { m.b.Wish = 0 })
	check("it has left", false, func(m *roleRig) { m.c.left = true })
	check("it is not the listed machine", false, func(m *roleRig) { m.c.Mark++ })
	check("packets do not announce the stop", false, func(m *roleRig) { m.offersSeat = false })
	check("its copy is partial", false, func(m *roleRig) { m.c.Flags |= heartbeat.FlagCopying })
	check("it keeps no copy", false, func(m *roleRig) {
		m.emptyLogs()
		m.c.Flags &^= heartbeat.FlagCandidate
	})
}

func TestStoppingSlaveWaitsLongerForAMasterThatIsStoppingOrLacksVotesToDrain(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.stopAsVoter()
		m.leavingSince -= rigDown
		m.c.Flags |= heartbeat.FlagCopying
		m.b.State = heartbeat.StateDraining
	}, (*roleRig).masterNeedsSlave)
	awaitsSuccessor := func(m *roleRig) {
		m.b.State = heartbeat.StateMaster
		m.b.Wish = 0
	}

	check("the master drains, and keeps its majority", false, nil)
	check("the master drains in order to stop", true, func(m *roleRig) { m.b.Wish = 0 })
	check("the master drains, and needs this vote", true, func(m *roleRig) { m.mute(m.c) })
	check("it needs this vote, and packets do not announce the stop", true, func(m *roleRig) {
		m.mute(m.c)
		m.offersSeat = false
	})
	check("the stopping master awaits a successor", true, awaitsSuccessor)
	check("it has done so for too long", false, func(m *roleRig) {
		awaitsSuccessor(m)
		m.leaveDeadline = m.now - 2*rigDown
	})
}

func TestSlaveAnswersAtOnceWhenAnotherSlaveBeginsToStop(t *testing.T) {
	var packet heartbeat.Packet
	check := roleCheck(t, func(m *roleRig) {
		m.useQuorum()
		packet = m.c.Packet
		packet.Wish = 0
	}, func(m *roleRig) bool {
		m.answerStoppingSlave(m.c, &packet)
		return m.heartbeats.next == m.now
	})

	check("both are slaves", true, nil)
	check("the sender is master", false, func(*roleRig) { packet.State = heartbeat.StateMaster })
	check("the sender has left already", false, func(*roleRig) { packet.Kind = heartbeat.KindLeave })
	check("this instance is master", false, (*roleRig).lead)
}

func TestZeroVotesAnnounceAStopOnlyForAListedVoter(t *testing.T) {
	check := roleCheck(t, (*roleRig).useQuorum, func(m *roleRig) bool {
		m.c.Wish = 0
		return m.isLeaving(m.c)
	})

	check("it is listed", true, nil)
	check("it is not listed", false, func(m *roleRig) { m.c.Node = heartbeat.NodeID{'d'} })
}

func TestStoppingInstanceStaysWhileItHasTheOnlyWholeCopy(t *testing.T) {
	check := roleCheck(t, (*roleRig).stopWithOnlyWholeCopy, (*roleRig).mustStayForCacheCopy)

	check("the peers are copying", true, nil)
	check("the peers are copying, and its copy is on disk", true, func(m *roleRig) { m.cfg.Kept = true })
	check("the time is up", false, func(m *roleRig) { m.leaveDeadline = m.now })
	check("its own copy is partial", false, func(m *roleRig) { m.awaitsSnapshot = true })
	check("there are no records", false, (*roleRig).emptyLogs)
	check("a peer has a whole copy", false, func(m *roleRig) { m.c.Flags &^= heartbeat.FlagCopying })
	check("only a silent peer has a whole copy", true, func(m *roleRig) {
		m.c.Flags &^= heartbeat.FlagCopying
		m.mute(m.c)
	})
}

func TestStoppingInstanceKeepsItsCopyOnlyForAPeerThatMayStillWantIt(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.stopWithOnlyWholeCopy()
		m.mute(m.b)
	}, (*roleRig).mustStayForCacheCopy)

	check("the peer is silent", false, func(m *roleRig) { m.mute(m.c) })
	check("the peer is the database", false, func(m *roleRig) { m.c.addr = netip.AddrPort{} })
	check("the peer may be restarting", true, func(m *roleRig) { m.c.left = true })
	check("the peer has left and died", false, func(m *roleRig) {
		m.c.left = true
		m.c.provedDead = true
	})
	check("the peer may keep no copy, and ours is in memory", true, func(m *roleRig) { m.lend(heartbeat.Machine{}) })
	check("the peer may keep no copy, and ours is on disk", false, func(m *roleRig) {
		m.lend(heartbeat.Machine{})
		m.cfg.Kept = true
	})
}
