package election

import (
	"net/netip"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// A receiver drops a packet that a later one has overtaken. That happens easily, because it reads unicast and multicast
// from different sockets. Usually nothing is lost, since each packet has the sender's whole state. But the packets
// PREPARE, READY and REQUEST of a hand-over carry a message that later packets lack. So the sender repeats them at once
// behind any packet that could overtake them. See PROTOCOL.md §6.6.

// handoverPacket is the latest PREPARE, READY or REQUEST that this instance has sent.
type handoverPacket struct {
	kind heartbeat.Kind
	to   netip.AddrPort
	// until is when the packet is repeated anyway, so that no extra repetition is needed after that.
	until    time.Duration
	followed bool // another packet has gone to the same address since
}

// noteSent records that msg is a packet of a hand-over, or that it may overtake the latest such packet.
func (m *Machine) noteSent(msg Message) {
	last := &m.handoverPacket
	switch kind := msg.Packet.Kind; kind {
	case heartbeat.KindPrepare, heartbeat.KindReady, heartbeat.KindRequest:
		*last = handoverPacket{kind: kind, to: msg.To[0], until: m.now + m.t.Prepared/4}
	default:
		last.followed = last.followed || msg.Everyone || slices.Contains(msg.To, last.to)
	}
}

// repeatHandoverPacket repeats the latest handoverPacket if another packet has followed it, and it still applies. It
// must be the last function that sends in a step.
func (m *Machine) repeatHandoverPacket() {
	last := m.handoverPacket
	if !last.followed || m.now >= last.until {
		return
	}
	switch last.kind {
	case heartbeat.KindPrepare:
		if successor := m.peer(m.handover.successor); successor != nil && m.state == heartbeat.StateMaster {
			m.sendPrepare(successor)
		}
	case heartbeat.KindReady:
		master := m.peer(m.follow.Instance)
		if master != nil && master.State == heartbeat.StateMaster && m.canTakeOverFrom(master) {
			m.sendTo(heartbeat.KindReady, master.addr)
			m.handoverPacket.until = last.until // otherwise frequent heartbeats would keep READY going for ever
		}
	case heartbeat.KindRequest:
		m.pendingRequest.next = m.now
		m.tickRequest()
	}
	m.handoverPacket.followed = false
}
