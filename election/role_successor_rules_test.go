package election

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

func TestRequestIsCarriedOutOrForwardedToAMasterThatAcceptsIt(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) { m.cfg.Signed = true }, func(m *roleRig) string {
		m.requestHandover(m.c.Instance, false)
		m.tickRequest()
		return m.sentKinds()
	})

	check("this instance is master", "prepare", (*roleRig).lead)
	check("it follows a master", "request", (*roleRig).follow)
	check("the master has stepped down", "", (*roleRig).seeStepDown)
	check("packets are not signed", "", func(m *roleRig) {
		m.follow()
		m.cfg.Signed = false
	})
}

func TestRequestIsRepeatedOnlyBrieflyAndToTheSameMaster(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.follow()
		m.requestHandover(m.cfg.Self, true)
	}, func(m *roleRig) string {
		m.tickRequest()
		return m.sentKinds()
	})

	check("the master is the same", "request", nil)
	check("the request has expired", "", func(m *roleRig) { m.now += requestRetryPeriod })
	check("the master has stepped down", "", (*roleRig).seeStepDown)
	check("there is another master", "", func(m *roleRig) { m.followMaster(m.c) })
	check("the master is known only through peers", "", func(m *roleRig) { m.peers = []*peer{m.c} })
}

func TestMasterAcceptsOnlyANewRequestThatIsSignedOrForced(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.lead()
		m.cfg.Signed = true
		m.b.Resigned.Heir = m.c.Instance
	}, func(m *roleRig) bool {
		m.handleRequest(m.b, &m.b.Packet)
		return m.handover.active
	})
	refuse := func(m *roleRig, successor *peer) {
		m.refusedRequest = handoverRequest{master: m.b.Instance, successor: successor.Instance, expiresAt: m.now + 1}
	}

	check("the request is signed", true, nil)
	check("its signature is missing", false, func(m *roleRig) { m.b.Unsigned = true })
	check("there is no key", false, func(m *roleRig) { m.cfg.Signed = false })
	check("there is no key, but it is forced", true, func(m *roleRig) {
		m.cfg.Signed = false
		m.b.Flags |= heartbeat.FlagForced
	})
	check("the master is still opening", false, (*roleRig).win)
	check("the same request has just failed", false, func(m *roleRig) { refuse(m, m.c) })
	check("a request for another peer has just failed", true, func(m *roleRig) { refuse(m, m.b) })
}

func TestPrepareRequestsATestWriteOnlyWithAQuorum(t *testing.T) {
	check := roleCheck(t, nil, func(m *roleRig) bool {
		m.orderSwitchover()
		prepare := m.out.Send[len(m.out.Send)-1].Packet
		return prepare.Resigned.Epoch > 0
	})

	check("there is a quorum", true, (*roleRig).useQuorum)
	check("there is no quorum", false, nil)
}

func TestTestWriteCountsForOneHandoverOfOneMaster(t *testing.T) {
	check := roleCheck(t, nil, func(m *roleRig) bool {
		m.storeState()
		return m.ensureTestWrite(m.b, 7)
	})

	check("it was for this handover", true, func(m *roleRig) { m.ensureTestWrite(m.b, 7) })
	check("it was for an earlier handover", false, func(m *roleRig) { m.ensureTestWrite(m.b, 6) })
	check("it was for another master", false, func(m *roleRig) { m.ensureTestWrite(m.c, 7) })
}

func TestSuccessorSendsReadyOnceWhenItsTestWriteIsDone(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.follow()
		m.ensureTestWrite(m.b, 7)
		m.disk.storedSeq = m.testWrite.saveSeq
	}, func(m *roleRig) string {
		m.sendReadyIfTestWriteDone()
		return m.sentKinds()
	})

	check("the write is done", "ready", nil)
	check("only an earlier write is done", "", func(m *roleRig) { m.disk.storedSeq-- })
	check("it has answered before", "", (*roleRig).sendReadyIfTestWriteDone)
	check("it was drained meanwhile", "", (*roleRig).drain)
	check("the master was forgotten meanwhile", "", func(m *roleRig) { m.peers = []*peer{m.c} })
}

func TestWorkingMasterExtendsItsWaitOnlyForTheTestWriteOfTheAskedPeer(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.useQuorum()
		m.orderSwitchover()
		m.now += time.Millisecond
		m.b.Resigned = heartbeat.Resignation{Heir: m.b.Instance, Epoch: m.testWriteNumber()}
	}, func(m *roleRig) bool {
		before := m.handover.deadline
		m.extendWaitForTestWrite(m.b, &m.b.Packet)
		return m.handover.deadline > before
	})

	check("the asked peer is writing", true, nil)
	check("the master has moved on to another", false, func(m *roleRig) { m.handover.successor = m.c.Instance })
	check("the work is stopping", false, (*roleRig).beginDraining)
}
