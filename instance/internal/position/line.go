package position

import (
	"bytes"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
)

// place is this slave's position in the line, the order in which the slaves become master.
type place struct {
	n         int           // this slave's position in the line, from 1; 0 = none
	sentAt    time.Duration // when this instance first sent a ping with the position n; 0 = not yet
	staysLast bool          // this instance has been master, and stays last in the line until there is another master
}

func (m *Machine) setPlace(n int, why string) {
	if m.place.n == n {
		return
	}

	m.place.n = n
	m.place.sentAt = 0
	m.readyAt = 0
	m.event(election.Event{Type: election.EventPosition, Position: n, Detail: why})
}

// line returns the other slaves that are waiting to become master, sorted by id. It leaves out a Java instance of
// Interlok before 3.8 while this instance sends pings that it cannot read.
func (m *Machine) line() []*peer {
	short := m.sendsShortPings()
	return slices.DeleteFunc(slices.Clone(m.peers), func(p *peer) bool {
		cannotReadUs := p.isOldJava && !short
		return p.isMaster || p.hasLeftLine() || cannotReadUs
	})
}

// hasHigherID reports whether the peer p has a higher id than this instance.
func (m *Machine) hasHigherID(p *peer) bool { return bytes.Compare(p.id[:], m.cfg.Self[:]) > 0 }

// findPlace makes sure that this slave has a position in the line, and that no other slave has the same one.
func (m *Machine) findPlace() {
	// A former master stays last in the line only until there is another master.
	if m.master != nil && (m.place.n > 0 || m.cfg.Position > 0) {
		m.place.staysLast = false
	}

	clash, zero := m.findCollision()
	switch {
	case m.place.staysLast:
		if m.place.n == 0 || m.mustMove() {
			m.setPlace(m.lastPlace(), "the end of the line")
		}
	case m.cfg.Position > 0:
		switch home := int(m.cfg.Position); {
		case m.place.n == 0 || m.place.n > home:
			m.setPlace(home, "configured")
		case clash != nil && m.place.n != home && !clash.hasAutomaticPlace():
			// Another slave has the same position, so return to the configured position. A slave whose
			// position was assigned automatically is ignored: it moves away itself, and if both moved they
			// might swap for ever.
			m.setPlace(home, "configured; another one came")
		case clash != nil && m.place.sentAt > 0 && clash.collisionPlace != m.place.n:
			clash.collisionPlace = m.place.n
			m.event(election.Event{Type: election.EventCollision, Peer: clash.id, Position: m.place.n})
		}
	case m.place.n == 0 || clash != nil || zero:
		m.setPlace(m.automaticPlace(), "allotted")
	}
}

// findCollision looks for conflicts in the order of takeover. It returns another slave that has the same
// position as this instance, or nil. It also reports whether any slave has no position yet.
func (m *Machine) findCollision() (clash *peer, zero bool) {
	for _, p := range m.line() {
		if p.place == 0 {
			zero = true
		} else if p.place == m.place.n && clash == nil {
			clash = p
		}
	}
	return clash, zero
}

// mustMove reports whether this slave has to leave its position in the order of takeover, because another slave has the
// same one. Only one of the two leaves, because otherwise both might change positions for ever. This slave always gives
// way to a Java instance. Of two instances of this program, the one with a configured position stays, and otherwise the
// one with the higher id.
func (m *Machine) mustMove() bool {
	return slices.ContainsFunc(m.line(), func(p *peer) bool {
		switch {
		case p.place != m.place.n || !p.isInterlokHA:
			return p.place == m.place.n
		case p.configured != (m.cfg.Position > 0):
			return p.configured
		}
		return m.hasHigherID(p)
	})
}

// automaticPlace computes this slave's position if none is configured. Such slaves are numbered in ascending order of
// id. The numbering skips positions that are configured for other interlok-ha instances.
func (m *Machine) automaticPlace() int {
	before := 0
	taken := map[int]bool{}
	for _, p := range m.line() {
		if p.configured && m.ruleOn(RuleConfigured) {
			taken[p.place] = true
		} else if !m.hasHigherID(p) {
			before++
		}
	}

	// Pass one free position for each slave with a lower id, and take the next free one.
	n := 1
	for ; before > 0 || taken[n]; n++ {
		if !taken[n] {
			before--
		}
	}
	return n
}

// lastPlace returns the position behind all other slaves in the order of takeover.
func (m *Machine) lastPlace() int {
	if !m.ruleOn(RuleLast) {
		return m.automaticPlace()
	}
	last := len(m.line())
	for _, p := range m.line() {
		last = max(last, p.place)
	}
	return min(last+1, math.MaxUint16)
}

// moveUp closes the gap between this slave and the one ahead of it in the order of takeover. It waits one
// ping interval between moves, so that the other slaves learn the new position. Otherwise two slaves could
// keep moving to the same position.
func (m *Machine) moveUp() {
	if m.place.n < 2 || m.place.sentAt == 0 || m.now < m.place.sentAt+m.timers.interval {
		return
	}

	// The slaves that are configured to stand ahead may be starting too, and not have sent a ping yet.
	if m.cfg.Position > 0 && m.now < m.started+m.timers.timeout {
		return
	}

	ahead := 0
	stay := false
	for _, p := range m.line() {
		if p.place < m.place.n {
			ahead = max(ahead, p.place)
		}

		// A slave without a position is about to take one. Of two at one position, the lower id moves up first.
		movesFirst := p.place == m.place.n && p.isInterlokHA && !m.hasHigherID(p)
		stay = stay || p.place == 0 || movesFirst
	}

	if !stay && ahead+1 < m.place.n {
		m.setPlace(ahead+1, "moved up from "+strconv.Itoa(m.place.n))
	}
}

// mayBecomeMaster reports whether this instance can become master at all. It does not consider the other
// instances.
func (m *Machine) mayBecomeMaster() bool {
	isWilling := m.cfg.Candidate && !m.disk.Drained && !m.leaving
	isFit := !m.unhealthy && !m.copyIsUnreadable
	return isWilling && isFit && m.now >= m.pauseUntil
}

// leaveLine removes this slave from the order of takeover, once it is not allowed to become master. Otherwise
// a Java instance behind this slave would wait for ever.
func (m *Machine) leaveLine() {
	if m.place.n == 0 || !m.ruleOn(RuleMute) {
		return
	}
	if m.seq > 0 {
		m.sayGoodbye() // the other slaves then move up at once
	}

	m.setPlace(0, "may not become master")
	m.place = place{staysLast: m.place.staysLast}
}
