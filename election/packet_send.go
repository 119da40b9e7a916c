package election

import (
	"net/netip"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// sentPacket records when one of our packets was sent. A peer that acknowledges the packet was reachable after that
// time.
type sentPacket struct {
	seq        uint64
	at         time.Duration
	toEveryone bool // without a quorum, sending such a packet renews the master's lease
	failed     bool
}

// sentAt returns when this instance sent the packet with the sequence number seq. ok is false if sending it
// failed or the time is no longer known.
func (m *membership) sentAt(seq uint64) (at time.Duration, ok bool) {
	s := &m.sentPackets[seq%uint64(len(m.sentPackets))]
	return s.at, s.seq == seq && seq > 0 && !s.failed
}

// handleSendFailed records that a packet has not left this machine, so that it renews no lease and counts for no claim.
func (m *Machine) handleSendFailed(seq uint64) {
	s := &m.sentPackets[seq%uint64(len(m.sentPackets))]
	if s.seq != seq {
		return // the packet is too old: a later one has taken its place in the ring buffer
	}

	s.failed = true
	if m.state == heartbeat.StateClaiming && m.claim.stored && s.toEveryone {
		// Nobody could object to a claim that was not sent, so the wait for objections starts again. It gets its full
		// length, because a shortened wait could end before the claim is repeated.
		m.claim.announcedAt = m.now
		m.claim.objectionWait = max(m.claim.objectionWait, m.timers.Window)
	}
}

// sendTo sends a packet with the present state of this instance to one address.
func (m *Machine) sendTo(kind heartbeat.Kind, to netip.AddrPort) {
	from := len(m.recipients)
	m.recipients = append(m.recipients, to)
	m.send(kind, false, from)
}

// send queues a packet with this instance's current state. It goes to the addresses in m.recipients from the index
// firstRecipient on. With toEveryone, it also goes to the multicast group and the configured peers.
func (m *Machine) send(kind heartbeat.Kind, toEveryone bool, firstRecipient int) {
	m.lastSentSeq++
	p := m.newPacket()
	turn := m.heartbeats.nextHeardIndex
	m.fillPacket(p, kind)
	if !toEveryone {
		// Only one peer gets this packet, so do not advance the rotation of the peers that Packet.Heard lists.
		m.heartbeats.nextHeardIndex = turn
	}

	slot := m.lastSentSeq % uint64(len(m.sentPackets))
	m.sentPackets[slot] = sentPacket{seq: m.lastSentSeq, at: m.now, toEveryone: toEveryone}
	if p.Asks > 0 && toEveryone {
		m.renewOwnPromise()
	}

	msg := Message{Packet: p, Everyone: toEveryone, To: slices.Clip(m.recipients[firstRecipient:])}
	m.out.Send = append(m.out.Send, msg)
	m.trackHandoverPacket(msg)
}

// sendEverywhere sends a packet to the multicast group. It also sends it to each known peer by unicast, in
// case multicast does not work. In a large cluster, a slave unicasts each heartbeat to only some of its
// peers, to avoid N² packets when all slaves send at once.
func (m *Machine) sendEverywhere(kind heartbeat.Kind) {
	from := len(m.recipients)
	m.appendPeerAddrs(m.state.Reigns() || kind != heartbeat.KindHeartbeat)
	m.addHintsToRecipients()
	m.addStrangersToRecipients()
	m.send(kind, true, from)
}

// appendPeerAddrs appends the peers' addresses to m.recipients, and returns the appended part. With all == false it
// appends at most heartbeat.MaxHeard, and successive calls rotate through the peers.
func (m *Machine) appendPeerAddrs(all bool) []netip.AddrPort {
	from := len(m.recipients)
	m.visitPeersInTurn(&m.heartbeats.nextUnicastIndex, func(p *peer) bool {
		mayBeRunning := !p.left && !p.provedDead && m.now-p.heardAt < 4*m.timers.Down
		hasRoom := all || len(m.recipients)-from < heartbeat.MaxHeard
		if p.addr.IsValid() && mayBeRunning && hasRoom {
			m.recipients = append(m.recipients, p.addr)
			return true
		}
		return false
	})
	return m.recipients[from:len(m.recipients):len(m.recipients)]
}

// newPacket returns a packet buffer from the pool. The buffer is reused in the next call of Step.
func (m *Machine) newPacket() *heartbeat.Packet {
	if m.packetsInUse == len(m.packetPool) {
		m.packetPool = append(m.packetPool, &heartbeat.Packet{Heard: make([]heartbeat.Heard, 0, heartbeat.MaxHeard)})
	}
	m.packetsInUse++
	return m.packetPool[m.packetsInUse-1]
}

// sendRateLimited sends a packet between the regular heartbeats. Such packets are limited to one per Timers.Extra;
// any more are dropped.
func (m *Machine) sendRateLimited(kind heartbeat.Kind) {
	if m.heartbeats.lastExtraAt > 0 && m.now-m.heartbeats.lastExtraAt < m.timers.Extra {
		return
	}
	m.heartbeats.lastExtraAt = m.now
	m.sendEverywhere(kind)
}

// sendThrice sends a packet to everyone three times, because packets may be lost.
func (m *Machine) sendThrice(kind heartbeat.Kind) {
	for range 3 {
		m.sendEverywhere(kind)
	}
}
