package election

import (
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// pendingRequest is an operator's order that this instance sends to the master, because only the master can
// carry it out. The packet may be lost, so it is sent repeatedly for a while.
type pendingRequest struct {
	master heartbeat.InstanceID // master to which the order is sent; zero = no order is pending
	to     heartbeat.InstanceID // successor that the operator wants; zero = the best one
	forced bool
	next   time.Duration
	until  time.Duration
}

// requestFor is how long this instance keeps resending a hand-over request to the master.
const requestFor = time.Second

// request begins a hand-over to the given instance, if this one is master. Otherwise it sends the order to
// the master.
func (m *Machine) request(to heartbeat.InstanceID, forced bool) {
	if m.state == heartbeat.StateMaster {
		m.beginHandover(Handover{To: to, Reason: "asked by an operator", Cause: CauseSwitchover}, false)
		return
	}
	if m.masterLive() && !m.state.Reigns() && (m.cfg.Signed || forced) {
		m.pending = pendingRequest{master: m.follow.Instance, to: to, forced: forced, next: m.now, until: m.now + requestFor}
	}
}

// tickRequest resends an operator's hand-over request to the master, until the master changes or the request
// expires.
func (m *Machine) tickRequest() {
	w := &m.pending
	pe := m.peer(w.master)
	if m.now >= w.until || m.follow.Instance != w.master || !m.masterLive() || pe == nil {
		*w = pendingRequest{}
		return
	}
	if m.now < w.next {
		return
	}
	w.next = m.now + m.t.Prepared/4
	m.sendTo(heartbeat.KindRequest, pe.addr)
	p := m.out.Send[len(m.out.Send)-1].Packet
	p.Resigned = heartbeat.Resignation{Heir: w.to}
	p.Flags.Set(w.forced, heartbeat.FlagForced)
}

// handleRequest starts a hand-over that an operator has requested through another instance. It ignores
// retransmissions of a request that has already failed.
func (m *Machine) handleRequest(pe *peer, p *heartbeat.Packet) {
	r, to := m.refusedRequest, p.Resigned.Heir
	if m.state != heartbeat.StateMaster || m.handover.active || (!m.cfg.Signed || p.Unsigned) && !p.Flags.Has(heartbeat.FlagForced) ||
		r.master == pe.Instance && r.to == to && m.now < r.until {
		return
	}
	m.startHandover(handover{to: to, reason: "asked by an operator", cause: CauseSwitchover, by: pe.Instance})
}

// With a quorum, a successor has to store its claim. So it completes a test write before it answers READY, while the
// master goes on working. See PROTOCOL.md §6.6.

const (
	// testWriteTurn is how long the master waits for a test write before it asks the next peer.
	testWriteTurn = time.Second
	// testWriteWait is how long the master keeps returning to a peer that writes. It allows for two syncs of 5 s.
	testWriteWait = 12 * time.Second
)

// testWrite is the write with which this slave proves its disk for one hand-over.
type testWrite struct {
	master  heartbeat.InstanceID
	number  uint64 // the master's number for the hand-over
	saveSeq uint64
	awaited bool // READY is due when the write is done
}

// writer is a peer that has announced a test write to this master, and has not answered READY yet.
type writer struct {
	*peer
	since time.Duration
}

// testWriteNumber returns the number under which PREPARE requests a test write, or 0 if none is needed.
func (m *eligibility) testWriteNumber() uint64 {
	if m.cfg.Quorum == 0 {
		return 0
	}
	return m.handover.saveSeq
}

// provesDisk reports whether the requested test write is done. If not, it begins that write once, and announces it.
// A master of 0.2.0 or earlier requests none, and would not wait for it.
func (m *Machine) provesDisk(master *peer, number uint64) bool {
	if number == 0 {
		return true
	}
	w := &m.testWrite
	if w.master != master.Instance || w.number != number {
		*w = testWrite{master: master.Instance, number: number, saveSeq: m.store()}
	}
	if w.awaited = !m.isStored(w.saveSeq); w.awaited {
		m.sendTo(heartbeat.KindHeartbeat, master.addr)
		m.out.Send[len(m.out.Send)-1].Packet.Resigned = heartbeat.Resignation{Heir: m.cfg.Self, Epoch: number}
	}
	return !w.awaited
}

// testWriteStored answers the master as soon as the test write is done.
func (m *Machine) testWriteStored() {
	w := &m.testWrite
	if !w.awaited || !m.isStored(w.saveSeq) {
		return
	}
	w.awaited = false
	if master := m.peer(w.master); master != nil && m.maySucceed(master) {
		m.sendTo(heartbeat.KindReady, master.addr)
	}
}

// noteTestWrite extends the time for the successor's answer if p announces its test write.
func (m *eligibility) noteTestWrite(pe *peer, p *heartbeat.Packet) {
	h := &m.handover
	notice := heartbeat.Resignation{Heir: pe.Instance, Epoch: h.saveSeq}
	if m.state != heartbeat.StateMaster || h.successor != pe.Instance || p.Resigned != notice {
		return
	}
	if !slices.ContainsFunc(h.writers, func(w writer) bool { return w.peer == pe }) {
		h.writers = append(h.writers, writer{pe, m.now})
	}
	h.deadline = max(h.deadline, min(m.now+m.t.Prepared, h.askedAt+testWriteTurn, m.leaseUntil()-m.t.Lease/4))
}

// awaitsTestWrite reports whether a peer may yet complete its test write.
func (m *eligibility) awaitsTestWrite() bool {
	return slices.ContainsFunc(m.handover.writers, func(w writer) bool {
		gaveUp := w.Why().Has(heartbeat.ReasonDisk | heartbeat.ReasonPaused)
		return m.now < w.since+testWriteWait && m.isHeard(w.peer) && !gaveUp
	})
}

// whyNoSuccessor explains a hand-over that has failed.
func (m *eligibility) whyNoSuccessor() string {
	for _, w := range m.handover.writers {
		if m.isHeard(w.peer) {
			return "the disk of " + w.Name + " has not completed a write to its state directory"
		}
	}
	return "no peer is ready to take over, or none could get enough votes"
}
