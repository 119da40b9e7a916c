package election_test

import (
	"slices"
	"testing"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// Otherwise one machine would have two votes, and could commit by itself.
func TestAnotherProcessOfTheMastersMachineIsNoHolder(t *testing.T) {
	w, a, b, _ := threeVoters(t, false)
	want, own := slices.Clone(a.holders.Slaves), a.last(heartbeat.KindHeartbeat)
	other := w.fake(9)
	other.p.Node, other.p.Name, other.p.Mark = own.Node, own.Name, own.Mark
	other.p.Quorum, other.p.Traits, other.p.Voters = own.Quorum, own.Traits, own.Voters
	other.send(heartbeat.KindHeartbeat)
	a.reports(false, a, b)
	if w.run(delay); !slices.Equal(a.holders.Slaves, want) {
		t.Errorf("the slaves are %v, want %v", a.holders.Slaves, want)
	}
}

// A forced master commits alone, so a slave that was complete a moment ago may lack a committed record.
func TestForcedMasterEndsNoLoan(t *testing.T) {
	w, a, b, lender := threeVoters(t, true)
	a.frozen, lender.frozen = true, true
	w.run(2 * down)
	b.step(election.Promote{Force: true})
	b.until(heartbeat.StateMaster, 2*down)
	w.run(delay)
	b.reports(false, a, b)
	w.run(2 * delay)
	if flags := b.last(heartbeat.KindHeartbeat).Copy.Flags; !b.holders.Forced || flags.Has(heartbeat.CopyReturn) {
		t.Errorf("the holders are %+v, and the flags %v", b.holders, flags)
	}
}
