package dbvote

import (
	"bytes"

	"github.com/interlok-ha/interlok-ha/internal/witness/register"
)

// A database forgets writes when an asynchronous replica takes over, or when a backup is restored. An instance notices
// that if it has read the register before, and now reads an older one. See PROTOCOL.md §6.8.

// Forgetting describes the writes that a Voter has seen the database forget.
type Forgetting struct {
	// Times is how often the register has gone back.
	Times int
	// Takeovers is how often those forgotten writes have cost cache records. The database had forgotten that another
	// master committed records alone, and this instance then became master without a peer. Those records are missing
	// here.
	Takeovers int
}

// Forgetting returns what this instance has seen since it started.
func (v *Voter) Forgetting() Forgetting { return v.history.Forgetting }

// registerHistory is what a Voter remembers of the register, to notice that the database forgets writes.
type registerHistory struct {
	Forgetting
	last         register.Register // the register at the last answer
	formerHolder register.Register // the latest register that named another holder of the vote than last does
	// hasForgottenLoan is true if the database has forgotten that another master commits cache records alone, with the
	// witness's vote, and no master has written that again.
	hasForgottenLoan bool
}

// note compares the register r with the previous one, and counts it if the database has forgotten writes. self is this
// instance's id, and s its latest heartbeat.
func (m *registerHistory) note(r register.Register, self string, s *sentHeartbeat) {
	renewed := r.Holder == m.last.Holder && r.Packet > m.last.Packet
	switch {
	case m.wentBack(r):
		m.Times++
		lentToAnother := m.last.Sole != nil && m.last.Borrower() != s.machine
		forgotLoan := lentToAnother && !bytes.Equal(r.Sole, m.last.Sole)
		// forgotLoan means that the database no longer names another master that has committed cache records alone.
		// This instance could then be elected without those records. If the whole register is gone (r.ID is empty),
		// there is no such danger, because a new register has to be admitted as a voter first.
		if forgotLoan && r.ID != "" {
			m.hasForgottenLoan = true
		}
		m.formerHolder = register.Register{}
	case r.Holder != m.last.Holder:
		m.formerHolder = m.last
	case renewed && r.Term > 0 && r.Holder != self: // a live master writes again that it has borrowed the vote
		m.hasForgottenLoan = false
	}

	if m.hasForgottenLoan && s.term > 0 {
		m.hasForgottenLoan = false
		if len(s.heard) == 0 { // otherwise it has fetched the other copy's records
			m.Takeovers++
		}
	}
	m.last = r
}

// wentBack reports whether r was written before the last register. Epochs and a holder's packet numbers only grow.
func (m *registerHistory) wentBack(r register.Register) bool {
	switch {
	case r.ID != m.last.ID:
		// A missing register means that the database has lost it. One with another id is simply new.
		return r.ID == ""
	case r.Epoch < m.last.Epoch:
		return true
	case r.Holder == m.last.Holder:
		return r.Packet < m.last.Packet
	}

	// The holder has changed. That is a step back if the register names nobody, or an earlier holder with an old
	// packet.
	return r.Holder == "" || (r.Holder == m.formerHolder.Holder && r.Packet <= m.formerHolder.Packet)
}
