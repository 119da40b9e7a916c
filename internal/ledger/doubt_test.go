package ledger

import (
	"reflect"
	"strings"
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

func TestEndOfADeliveryCarriesItsRefusedInnerDeliveries(t *testing.T) {
	few := []Inner{{Workflow: "mails", ID: "m"}}
	tooLong := []Inner{{Workflow: "mails", ID: strings.Repeat("m", maxInnerBytes)}}

	for _, tt := range []struct{ sent, want []Inner }{{few, few}, {tooLong, nil}} {
		sent := Call{Op: OpEnd, Mode: Completed, Incomplete: true, RefusedInner: tt.sent}
		got, err := ParseLine(sent.AppendLine(nil))
		if err != nil || !got.Incomplete || !reflect.DeepEqual(got.RefusedInner, tt.want) {
			t.Errorf("the line has %+v, %v, want the parts %v", got, err, tt.want)
		}
	}
}

// A later attempt skips a completed effect, and so cannot report the parts that were refused inside it.
func TestInnerDeliveriesAreListedOnlyIfAllAreKnown(t *testing.T) {
	a, b := Inner{"mails", "a"}, Inner{"mails", "b"}
	batch := []Effect{{Name: "batch", State: EffectCompleted, Incomplete: true}}

	for name, tt := range map[string]struct {
		effects            []Effect
		isOpen             bool
		before, sent, want []Inner
	}{
		"the handler calls them again":     {nil, false, []Inner{a}, []Inner{b}, []Inner{b}},
		"an effect hides one":              {batch, false, []Inner{a}, []Inner{b}, []Inner{a, b}},
		"the last attempt was interrupted": {batch, true, []Inner{a}, []Inner{b}, nil},
		"an earlier program named none":    {batch, false, nil, []Inner{b}, nil},
		"this program names none":          {batch, false, []Inner{a}, nil, nil},
	} {
		var stored Record
		stored.Effects = tt.effects
		stored.Open = tt.isOpen
		stored.RefusedInner = tt.before

		r := reserve(stored, &Call{}, 1)
		r.State = StateDone
		r.Loose = Loose{Incomplete: true}

		got := r.refusedAtEnd(&Call{Incomplete: true, RefusedInner: tt.sent})
		if !reflect.DeepEqual(got, tt.want) {
			t.Errorf("%s: the refused messages are %v, want %v", name, got, tt.want)
		}
	}
}
