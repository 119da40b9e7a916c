package ledger

import (
	"reflect"
	"testing"
	"time"
)

func TestDoubtOfAPartNamesTheEffectInsideIt(t *testing.T) {
	part := Effect{Name: "rows", ID: "2", State: EffectFailed}
	ship := Effect{Name: "ship", ID: "rows#2/box/1", State: EffectFailed}
	other := Effect{Name: "ship", ID: "rows#21/", State: EffectFailed}

	for _, tt := range []struct{ inner, want Effect }{{ship, ship}, {other, part}} {
		r := Record{Key: "day.csv", Workflow: "files", Journal: Journal{Effects: []Effect{part, tt.inner}}}
		if got := r.Doubt(time.Now()); got.Effect != tt.want.Name || got.EffectKey != r.KeyOf(tt.want) {
			t.Errorf("beside %+v the doubt is %+v, want the name and the key of %+v", tt.inner, got, tt.want)
		}
	}
}

func TestFieldsAboutDoubtsKeepTheirBytes(t *testing.T) {
	const stored = "\x80\x7c\x00\x00\x00\x00\x00\x00" + "\x01\x01a\x00\x81\x01\x01\x00" +
		"\x05" + "\x09overruled\x07" + "\x01\x05mails\x01m"
	want := Journal{
		Effects: []Effect{{Name: "a", State: EffectFailed, Tries: 1, Retried: true}},
		Notes: Notes{
			OperatorNotes: OperatorNotes{Acknowledged: true, OverruledCancel: 7},
			HandlerNotes:  HandlerNotes{Conflict: true},
			InnerNotes:    InnerNotes{RefusedInner: []Inner{{Workflow: "mails", ID: "m"}}},
		},
		Tries: Tries{Rested: 5 * time.Millisecond},
	}

	encoded := want.Append(nil)
	if string(encoded) != stored {
		t.Errorf("the journal is encoded as %q, want %q", encoded, stored)
	}
	got, err := ParseJournal([]byte(stored))
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("ParseJournal() = %+v, %v, want %+v", got, err, want)
	}
}
