package ledger

import (
	"fmt"
	"reflect"
	"testing"
)

func TestUnknownOutcomesAndUnkeptRefusalsKeepTheirBytes(t *testing.T) {
	const stored = "\x80\x02\x00\x00\x00\x00\x00\x00\x02" + "\x01a\x00\x31\x01\x00" + "\x01b\x00\x42\x01\x00" + "\x07"
	want := Journal{
		Notes: Notes{Unkept: 7},
		Effects: []Effect{
			{Name: "a", State: EffectFailed, Tries: 1, Outer: true, Unknown: true},
			{Name: "b", State: EffectCompleted, Tries: 1, Incomplete: true},
		},
	}
	if b := want.Append(nil); string(b) != stored {
		t.Errorf("got %q", b)
	}
	if got, err := ParseJournal([]byte(stored)); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestNoKindOfLooseEndDisplacesAnother(t *testing.T) {
	l := New(nil)
	for kind, notes := range []Notes{
		{Loose: Loose{Effect: "ship"}},
		{Loose: Loose{Refused: true}},
		{Loose: Loose{Refused: true}, Unkept: 1},
		{Loose: Loose{Exhausted: true}},
	} {
		for i := range maxLoose + 1 {
			l.loose.add(&Record{Key: fmt.Sprint(kind, i), Journal: Journal{Notes: notes}}, 0)
		}
		if got := len(l.LooseEnds()); got != (kind+1)*maxLoose {
			t.Errorf("after %d kinds the list has %d", kind+1, got)
		}
	}
}

func TestWithdrawnEffectStaysWithoutOutcome(t *testing.T) {
	r := reserve(Record{Journal: Journal{Effects: []Effect{{Name: "ship", Tries: 1}}}}, &Call{}, 1)
	r.beginEffect(&Call{Effect: "ship"})
	r.endEffect(&Call{Effect: "ship", Mode: Withdrawn})
	if r.flagUnknown(&Call{Mode: Completed}); len(r.Unknown()) != 1 {
		t.Errorf("the effects are %+v", r.Effects)
	}
}
