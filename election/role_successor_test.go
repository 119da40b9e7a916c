package election

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// An operator requests a handover to c. A master sends PREPARE to c, and a slave sends REQUEST to its master, which
// accepts only a signed or forced one.
func TestRequestIsCarriedOutOrForwardedToAMasterThatAcceptsIt(t *testing.T) {
	for _, c := range []rigCase[string]{
		{"this instance is master", "prepare", (*rig).leadWithAllVotes},
		{"it follows a master", "request", func(r *rig) { r.follow(r.b) }},
		{"the master has stepped down", "", (*rig).seeStepDown},
		{"packets are not signed", "", func(r *rig) {
			r.follow(r.b)
			r.cfg.Signed = false
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.cfg.Signed = true
			c.vary(r)
			r.clearOutput()

			r.requestHandover(r.c.Instance, withoutForce)
			r.tickRequest()
			c.check(t, "sent packets", r.sentKinds())
		})
	}
}

func TestRequestIsRepeatedOnlyBrieflyAndToTheSameMaster(t *testing.T) {
	for _, c := range []rigCase[string]{
		{"the master is the same", "request", unchanged},
		{"the request has expired", "", func(r *rig) { r.now += requestRetryPeriod }},
		{"the master has stepped down", "", (*rig).seeStepDown},
		{"there is another master", "", func(r *rig) { r.followMaster(r.c) }},
		{"the master is known only through peers", "", func(r *rig) { r.peers = []*peer{r.c} }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.follow(r.b)
			r.requestHandover(r.cfg.Self, withForce)
			c.vary(r)
			r.clearOutput()

			r.tickRequest()
			c.check(t, "sent packets", r.sentKinds())
		})
	}
}

// The slave b requests a handover to c. It repeats its packet, which must not start a failed handover again.
func TestMasterAcceptsOnlyANewRequestThatIsSignedOrForced(t *testing.T) {
	refuse := func(r *rig, successor *peer) {
		r.refusedRequest = handoverRequest{master: r.b.Instance, successor: successor.Instance, expiresAt: r.now + 1}
	}

	for _, c := range []rigCase[bool]{
		{"the request is signed", true, unchanged},
		{"its signature is missing", false, func(r *rig) { r.b.Unsigned = true }},
		{"there is no key", false, func(r *rig) { r.cfg.Signed = false }},
		{"there is no key, but it is forced", true, func(r *rig) {
			r.cfg.Signed = false
			r.b.Flags |= heartbeat.FlagForced
		}},
		{"the master is still opening", false, (*rig).winWithAllVotes},
		{"the same request has just failed", false, func(r *rig) { refuse(r, r.c) }},
		{"a request for another peer has just failed", true, func(r *rig) { refuse(r, r.b) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.leadWithAllVotes()
			r.cfg.Signed = true
			r.b.Resigned.Heir = r.c.Instance
			c.vary(r)

			r.handleRequest(r.b, &r.b.Packet)
			c.check(t, "hands over", r.handover.isActive())
		})
	}
}

// With a quorum, a successor has to store its claim, so it first tests its disk. PREPARE requests that with a number in
// Resigned.Epoch.
func TestPrepareRequestsATestWriteOnlyWithAQuorum(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"there is a quorum", true, (*rig).useQuorum},
		{"there is no quorum", false, unchanged},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			c.vary(r)
			r.clearOutput()

			r.orderSwitchover()
			prepare := r.out.Send[len(r.out.Send)-1].Packet
			c.check(t, "requests a test write", prepare.Resigned.Epoch > 0)
		})
	}
}

// Before a handover, the master b asks this slave to test its disk with a write. Each case has completed one such
// write.
func TestTestWriteCountsForOneHandoverOfOneMaster(t *testing.T) {
	const earlierHandover, thisHandover = 6, 7

	for _, c := range []rigCase[bool]{
		{"it was for this handover", true, func(r *rig) { r.ensureTestWrite(r.b, thisHandover) }},
		{"it was for an earlier handover", false, func(r *rig) { r.ensureTestWrite(r.b, earlierHandover) }},
		{"it was for another master", false, func(r *rig) { r.ensureTestWrite(r.c, thisHandover) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			c.vary(r)

			r.storeState()
			c.check(t, "the test write is done", r.ensureTestWrite(r.b, thisHandover))
		})
	}
}

// The master b has asked this slave to test its disk with a write before it takes over.
func TestSuccessorSendsReadyOnceWhenItsTestWriteIsDone(t *testing.T) {
	const handoverNumber = 7

	for _, c := range []rigCase[string]{
		{"the write is done", "ready", unchanged},
		{"only an earlier write is done", "", func(r *rig) { r.disk.storedSeq-- }},
		{"it has answered before", "", (*rig).sendReadyIfTestWriteDone},
		{"it was drained meanwhile", "", (*rig).drain},
		{"the master was forgotten meanwhile", "", func(r *rig) { r.peers = []*peer{r.c} }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.follow(r.b)
			r.ensureTestWrite(r.b, handoverNumber)
			r.disk.storedSeq = r.testWrite.saveSeq
			c.vary(r)
			r.clearOutput()

			r.sendReadyIfTestWriteDone()
			c.check(t, "sent packets", r.sentKinds())
		})
	}
}

// The master has asked b to take over. A packet of b says, in the field Resigned, that it is still testing its disk.
func TestWorkingMasterExtendsItsWaitOnlyForTheTestWriteOfTheAskedPeer(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"the asked peer is writing", true, unchanged},
		{"the master has moved on to another", false, func(r *rig) { r.handover.successor = r.c.Instance }},
		{"the work is stopping", false, (*rig).beginDraining},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.useQuorum()
			r.orderSwitchover()
			r.now += time.Millisecond
			r.b.Resigned = heartbeat.Resignation{Heir: r.b.Instance, Epoch: r.testWriteNumber()}
			c.vary(r)

			before := r.handover.deadline
			r.extendWaitForTestWrite(r.b, &r.b.Packet)
			c.check(t, "extends its wait", r.handover.deadline > before)
		})
	}
}
