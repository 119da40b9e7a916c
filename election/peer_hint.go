package election

import (
	"net/netip"
	"slices"
	"time"
)

// peerHint is the address of a possible peer, learned for example from gossip. While that address is silent, this
// instance sends it an occasional heartbeat. This lets a cluster without multicast form from a single
// configured peer, and reconnect after a network failure.
type peerHint struct {
	addr       netip.AddrPort
	nextSendAt time.Duration
}

// maxHints limits how many addresses of possible peers are kept. A new address replaces the oldest. The limit
// stops forged gossip from making the cluster send packets to any number of hosts.
const maxHints = 64

// addHint remembers the address of a possible peer.
func (m *Machine) addHint(addr netip.AddrPort) {
	if !addr.IsValid() || slices.ContainsFunc(m.peerHints, func(h peerHint) bool { return h.addr == addr }) {
		return
	}
	if len(m.peerHints) == maxHints {
		m.peerHints = slices.Delete(m.peerHints, 0, 1)
	}
	m.peerHints = append(m.peerHints, peerHint{addr: addr, nextSendAt: m.now})
}

// addHintsToRecipients adds the addresses of possible peers to the recipients of the next packet. It skips the
// addresses of live peers, and addresses that were tried recently.
func (m *Machine) addHintsToRecipients() {
	for i := range m.peerHints {
		h := &m.peerHints[i]
		sendsFromThere := func(p *peer) bool { return p.addr == h.addr && m.isHeard(p) }
		if m.now >= h.nextSendAt && !slices.ContainsFunc(m.peers, sendsFromThere) {
			h.nextSendAt = m.now + m.timers.Down
			m.recipients = append(m.recipients, h.addr)
		}
	}
}
