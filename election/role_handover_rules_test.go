package election

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// orderSwitchover makes this instance a master that has asked b to take over, and may wait a minute for it.
func (m *roleRig) orderSwitchover() {
	m.cfg.HandoverWait = time.Minute
	m.lead()
	m.orderHandover(Handover{To: m.b.Instance, Cause: CauseSwitchover})
}

func TestSwitchoverIsAbandonedOnlyByItsOwnCaller(t *testing.T) {
	check := roleCheck(t, (*roleRig).orderSwitchover, func(m *roleRig) bool {
		m.abandonHandover(m.b.Instance)
		return m.handover.abandoned
	})

	check("the caller has ordered it", true, nil)
	check("it goes to another peer", false, func(m *roleRig) { m.handover.requestedSuccessor = m.c.Instance })
	check("it is a failback", false, func(m *roleRig) { m.handover.cause = CauseFailback })
}

func TestNewSwitchoverReplacesAnAbandonedOneToASilentPeer(t *testing.T) {
	var order Handover
	check := roleCheck(t, func(m *roleRig) {
		m.orderSwitchover()
		m.abandonHandover(m.b.Instance)
		m.now += time.Millisecond
		order = Handover{To: m.c.Instance, Cause: CauseSwitchover}
	}, func(m *roleRig) bool {
		m.orderHandover(order)
		return !m.handover.abandoned
	})

	check("the peer has sent nothing since the order", true, nil)
	check("the peer has sent a packet since", false, func(m *roleRig) { m.hear(m.b) })
	check("the peer's next heartbeat is overdue", true, func(m *roleRig) {
		m.hear(m.b)
		m.now += 2 * rigDelay
	})
	check("the work is stopping", false, (*roleRig).beginDraining)
	check("the first order named no peer", false, func(m *roleRig) { clear(m.handover.requestedSuccessor[:]) })
	check("the new order names the same peer", false, func(m *roleRig) { order.To = m.b.Instance })
	check("the new order is a failback", false, func(*roleRig) { order.Cause = CauseFailback })
}

func TestWinnerThatMustResignStepsDownWithoutAHandover(t *testing.T) {
	check := roleCheck(t, nil, func(m *roleRig) heartbeat.State { return m.state })
	mustResign := Handover{NoClaimFor: time.Minute}

	check("a winner must resign", heartbeat.StateSlave, func(m *roleRig) {
		m.win()
		m.orderHandover(mustResign)
	})
	check("a winner may stay", heartbeat.StateOpening, func(m *roleRig) {
		m.win()
		m.orderHandover(Handover{})
	})
	check("a slave gets that order", heartbeat.StateSlave, func(m *roleRig) { m.orderHandover(mustResign) })
}

func TestDrainedMasterWaitsForASuccessorButAFailedOneDoesNot(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) { m.cfg.HandoverWait = time.Minute }, func(m *roleRig) time.Duration {
		return m.successorDeadline(true) - m.now
	})

	check("it is drained", time.Minute, (*roleRig).drain)
	check("it has failed", 0, nil)
}

func TestOnlyAStoppingMasterThatNeedsVotesHurriesWithoutAMajority(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.useQuorum()
		m.lead()
		m.leaving = true
		m.mute(m.b, m.c)
	}, (*roleRig).leavesWithoutMajority)

	check("it is stopping", true, nil)
	check("it stays", false, func(m *roleRig) { m.leaving = false })
	check("it is forced", false, func(m *roleRig) { m.term.forced = true })
}

// seekSuccessor makes this instance a master whose handover may go to any peer, and has no time to wait. Only b is a
// candidate.
func (m *roleRig) seekSuccessor() {
	m.lead()
	m.c.Flags &^= heartbeat.FlagCandidate
	m.handover.active = true
}

func (m *roleRig) allowWait() { m.handover.awaitSuccessorUntil = m.now + time.Minute }

func (m *roleRig) requireResignation() { m.handover.mustResign = true }

// nextHandoverStep looks for a successor, and describes what the master does.
func (m *roleRig) nextHandoverStep() string {
	m.tryNextSuccessor()
	switch {
	case !m.handover.active:
		return "fails"
	case m.state == heartbeat.StateDraining:
		return "resigns"
	case m.sentKinds() == "prepare":
		return "asks " + m.nameOf(m.out.Send[0].Packet.Resigned.Heir)
	}
	return "waits"
}

func TestHandoverAsksTheBestPeerThatIsNotBeingFenced(t *testing.T) {
	check := roleCheck(t, (*roleRig).seekSuccessor, (*roleRig).nextHandoverStep)

	check("there is one candidate", "asks b", nil)
	check("another has a better position", "asks c", func(m *roleRig) {
		m.c.Flags |= heartbeat.FlagCandidate
		m.c.Position = 1
	})
	check("the only candidate is being fenced", "fails", func(m *roleRig) { m.fence(m.b) })
	check("it is being fenced, but the master must resign", "asks b", func(m *roleRig) {
		m.fence(m.b)
		m.requireResignation()
	})
}

func TestHinderedPeerTakesOverOnlyByNameOrAsALastResort(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.seekSuccessor()
		m.b.Reasons = heartbeat.ReasonAddress
	}, (*roleRig).nextHandoverStep)

	check("the master may stay", "fails", nil)
	check("the master must resign", "asks b", (*roleRig).requireResignation)
	check("the peer was requested", "asks b", func(m *roleRig) { m.handover.requestedSuccessor = m.b.Instance })
}

func TestStartingPeerTakesOverOnlyAsALastResort(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.seekSuccessor()
		m.b.Reasons = heartbeat.ReasonStarting
	}, (*roleRig).nextHandoverStep)

	check("the master may stay", "fails", nil)
	check("the master may wait", "waits", (*roleRig).allowWait)
	check("the master must resign", "asks b", (*roleRig).requireResignation)
}

func TestHandoverWaitsForAPeerToGetReadyOnlyWhileTimeIsLeft(t *testing.T) {
	check := roleCheck(t, (*roleRig).seekSuccessor, (*roleRig).nextHandoverStep)

	check("the peer has no records yet", "waits", func(m *roleRig) {
		m.b.Log = heartbeat.LogPos{}
		m.allowWait()
	})
	check("the peer may be restarting", "waits", func(m *roleRig) {
		m.b.left = true
		m.allowWait()
	})
	check("the time is up, and the peer has no records", "asks b", func(m *roleRig) { m.b.Log = heartbeat.LogPos{} })
	check("the time is up, and the peer receives nothing", "fails", func(m *roleRig) { m.deafen(m.b) })
}

func TestHandoverWaitsForATestWriteIfThereIsNoOtherPeerAndNoHurry(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.seekSuccessor()
		m.handover.askedPeers = []heartbeat.InstanceID{m.b.Instance}
		m.handover.peersTestingDisk = []diskTestingPeer{{m.b, m.now}}
	}, (*roleRig).nextHandoverStep)

	check("the master may stay", "waits", nil)
	check("the master must resign at once", "resigns", (*roleRig).requireResignation)
	check("the master must resign, but may wait", "waits", func(m *roleRig) {
		m.requireResignation()
		m.allowWait()
	})
	check("there is another candidate", "asks c", func(m *roleRig) { m.c.Flags |= heartbeat.FlagCandidate })
	check("the write has failed", "fails", func(m *roleRig) { m.b.Reasons = heartbeat.ReasonDisk })
	check("the peer has fallen silent", "fails", func(m *roleRig) { m.mute(m.b) })
}

func TestHandoverWaitsUntilEnoughVotersCanElectTheSuccessor(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.useQuorum()
		m.seekSuccessor()
		m.c.Flags |= heartbeat.FlagEmbargo
		m.handover.testWriteSaveSeq = m.requestSave()
	}, (*roleRig).nextHandoverStep)

	check("the master may wait", "waits", (*roleRig).allowWait)
	check("the time is up", "fails", nil)
	check("the master must resign", "asks b", (*roleRig).requireResignation)
	check("the master can store its own vote", "asks b", (*roleRig).storeState)
}

func TestMasterThatMustResignInAMaintenanceNamesNoSuccessor(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.seekSuccessor()
		m.changeMaintenance(time.Hour)
	}, (*roleRig).nextHandoverStep)

	check("the master must resign", "resigns", (*roleRig).requireResignation)
	check("the handover is voluntary", "asks b", nil)
}

func TestWaitForASuccessorIsReportedOnce(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.seekSuccessor()
		m.allowWait()
		m.deafen(m.b)
	}, func(m *roleRig) string {
		m.tryNextSuccessor()
		return m.eventTypes()
	})

	check("the wait begins", "handover", nil)
	check("the wait goes on", "", (*roleRig).tryNextSuccessor)
}

func TestOnlyAFitSlaveThatItsMasterHasNamedAnswersReady(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.follow()
		m.b.Resigned.Heir = m.cfg.Self
	}, func(m *roleRig) string {
		m.handlePrepare(m.b, &m.b.Packet)
		return m.sentKinds()
	})

	check("it is fit", "ready", nil)
	check("the master names another peer", "", func(m *roleRig) { m.b.Resigned.Heir = m.c.Instance })
	check("it follows another master", "", func(m *roleRig) { m.followed.Instance = m.c.Instance })
	check("its own work is still stopping", "", func(m *roleRig) { m.state = heartbeat.StateStopping })
	check("it is unhealthy", "", func(m *roleRig) { m.handleHealth(false) })
	check("it is at fault", "", func(m *roleRig) { m.faultReason = removedMessage })
	check("it is paused", "", func(m *roleRig) { m.orderHandover(Handover{NoClaimFor: time.Minute}) })
	check("it is stopping", "", func(m *roleRig) { m.beginStop(CauseStop) })
	check("it is stopping, but has the only whole copy", "ready", (*roleRig).stopWithOnlyWholeCopy)
}

func TestMasterStopsItsWorkWhenTheAskedPeerIsReadyAndCanWin(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.useQuorum()
		m.orderSwitchover()
		m.storeState()
	}, func(m *roleRig) bool {
		m.handleReady(m.b)
		return m.event(EventStopWork).Type == EventStopWork
	})

	check("the peer can win at once", true, nil)
	check("another peer was asked", false, func(m *roleRig) { m.handover.successor = m.c.Instance })
	check("the work is stopping already", false, (*roleRig).beginDraining)
	check("the peer may not vote yet", false, func(m *roleRig) { m.b.Flags |= heartbeat.FlagEmbargo })
	check("the peer may not vote yet, but the time is up", true, func(m *roleRig) {
		m.b.Flags |= heartbeat.FlagEmbargo
		m.handover.awaitSuccessorUntil = m.now
	})
	check("this master's vote is needed, and its disk is not tested yet", false, func(m *roleRig) {
		m.c.Flags |= heartbeat.FlagEmbargo
		m.handover.testWriteSaveSeq = m.requestSave()
	})
}

func TestReadyOfTheAskedPeerEndsTheWaitForItsTestWrite(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.orderSwitchover()
		m.handover.peersTestingDisk = []diskTestingPeer{{m.b, m.now}}
	}, func(m *roleRig) bool {
		m.handleReady(m.b)
		return !m.awaitsTestWrite()
	})

	check("the peer is being asked", true, nil)
	check("the master has moved on to another", false, func(m *roleRig) { m.handover.successor = m.c.Instance })
}

func TestPrepareIsRepeatedAtIntervals(t *testing.T) {
	check := roleCheck(t, (*roleRig).orderSwitchover, func(m *roleRig) string {
		m.tickHandover()
		return m.sentKinds()
	})

	check("it has just been sent", "", nil)
	check("the interval has passed", "prepare", func(m *roleRig) { m.now += m.timers.Prepared / 4 })
}

// closeLog takes a switchover to b as far as the wait for the input Sealed.
func (m *roleRig) closeLog() {
	m.orderSwitchover()
	m.beginDraining()
	m.handleWorkStopped()
}

func TestMasterClosesItsLogForTheSuccessorsCacheBeforeItResigns(t *testing.T) {
	check := roleCheck(t, nil, func(m *roleRig) bool {
		m.closeLog()
		return m.state == heartbeat.StateDraining && m.event(EventSeal).Addr == m.b.Cache
	})

	check("the work has stopped", true, nil)
	check("the rule is off", false, func(m *roleRig) { m.cfg.Off = RuleSeal })
}

func TestSealedCountsOnlyAsTheAnswerForThePresentTerm(t *testing.T) {
	check := roleCheck(t, (*roleRig).closeLog, func(m *roleRig) heartbeat.State {
		m.handleSealed(Sealed{Epoch: 5})
		return m.state
	})

	check("it answers this term", heartbeat.StateSlave, nil)
	check("it answers an earlier term", heartbeat.StateDraining, func(m *roleRig) { m.term.epoch = 6 })
	check("the work is still stopping", heartbeat.StateDraining, func(m *roleRig) { m.handover.closingLog = false })
}

func TestWaitForTheClosedLogEndsAtItsDeadlineOrWithTheSuccessor(t *testing.T) {
	check := roleCheck(t, (*roleRig).closeLog, func(m *roleRig) bool {
		m.tickHandover()
		return m.state == heartbeat.StateSlave
	})

	check("the successor is copying", false, nil)
	check("there is no successor", false, func(m *roleRig) { m.handover.successor = heartbeat.InstanceID{} })
	check("the time is up", true, func(m *roleRig) { m.now += m.timers.Seal })
	check("the successor is silent", true, func(m *roleRig) { m.mute(m.b) })
	check("the successor was forgotten", true, func(m *roleRig) { m.peers = []*peer{m.c} })
}

func TestResignationNamesOnlyASuccessorThatCanStillTakeOver(t *testing.T) {
	check := roleCheck(t, (*roleRig).closeLog, func(m *roleRig) string {
		m.handleSealed(Sealed{Acked: true})
		return m.nameOf(m.resignation.Heir)
	})

	check("it is running", "b", nil)
	check("it has left", "nobody", func(m *roleRig) { m.b.left = true })
	check("it has died", "nobody", func(m *roleRig) { m.b.provedDead = true })
	check("it has paused", "nobody", func(m *roleRig) { m.b.Flags |= heartbeat.FlagPaused })
}

func TestResigningMasterReportsASuccessorThatLacksPartOfTheLog(t *testing.T) {
	var acked bool
	check := roleCheck(t, func(m *roleRig) {
		m.closeLog()
		acked = false
	}, func(m *roleRig) bool {
		m.handleSealed(Sealed{Acked: acked})
		return m.event(EventSealed).Detail != ""
	})

	check("the successor has not acknowledged", true, nil)
	check("the successor has acknowledged", false, func(*roleRig) { acked = true })
	check("the successor has left", false, func(m *roleRig) { m.b.left = true })
}

func TestResignedMasterLeavesItsSuccessorTimeToReplaceItAsAVoter(t *testing.T) {
	check := roleCheck(t, (*roleRig).lead, func(m *roleRig) bool {
		m.resign(m.b.Instance)
		return m.seatOfferUntil > m.now
	})

	check("it offers its seat", true, func(m *roleRig) { m.offersSeat = true })
	check("it stays a voter", false, nil)
}

func TestOnlyTheResignationOfTheFollowedMasterLeavesTheClusterWithoutOne(t *testing.T) {
	check := roleCheck(t, nil, func(m *roleRig) string {
		m.handleResignation(&m.c.Resigned, CauseSwitchover)
		return m.eventTypes()
	})

	check("the master has resigned", "master", func(m *roleRig) {
		m.follow()
		m.c.Resigned = heartbeat.Resignation{Instance: m.b.Instance, Epoch: 5}
	})
	check("another peer has resigned", "", func(m *roleRig) {
		m.follow()
		m.c.Resigned = heartbeat.Resignation{Instance: m.c.Instance, Epoch: 5}
	})
	check("a master receives a packet without a resignation", "", (*roleRig).lead)
}

func TestResignationOfAForgottenPeerDoesNotFreeTheVoteForIt(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.promise = promise{to: m.b.Instance, until: m.now + rigDown}
	}, func(m *roleRig) bool {
		m.handleResignation(&heartbeat.Resignation{Instance: m.b.Instance, Epoch: 5}, CauseSwitchover)
		return m.voteIsFree()
	})

	check("the peer is known", true, nil)
	check("the peer was forgotten", false, func(m *roleRig) { m.peers = []*peer{m.c} })
}

func TestResignationCountsOnlyForTheTermThatItEnded(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) { m.seeResignation(m.c.Instance, 10) }, (*roleRig).masterResigned)

	check("there has been no master since", true, nil)
	check("that master is followed again", false, (*roleRig).follow)
	check("a later term of that master has ended", false, func(m *roleRig) { m.followed.Epoch = 6 })
	check("the term of another master has ended", false, func(m *roleRig) { m.followed.Instance = m.c.Instance })
}

func TestNamedSuccessorHasPriorityForOnePromptClaim(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) { m.seeResignation(m.cfg.Self, 10) }, (*roleRig).claimAsSuccessor)

	check("it has just been named", true, nil)
	check("another peer was named", false, func(m *roleRig) { m.seeResignation(m.c.Instance, 10) })
	check("a later term has ended since", false, func(m *roleRig) { m.followed.Epoch = 6 })
	check("its first claim has failed", false, func(m *roleRig) { m.failedClaims = 1 })
	check("it is too late", false, func(m *roleRig) { m.now += rigBackoff + 1 })
	check("it was drained since", false, (*roleRig).drain)
	check("the rule is off", false, func(m *roleRig) { m.cfg.Off = RuleHeir })
}
