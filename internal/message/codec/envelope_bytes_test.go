package codec

import (
	"reflect"
	"testing"
)

// Release 0.4.0 stops reading at the first tag that it does not know, and ignores unknown flags.
func TestParcelsAndDoubtFollowTheFieldsOf040(t *testing.T) {
	m := Envelope{ID: "m", State: Failed, Instance: "a", Repeated: []string{"ship"}}
	old, err := m.MarshalBinary()
	must(t, err)
	m.stranded, m.Parcels, m.PartOf, m.doubtOf = true, []string{"p"}, "o", "w"
	b, err := m.MarshalBinary()
	if want := string(old) + "\x04\x04\x00\x06\x01\x01p\x08\x01o\x09\x01w"; err != nil || string(b) != want {
		t.Fatalf("got %q, %v, want %q", b, err, want)
	}
	if got, err := Decode(b); err != nil || !reflect.DeepEqual(got, m) {
		t.Errorf("it is decoded as %+v, %v", got, err)
	}
}
