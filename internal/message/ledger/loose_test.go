package ledger

import (
	"reflect"
	"testing"
)

const looseJournal = "\xc0\x01\x00\x00\x00\x00\x00\x00\x01" + "\x05label\x00\x0a\x01\x011" +
	"\x05loose\x06charge" + "\x06refund"

func TestLooseEndsAndUndosKeepTheirBytes(t *testing.T) {
	label := Effect{Name: "label", State: EffectCompleted, Tries: 1, Result: []byte("1"), Nested: true}
	want := Journal{
		Effects: []Effect{label},
		Notes:   Notes{Loose: Loose{Effect: "charge"}},
		Owed:    "refund",
	}
	if b := want.Append(nil); string(b) != looseJournal || !MayBeLoose(b) || MayBeLoose([]byte(storedJournal)) {
		t.Errorf("got %q", b)
	}
	if got, err := ParseJournal([]byte(looseJournal)); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
	mark := Result{Name: "(undo)", ID: "4c9233b3-4575-8c14-a730-d908cc4dbb80", Value: []byte(`["refund",""]`)}
	if got := MarkOf("refund", ""); !reflect.DeepEqual(got, mark) {
		t.Errorf("the mark is %+v", got)
	}
}
