package dbvote

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/witness/register"
)

func TestForgottenWritesAreNoticed(t *testing.T) {
	takesOver := func(_, b *machine, hears ...heartbeat.InstanceID) {
		b.passes(10 * time.Second)
		b.sends(2000, false, hears...)
		b.asks()
		b.sends(2000, true, hears...)
		b.passes(time.Second)
	}
	alone := func(a, b *machine) { takesOver(a, b) }
	for name, tt := range map[string]struct {
		word    heartbeat.CopyFlags // of the writes that the replica lacks
		forgets bool
		then    func(a, b *machine)
		want    Forgetting
	}{
		"a restart": {heartbeat.CopyBorrow, false, alone, Forgetting{}},
		"renewals":  {0, true, alone, Forgetting{Times: 1}},
		"a loan":    {heartbeat.CopyBorrow, true, alone, Forgetting{Times: 1, Takeovers: 1}},
		"a loan, but the borrower is back": {
			heartbeat.CopyBorrow, true, func(a, b *machine) { takesOver(a, b, a.id) }, Forgetting{Times: 1},
		},
		"a loan, but the master goes on": {heartbeat.CopyBorrow, true, func(a, b *machine) {
			for range 2 {
				a.sends(1, true, b.id)
				a.passes(6 * time.Second)
			}
			if got := a.v.Forgetting(); got != (Forgetting{Times: 1}) {
				t.Errorf("the master has seen %+v", got)
			}
			alone(a, b)
		}, Forgetting{Times: 1}},
	} {
		t.Run(name, func(t *testing.T) {
			at, a, b := keeping(t)
			at.Keeps = false
			a.renews(1, 0, b)
			replica := at.Value
			a.renews(1, tt.word, b)
			b.sends(0, false)
			b.passes(time.Second)
			if at.Life = "promoted"; tt.forgets {
				at.Value = replica
			}
			b.passes(time.Second)
			tt.then(a, b)
			if got := b.v.Forgetting(); got != tt.want {
				t.Errorf("got %+v, want %+v", got, tt.want)
			}
		})
	}
}

func TestRegisterThatWentBack(t *testing.T) {
	held := func(holder string, packet, epoch uint64) register.Register {
		return register.Register{ID: "x", Holder: holder, Packet: packet, Epoch: epoch}
	}
	for name, tt := range map[string]struct {
		next register.Register
		want int
	}{
		"the same":                {held("b", 5, 2), 0},
		"renewed":                 {held("b", 6, 2), 0},
		"the former holder again": {held("a", 10, 2), 0},
		"a new register":          {register.Register{ID: "y"}, 0},
		"an earlier renewal":      {held("b", 4, 2), 1},
		"an earlier epoch":        {held("c", 50, 1), 1},
		"an earlier holder":       {held("a", 9, 2), 1},
		"no register":             {register.Register{}, 1},
	} {
		var m registerHistory
		for _, r := range []register.Register{{}, held("a", 9, 2), held("b", 5, 2), tt.next, tt.next} {
			m.note(r, "self", &sentHeartbeat{})
		}
		if m.Times != tt.want {
			t.Errorf("%s: noticed %d times, want %d", name, m.Times, tt.want)
		}
	}
}

// A master that continues alone has all that it committed, also if the database forgets its loan.
func TestOwnForgottenLoanIsNoLoss(t *testing.T) {
	lent := register.Register{ID: "x", Holder: "self", Packet: 2, Sole: []byte{1, 2, 3, 4, 5, 6}}
	var m registerHistory
	for _, r := range []register.Register{lent, {ID: "x", Holder: "self", Packet: 1}} {
		m.note(r, "self", &sentHeartbeat{term: 1, machine: lent.Borrower()})
	}
	if m.Forgetting != (Forgetting{Times: 1}) {
		t.Errorf("the master has seen %+v", m.Forgetting)
	}
}
