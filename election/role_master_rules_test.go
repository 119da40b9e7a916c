package election

import (
	"math"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

func TestTermRecordsWhetherItWasWonInIsolation(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) { m.campaign(claimAfterSilence) }, func(m *roleRig) bool {
		m.beginTerm()
		return m.term.wonInIsolation
	})

	check("packets have arrived", false, nil)
	check("no packet has arrived", true, func(m *roleRig) { m.lastReceivedAt = 0 })
	check("the interface has no carrier", true, func(m *roleRig) { m.noCarrier = true })
}

func TestWinnerStartsItsWorkOnlyWithALeaseAndANetwork(t *testing.T) {
	check := roleCheck(t, (*roleRig).win, func(m *roleRig) string {
		m.startWork()
		return m.state.String() + ": " + m.eventTypes()
	})

	check("it has both", "master: state promoted", nil)
	check("its lease has run out", "slave: state", func(m *roleRig) { m.now += m.timers.Lease })
	check("both peers fell silent", "slave: isolated state", func(m *roleRig) { m.mute(m.b, m.c) })

	// A stop ends a term that is opening, unless the peers need this copy. Then the handover begins, and waits.
	check("it is being stopped with the only whole copy", "master: state promoted handover handover",
		(*roleRig).stopWithOnlyWholeCopy)
}

func TestTermEndsWithTheGuardThatTheCallerHasSeen(t *testing.T) {
	check := roleCheck(t, (*roleRig).lead, func(m *roleRig) heartbeat.State {
		m.stepDownIfLeaseExpired()
		return m.state
	})

	check("the guard is open", heartbeat.StateMaster, nil)
	check("the guard has closed before the lease", heartbeat.StateStopping, func(m *roleRig) { m.mayWorkUntil = m.now })
}

func TestLeaseCountsFromTheLastHeartbeatThatHasTheVotesItNeeds(t *testing.T) {
	const sentAt = time.Hour
	check := roleCheck(t, nil, func(m *roleRig) time.Duration {
		m.lead()
		m.now += rigDelay
		m.sendEverywhere(heartbeat.KindHeartbeat)
		return m.leaseUntil()
	})

	check("no votes are needed", sentAt+rigDelay+rigDown*4/5, nil)
	check("the latest heartbeat has no votes yet", sentAt+rigDown*4/5, (*roleRig).useQuorum)
	check("RuleLease is off", sentAt+rigDelay+rigDown*11/10, func(m *roleRig) { m.cfg.Off = RuleLease })
	check("RuleGuard is off", math.MaxInt64, func(m *roleRig) { m.cfg.Off = RuleGuard })
}

func TestMasterChoosesAGreaterEpochOnceItsVotersCanGrantIt(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.useQuorum()
		m.lead()
		m.learnEpochs(&heartbeat.Packet{MaxEpoch: 6})
	}, func(m *roleRig) uint64 {
		m.tickTerm()
		return m.term.nextEpoch
	})
	restartVoters := func(m *roleRig) {
		for _, p := range m.peers {
			p.Flags |= heartbeat.FlagEmbargo
			p.votedOnSeq = 0
		}
	}

	check("the voters are ready", 7, nil)
	check("the voters have just started", 0, restartVoters)
	check("they have just started, but it is forced", 7, func(m *roleRig) {
		restartVoters(m)
		m.term.forced = true
	})
	check("a peer has long received nothing", 7+epochGapForDeafPeer, func(m *roleRig) {
		m.c.hearsNobody = true
		m.c.firstHeardAt -= rigDown
	})
	check("the rule is off", 0, func(m *roleRig) { m.cfg.Off = RuleReEpoch })
}

func TestMasterUsesAGreaterEpochOnlyOnceItIsStored(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.lead()
		m.raiseTermEpoch()
	}, func(m *roleRig) uint64 {
		m.tickTerm()
		return m.requestedEpoch()
	})

	check("the write is under way", 5, nil)
	check("the write is done", 6, (*roleRig).storeState)
}

func TestForcedMasterBecomesNormalOnceItWorksWithAMajority(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.useQuorum()
		m.lead()
		m.term.forced = true
	}, func(m *roleRig) bool {
		m.endForcedTerm()
		return m.needsVotes()
	})

	check("a majority votes for it", true, nil)
	check("its work has not started", false, func(m *roleRig) { m.mayWorkUntil = 0 })
	check("other voters regard it as a stranger", false, (*roleRig).meetOtherVoters)
	check("the rule is off", false, func(m *roleRig) { m.cfg.Off = RuleForced })
}

// meetOtherVoters leaves this instance without agreed voters, while those of another cluster reject it.
func (m *roleRig) meetOtherVoters() {
	m.voters.Epoch = 0
	m.strangers = []Stranger{{Name: "d", Agreed: true, heardAt: m.now}}
}

func TestDemotedMasterBecomesASlaveOnlyAfterItsWorkHasStopped(t *testing.T) {
	check := roleCheck(t, (*roleRig).lead, func(m *roleRig) heartbeat.State {
		m.loseMastership(CauseLease, "the lease ran out", heartbeat.InstanceID{})
		return m.state
	})

	check("it works", heartbeat.StateStopping, nil)
	check("its work has not started", heartbeat.StateSlave, (*roleRig).win)
	check("the rule is off", heartbeat.StateSlave, func(m *roleRig) { m.cfg.Off = RuleStopFirst })
}

func TestDemotionReportsHowLongAgoTheRightToWorkEnded(t *testing.T) {
	check := roleCheck(t, (*roleRig).lead, func(m *roleRig) time.Duration {
		m.loseMastership(CauseLease, "the lease ran out", heartbeat.InstanceID{})
		return m.event(EventLost).Ago
	})

	check("the guard is still open", 0, nil)
	check("the process was frozen", time.Minute, func(m *roleRig) { m.now = m.mayWorkUntil + time.Minute })
}
