package dbvote

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
	"github.com/interlok-ha/interlok-ha/internal/witness/register"
	"github.com/interlok-ha/interlok-ha/witness"
)

// self returns the machine as a loan names it.
func (m *machine) self() announce.Machine {
	return announce.Machine{Node: [4]byte{m.id[0]}, Mark: 7}
}

// renews has a master send a heartbeat with that word on the loan, and returns the witness's answer.
func (m *machine) renews(epoch uint64, word heartbeat.CopyFlags, peer *machine) *heartbeat.Packet {
	m.t.Helper()
	m.now += time.Second
	m.word = word
	m.sends(epoch, true, peer.id)
	said := m.asks()
	if m.voted(said) != m.seq {
		m.t.Fatalf("the witness does not vote: %+v", said)
	}
	return said
}

// One write stores a loan, and the next one makes the register quiet again. From then on the master only reads.
func TestLoan(t *testing.T) {
	at, a, b := keeping(t)
	if said := a.renews(1, 0, b); !said.Copy.Sole.IsZero() || strings.Contains(at.Value, "sole") {
		t.Fatalf("without a loan the witness says %+v, and stores %s", said.Copy, at.Value)
	}
	lent := heartbeat.Copy{Flags: heartbeat.CopyCommits | heartbeat.CopyNone | heartbeat.CopyIntact, Sole: a.self()}
	const borrow = heartbeat.CopyBorrow
	for i, word := range []heartbeat.CopyFlags{borrow, borrow, borrow, 0, 0} {
		before := at.Value
		said := a.renews(1, word, b)
		if said.Copy != lent || !said.Traits.Has(announce.TraitSections) {
			t.Errorf("after the word %b the witness says %+v, want %+v", word, said.Copy, lent)
		}
		wrote, wantWrite := at.Value != before, i < 2
		if wrote != wantWrite || !strings.Contains(at.Value, `"sole":"YQAAAAAH"`) {
			t.Errorf("after the word %b the register went from %s to %s", word, before, at.Value)
		}
	}
	if said := a.renews(1, heartbeat.CopyReturn, b); !said.Copy.Sole.IsZero() {
		t.Errorf("after the return the witness says %+v", said.Copy)
	}
	a.renews(1, heartbeat.CopyReturn, b)
	if r := register.Parse(at.Value); r.Sole != nil || r.Quiet == 0 {
		t.Errorf("after the return the register is %s", at.Value)
	}
}

// A write that ends the loan has timed out. It must fail once the master has borrowed the vote again.
func TestLateReturn(t *testing.T) {
	at, a, b := keeping(t)
	for range 3 {
		a.renews(1, heartbeat.CopyBorrow, b)
	}

	a.word = heartbeat.CopyReturn
	a.sends(1, true, b.id)
	late := a.call()
	a.v.Answered(a.now, late, witness.State{}, context.DeadlineExceeded)

	a.renews(1, heartbeat.CopyBorrow, b)
	a.does(late)
	if got := register.Parse(at.Value).Borrower(); got != a.self() {
		t.Errorf("after the late write the borrower is %v, want %v", got, a.self())
	}
}

// A write that did not reach the database does not count as a loan.
func TestLoanThatWasNotStored(t *testing.T) {
	at, a, b := keeping(t)
	a.word = heartbeat.CopyBorrow
	a.sends(1, true, b.id)
	if said := a.v.Answered(a.now, a.call(), *at, nil); said != nil && !said.Copy.Sole.IsZero() {
		t.Errorf("the witness says %+v, and stores %s", said.Copy, at.Value)
	}
}

// The loan outlasts its borrower. The next master learns of it with its vote, and can take it over.
func TestLoanOutlastsTheTerm(t *testing.T) {
	_, a, b := keeping(t)
	a.renews(1, heartbeat.CopyBorrow, b)
	b.sends(0, false)
	b.passes(10 * time.Second)
	b.sends(2, false)
	if said := b.asks(); b.voted(said) == 0 || said.Copy.Sole != a.self() {
		t.Fatalf("the claim is answered with %+v", said)
	}
	if said := b.renews(2, 0, a); said.Copy.Sole != a.self() {
		t.Errorf("the new master is told %+v", said.Copy)
	}
	if said := b.renews(2, heartbeat.CopyBorrow, a); said.Copy.Sole != b.self() {
		t.Errorf("after it has borrowed the vote it is told %+v", said.Copy)
	}
}
