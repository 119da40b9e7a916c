package ledger

import (
	"reflect"
	"strings"
	"testing"
	"time"
)

func TestFieldsAboutDoubtsKeepTheirBytes(t *testing.T) {
	const stored = "\x80\x7c\x00\x00\x00\x00\x00\x00" + "\x01\x01a\x00\x81\x01\x01\x00" +
		"\x05" + "\x09overruled\x07" + "\x01\x05mails\x01m"
	want := Journal{
		Effects:         []Effect{{Name: "a", State: EffectFailed, Tries: 1, Retried: true}},
		Acknowledged:    true,
		Conflict:        true,
		Rested:          5 * time.Millisecond,
		OverruledCancel: 7,
		Parts:           []Part{{Workflow: "mails", ID: "m"}},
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

func TestEndOfADeliveryCarriesItsRefusedParts(t *testing.T) {
	few := []Part{{Workflow: "mails", ID: "m"}}
	tooLong := []Part{{Workflow: "mails", ID: strings.Repeat("m", maxPartBytes)}}

	for _, tt := range []struct{ sent, want []Part }{{few, few}, {tooLong, nil}} {
		sent := Call{Op: OpEnd, Mode: Completed, Incomplete: true, Parts: tt.sent}
		got, err := ParseLine(sent.AppendLine(nil))
		if err != nil || !got.Incomplete || !reflect.DeepEqual(got.Parts, tt.want) {
			t.Errorf("the line has %+v, %v, want the parts %v", got, err, tt.want)
		}
	}
}

// A later attempt skips a completed effect, and so cannot report the parts that were refused inside it.
func TestPartsAreListedOnlyIfAllAreKnown(t *testing.T) {
	a, b := Part{"mails", "a"}, Part{"mails", "b"}
	batch := []Effect{{Name: "batch", State: EffectCompleted, Incomplete: true}}

	for name, tt := range map[string]struct {
		before     Journal
		sent, want []Part
	}{
		"the handler calls them again":     {Journal{Parts: []Part{a}}, []Part{b}, []Part{b}},
		"an effect hides one":              {Journal{Effects: batch, Parts: []Part{a}}, []Part{b}, []Part{a, b}},
		"the last attempt was interrupted": {Journal{Effects: batch, Parts: []Part{a}, Open: true}, []Part{b}, nil},
		"an earlier program named none":    {Journal{Effects: batch}, []Part{b}, nil},
		"this program names none":          {Journal{Effects: batch, Parts: []Part{a}}, nil, nil},
	} {
		r := reserve(Record{Journal: tt.before}, &Call{}, 1)
		r.State = StateDone
		r.Loose = Loose{Incomplete: true}

		got := r.partsAtEnd(&Call{Incomplete: true, Parts: tt.sent})
		if !reflect.DeepEqual(got, tt.want) {
			t.Errorf("%s: the parts are %v, want %v", name, got, tt.want)
		}
	}
}
