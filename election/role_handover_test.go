package election

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
	"github.com/interlok-ha/interlok-ha/internal/election/rule"
)

// The caller of a switchover to b stops waiting. That must not affect another handover that is under way.
func TestSwitchoverIsAbandonedOnlyByItsOwnCaller(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"the caller has ordered it", true, unchanged},
		{"it goes to another peer", false, func(r *rig) { r.handover.requestedSuccessor = r.c.Instance }},
		{"it is a failback", false, func(r *rig) { r.handover.cause = CauseFailback }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.orderSwitchover()
			c.vary(r)

			r.abandonHandover(r.b.Instance)
			c.check(t, "abandoned", r.handover.abandoned)
		})
	}
}

// An operator has given up on a switchover to b, and orders one to c. That replaces the first only while b is silent
// and the work still runs.
func TestNewSwitchoverReplacesAnAbandonedOneToASilentPeer(t *testing.T) {
	var order Handover

	for _, c := range []rigCase[bool]{
		{"the peer has sent nothing since the order", true, unchanged},
		{"the peer has sent a packet since", false, func(r *rig) { r.renewContact(r.b) }},
		{"the peer's next heartbeat is overdue", true, func(r *rig) {
			r.renewContact(r.b)
			r.now += 2 * rigDelay
		}},
		{"the work is stopping", false, (*rig).beginDraining},
		{"the first order named no peer", false, func(r *rig) { clear(r.handover.requestedSuccessor[:]) }},
		{"the new order names the same peer", false, func(r *rig) { order.To = r.b.Instance }},
		{"the new order is a failback", false, func(*rig) { order.Cause = CauseFailback }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.orderSwitchover()
			r.abandonHandover(r.b.Instance)
			r.now += time.Millisecond
			order = Handover{To: r.c.Instance, Cause: CauseSwitchover}
			c.vary(r)

			r.orderHandover(order)
			c.check(t, "is replaced", !r.handover.abandoned)
		})
	}
}

// A winner has not started its work, so it has nothing to hand over. An order with NoClaimFor makes it resign.
func TestWinnerThatMustResignStepsDownWithoutAHandover(t *testing.T) {
	mustResign := Handover{NoClaimFor: time.Minute}

	for _, c := range []rigCase[heartbeat.State]{
		{"a winner must resign", heartbeat.StateSlave, func(r *rig) {
			r.winWithAllVotes()
			r.orderHandover(mustResign)
		}},
		{"a winner may stay", heartbeat.StateOpening, func(r *rig) {
			r.winWithAllVotes()
			r.orderHandover(Handover{})
		}},
		{"a slave gets that order", heartbeat.StateSlave, func(r *rig) { r.orderHandover(mustResign) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			c.vary(r)

			c.check(t, "state", r.state)
		})
	}
}

// A master that must resign, and is neither drained nor being stopped, has failed.
func TestDrainedMasterWaitsForASuccessorButAFailedOneDoesNot(t *testing.T) {
	for _, c := range []rigCase[time.Duration]{
		{"it is drained", time.Minute, (*rig).drain},
		{"it has failed", 0, unchanged},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.cfg.HandoverWait = time.Minute
			c.vary(r)

			c.check(t, "wait for a successor", r.successorDeadline(kindCompulsory)-r.now)
		})
	}
}

// Both voters are silent, so the lease cannot be renewed. A stopping master then needs the rest of it to stop its work,
// and does not wait for a successor.
func TestOnlyAStoppingMasterThatNeedsVotesHurriesWithoutAMajority(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"it is stopping", true, unchanged},
		{"it stays", false, func(r *rig) { r.leaving = false }},
		{"it is forced", false, func(r *rig) { r.term.forced = true }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.useQuorum()
			r.leadWithAllVotes()
			r.leaving = true
			r.silence(r.b, r.c)
			c.vary(r)

			c.check(t, "leaves without majority", r.leavesWithoutMajority())
		})
	}
}

// seekSuccessor makes this instance a master whose handover may go to any peer, and has no time to wait. Only b is a
// candidate.
func (r *rig) seekSuccessor() {
	r.leadWithAllVotes()
	r.c.Flags &^= heartbeat.FlagCandidate
	r.handover.phase = phaseSeeking
}

func (r *rig) allowWait() { r.handover.awaitSuccessorUntil = r.now + time.Minute }

func (r *rig) requireResignation() { r.handover.kind = kindCompulsory }

// nextHandoverStep looks for a successor, and describes what the master does.
func (r *rig) nextHandoverStep() string {
	r.tryNextSuccessor()
	switch {
	case !r.handover.isActive():
		return "fails"
	case r.state == heartbeat.StateDraining:
		return "resigns"
	case r.sentKinds() == "prepare":
		return "asks " + r.nameOf(r.out.Send[0].Packet.Resigned.Heir)
	}
	return "waits"
}

// The master looks for a successor, and only b is a candidate. A running fence command may yet switch its target off.
func TestHandoverAsksTheBestPeerThatIsNotBeingFenced(t *testing.T) {
	for _, c := range []rigCase[string]{
		{"there is one candidate", "asks b", unchanged},
		{"another has a better position", "asks c", func(r *rig) {
			r.c.Flags |= heartbeat.FlagCandidate
			r.c.Position = 1
		}},
		{"the only candidate is being fenced", "fails", func(r *rig) { r.fence(r.b) }},
		{"it is being fenced, but the master must resign", "asks b", func(r *rig) {
			r.fence(r.b)
			r.requireResignation()
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.seekSuccessor()
			c.vary(r)
			r.clearOutput()

			c.check(t, "next handover step", r.nextHandoverStep())
		})
	}
}

// The only candidate, b, reports a problem with its address, so it would be no better as master.
func TestHinderedPeerTakesOverOnlyByNameOrAsALastResort(t *testing.T) {
	for _, c := range []rigCase[string]{
		{"the master may stay", "fails", unchanged},
		{"the master must resign", "asks b", (*rig).requireResignation},
		{"the peer was requested", "asks b", func(r *rig) { r.handover.requestedSuccessor = r.b.Instance }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.seekSuccessor()
			r.b.Reasons = announce.ReasonAddress
			c.vary(r)
			r.clearOutput()

			c.check(t, "next handover step", r.nextHandoverStep())
		})
	}
}

// The service of the only candidate, b, is still starting, and may never get ready.
func TestStartingPeerTakesOverOnlyAsALastResort(t *testing.T) {
	for _, c := range []rigCase[string]{
		{"the master may stay", "fails", unchanged},
		{"the master may wait", "waits", (*rig).allowWait},
		{"the master must resign", "asks b", (*rig).requireResignation},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.seekSuccessor()
			r.b.Reasons = announce.ReasonStarting
			c.vary(r)
			r.clearOutput()

			c.check(t, "next handover step", r.nextHandoverStep())
		})
	}
}

// The only candidate is b. The master has no time to wait unless the case allows it.
func TestHandoverWaitsForAPeerToGetReadyOnlyWhileTimeIsLeft(t *testing.T) {
	for _, c := range []rigCase[string]{
		{"the peer has no records yet", "waits", func(r *rig) {
			r.b.Log = heartbeat.LogPos{}
			r.allowWait()
		}},
		{"the peer may be restarting", "waits", func(r *rig) {
			r.b.left = true
			r.allowWait()
		}},
		{"the time is up, and the peer has no records", "asks b", func(r *rig) { r.b.Log = heartbeat.LogPos{} }},
		{"the time is up, and the peer receives nothing", "fails", func(r *rig) { r.deafen(r.b) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.seekSuccessor()
			c.vary(r)
			r.clearOutput()

			c.check(t, "next handover step", r.nextHandoverStep())
		})
	}
}

// The master has asked its only candidate, b, which is still testing its disk with a write.
func TestHandoverWaitsForATestWriteIfThereIsNoOtherPeerAndNoHurry(t *testing.T) {
	for _, c := range []rigCase[string]{
		{"the master may stay", "waits", unchanged},
		{"the master must resign at once", "resigns", (*rig).requireResignation},
		{"the master must resign, but may wait", "waits", func(r *rig) {
			r.requireResignation()
			r.allowWait()
		}},
		{"there is another candidate", "asks c", func(r *rig) { r.c.Flags |= heartbeat.FlagCandidate }},
		{"the write has failed", "fails", func(r *rig) { r.b.Reasons = announce.ReasonDisk }},
		{"the peer has fallen silent", "fails", func(r *rig) { r.silence(r.b) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.seekSuccessor()
			r.handover.askedPeers = []heartbeat.InstanceID{r.b.Instance}
			r.handover.peersTestingDisk = []diskTestingPeer{{r.b, r.now}}
			c.vary(r)
			r.clearOutput()

			c.check(t, "next handover step", r.nextHandoverStep())
		})
	}
}

// The successor b needs a second vote. But c has just started and may not vote yet, and the master's own disk has not
// passed its test write.
func TestHandoverWaitsUntilEnoughVotersCanElectTheSuccessor(t *testing.T) {
	for _, c := range []rigCase[string]{
		{"the master may wait", "waits", (*rig).allowWait},
		{"the time is up", "fails", unchanged},
		{"the master must resign", "asks b", (*rig).requireResignation},
		{"the master can store its own vote", "asks b", (*rig).storeState},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.useQuorum()
			r.seekSuccessor()
			r.c.Flags |= heartbeat.FlagEmbargo
			r.handover.testWriteSaveSeq = r.requestSave()
			c.vary(r)
			r.clearOutput()

			c.check(t, "next handover step", r.nextHandoverStep())
		})
	}
}

func TestMasterThatMustResignInAMaintenanceNamesNoSuccessor(t *testing.T) {
	for _, c := range []rigCase[string]{
		{"the master must resign", "resigns", (*rig).requireResignation},
		{"the handover is voluntary", "asks b", unchanged},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.seekSuccessor()
			r.changeMaintenance(time.Hour)
			c.vary(r)
			r.clearOutput()

			c.check(t, "next handover step", r.nextHandoverStep())
		})
	}
}

func TestWaitForASuccessorIsReportedOnce(t *testing.T) {
	for _, c := range []rigCase[string]{
		{"the wait begins", "handover", unchanged},
		{"the wait goes on", "", (*rig).tryNextSuccessor},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.seekSuccessor()
			r.allowWait()
			r.deafen(r.b)
			c.vary(r)
			r.clearOutput()

			r.tryNextSuccessor()
			c.check(t, "events", r.eventTypes())
		})
	}
}

// The master b sends PREPARE, which names the wanted successor in Resigned.Heir.
func TestOnlyAFitSlaveThatItsMasterHasNamedAnswersReady(t *testing.T) {
	for _, c := range []rigCase[string]{
		{"it is fit", "ready", unchanged},
		{"the master names another peer", "", func(r *rig) { r.b.Resigned.Heir = r.c.Instance }},
		{"it follows another master", "", func(r *rig) { r.followed.Instance = r.c.Instance }},
		{"its own work is still stopping", "", func(r *rig) { r.state = heartbeat.StateStopping }},
		{"it is unhealthy", "", func(r *rig) { r.handleHealth(checkFails) }},
		{"it is at fault", "", func(r *rig) { r.faultReason = removedMessage }},
		{"it is paused", "", func(r *rig) { r.orderHandover(Handover{NoClaimFor: time.Minute}) }},
		{"it is stopping", "", func(r *rig) { r.beginStop(CauseStop) }},
		{"it is stopping, but has the only whole copy", "ready", (*rig).stopWithOnlyWholeCopy},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.follow(r.b)
			r.b.Resigned.Heir = r.cfg.Self
			c.vary(r)
			r.clearOutput()

			r.handlePrepare(r.b, &r.b.Packet)
			c.check(t, "sent packets", r.sentKinds())
		})
	}
}

// The master has asked b to take over, and b answers READY. A peer with FlagEmbargo has just started, and may not vote.
func TestMasterStopsItsWorkWhenTheAskedPeerIsReadyAndCanWin(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"the peer can win at once", true, unchanged},
		{"another peer was asked", false, func(r *rig) { r.handover.successor = r.c.Instance }},
		{"the work is stopping already", false, (*rig).beginDraining},
		{"the peer may not vote yet", false, func(r *rig) { r.b.Flags |= heartbeat.FlagEmbargo }},
		{"the peer may not vote yet, but the time is up", true, func(r *rig) {
			r.b.Flags |= heartbeat.FlagEmbargo
			r.handover.awaitSuccessorUntil = r.now
		}},
		{"this master's vote is needed, and its disk is not tested yet", false, func(r *rig) {
			r.c.Flags |= heartbeat.FlagEmbargo
			r.handover.testWriteSaveSeq = r.requestSave()
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.useQuorum()
			r.orderSwitchover()
			r.storeState()
			c.vary(r)
			r.clearOutput()

			r.handleReady(r.b)
			c.check(t, "stops its work", r.event(EventStopWork).Type == EventStopWork)
		})
	}
}

// The master has asked b to take over, and waits while b tests its disk. Then b answers READY.
func TestReadyOfTheAskedPeerEndsTheWaitForItsTestWrite(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"the peer is being asked", true, unchanged},
		{"the master has moved on to another", false, func(r *rig) { r.handover.successor = r.c.Instance }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.orderSwitchover()
			r.handover.peersTestingDisk = []diskTestingPeer{{r.b, r.now}}
			c.vary(r)

			r.handleReady(r.b)
			c.check(t, "the wait has ended", !r.awaitsTestWrite())
		})
	}
}

func TestPrepareIsRepeatedAtIntervals(t *testing.T) {
	for _, c := range []rigCase[string]{
		{"it has just been sent", "", unchanged},
		{"the interval has passed", "prepare", func(r *rig) { r.now += r.timers.Prepared / 4 }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.orderSwitchover()
			c.vary(r)
			r.clearOutput()

			r.tickHandover()
			c.check(t, "sent packets", r.sentKinds())
		})
	}
}

// closeLog takes a switchover to b as far as the wait for the input Sealed.
func (r *rig) closeLog() {
	r.orderSwitchover()
	r.beginDraining()
	r.handleWorkStopped()
}

// In a switchover to b, the work has stopped. The master stays draining, and emits EventSeal, so that its cache accepts
// no more records and b can copy the rest.
func TestMasterClosesItsLogForTheSuccessorsCacheBeforeItResigns(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"the work has stopped", true, unchanged},
		{"the rule is off", false, func(r *rig) { r.cfg.Off = rule.Seal }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			c.vary(r)
			r.clearOutput()

			r.closeLog()
			got := r.state == heartbeat.StateDraining && r.event(EventSeal).Addr == r.b.Cache
			c.check(t, "closes its log for b", got)
		})
	}
}

// In a handover, the master resigns when its cache reports with Sealed that the log is closed.
func TestSealedCountsOnlyAsTheAnswerForThePresentTerm(t *testing.T) {
	for _, c := range []rigCase[heartbeat.State]{
		{"it answers this term", heartbeat.StateSlave, unchanged},
		{"it answers an earlier term", heartbeat.StateDraining, func(r *rig) { r.term.epoch = 6 }},
		{"the work is still stopping", heartbeat.StateDraining, func(r *rig) { r.handover.phase = phaseStopping }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t) // The last term had the epoch 5.
			r.closeLog()
			c.vary(r)

			r.handleSealed(Sealed{Epoch: 5})
			c.check(t, "state", r.state)
		})
	}
}

// In a handover, the master has stopped its work, and waits for b to copy the rest of the log. Then it becomes a slave.
func TestWaitForTheClosedLogEndsAtItsDeadlineOrWithTheSuccessor(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"the successor is copying", false, unchanged},
		{"there is no successor", false, func(r *rig) { r.handover.successor = heartbeat.InstanceID{} }},
		{"the time is up", true, func(r *rig) { r.now += r.timers.Seal }},
		{"the successor is silent", true, func(r *rig) { r.silence(r.b) }},
		{"the successor was forgotten", true, func(r *rig) { r.peers = []*peer{r.c} }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.closeLog()
			c.vary(r)

			r.tickHandover()
			c.check(t, "the wait has ended", r.state == heartbeat.StateSlave)
		})
	}
}

func TestResignationNamesOnlyASuccessorThatCanStillTakeOver(t *testing.T) {
	for _, c := range []rigCase[string]{
		{"it is running", "b", unchanged},
		{"it has left", "nobody", func(r *rig) { r.b.left = true }},
		{"it has died", "nobody", func(r *rig) { r.b.provedDead = true }},
		{"it has paused", "nobody", func(r *rig) { r.b.Flags |= heartbeat.FlagPaused }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.closeLog()
			c.vary(r)

			r.handleSealed(Sealed{Acked: true})
			c.check(t, "successor", r.nameOf(r.resignation.Heir))
		})
	}
}

// Sealed.Acked says whether the successor b has acknowledged the whole log. If not, EventSealed has a text about it.
func TestResigningMasterReportsASuccessorThatLacksPartOfTheLog(t *testing.T) {
	var acked bool

	for _, c := range []rigCase[bool]{
		{"the successor has not acknowledged", true, unchanged},
		{"the successor has acknowledged", false, func(*rig) { acked = true }},
		{"the successor has left", false, func(r *rig) { r.b.left = true }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.closeLog()
			acked = false
			c.vary(r)
			r.clearOutput()

			r.handleSealed(Sealed{Acked: acked})
			c.check(t, "is reported", r.event(EventSealed).Detail != "")
		})
	}
}
