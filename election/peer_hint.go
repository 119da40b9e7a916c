package election

import (
	"net/netip"
	"slices"
	"time"
)

// hint is the address of a possible peer, learned for example from gossip. While that address is silent, this
// instance sends it an occasional heartbeat. This lets a cluster without multicast form from a single
// configured peer, and reconnect after a network failure.
type hint struct {
	addr netip.AddrPort
	next time.Duration
}

// maxHints limits how many addresses of possible peers are kept. A new address replaces the oldest. The limit
// stops forged gossip from making the cluster send packets to any number of hosts.
const maxHints = 64

func (m *Machine) addHint(addr netip.AddrPort) {
	if !addr.IsValid() || slices.ContainsFunc(m.hints, func(h hint) bool { return h.addr == addr }) {
		return
	}
	if len(m.hints) == maxHints {
		m.hints = slices.Delete(m.hints, 0, 1)
	}
	m.hints = append(m.hints, hint{addr: addr, next: m.now})
}

// appendHinted adds the addresses of possible peers to the recipients of the next packet. It skips the
// addresses of live peers, and addresses that were tried recently.
func (m *Machine) appendHinted() {
	for i := range m.hints {
		h := &m.hints[i]
		sendsFromThere := func(p *peer) bool { return p.addr == h.addr && m.isHeard(p) }
		if m.now >= h.next && !slices.ContainsFunc(m.peers, sendsFromThere) {
			h.next = m.now + m.t.Down
			m.recipients = append(m.recipients, h.addr)
		}
	}
}
