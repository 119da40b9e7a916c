package codec

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// pinnedValue is a stored value with what release 0.14.0 has made of it. The values are those that the releases have
// left in test/compat/stored, and a sample of those that the models of the hooks produce.
type pinnedValue struct {
	Origin string `json:"origin"`
	Value  []byte `json:"value"`
	// Rewritten is the value after its record was loaded and saved, or nil if that has changed nothing.
	Rewritten []byte `json:"rewritten"`
	// Archived describes the result of Summarize, and Turn when Resume takes the message.
	Archived string `json:"archived"`
	Turn     string `json:"turn"`
}

func pinnedValues(t *testing.T) (all []pinnedValue) {
	compressed, err := os.ReadFile("testdata/values.json.gz")
	must(t, err)
	text, err := gzip.NewReader(bytes.NewReader(compressed))
	must(t, err)
	must(t, json.NewDecoder(text).Decode(&all))

	if len(all) == 0 {
		t.Fatal("no value is pinned")
	}
	return all
}

func TestPinnedValuesKeepTheirBytes(t *testing.T) {
	for _, v := range pinnedValues(t) {
		r := Load("key", v.Value)
		if !r.Kind.IsMessage() {
			continue
		}

		want := v.Rewritten
		if want == nil {
			want = v.Value
		}
		if got := encode(t, &r); !bytes.Equal(got, want) {
			t.Errorf("a value of %s is saved as\n%q, want\n%q", v.Origin, got, want)
		}
	}
}

func TestPinnedValuesKeepTheirSummaries(t *testing.T) {
	for _, v := range pinnedValues(t) {
		if StateOf(v.Value) == InFlight { // The cache never evicts it.
			continue
		}

		item, ok := Summarize(v.Value)
		if item.Outcome == nil { // The hash of such an item is never stored.
			clear(item.Hash[:])
		}
		if got := fmt.Sprintf("%t %q %x %x", ok, item.Workflow, item.Hash, item.Outcome); got != v.Archived {
			t.Errorf("%q of %s is archived as\n%s, want\n%s", v.Value, v.Origin, got, v.Archived)
		}
	}
}

func TestShortcutsAgreeWithTheRecords(t *testing.T) {
	for _, v := range pinnedValues(t) {
		r := Load("key", v.Value)
		if IsStranded(v.Value) != r.IsStranded() || IsDropped(v.Value) != (r.Reason == record.Dropped) {
			t.Errorf("IsStranded or IsDropped disagrees with %+v", r)
		}

		hasResult := func(e record.Effect) bool { return e.Result != nil }
		hasErrors := r.EncodedStory != nil || slices.ContainsFunc(r.Effects, hasResult)
		if envelope, _ := Decode(v.Value); envelope.HasSucceededAtOnce() && hasErrors {
			t.Errorf("HasSucceededAtOnce hides the errors of %+v", r)
		}

		for c := range record.Concerns {
			if r.HasConcern(c) && !MayNeedOperator(v.Value) {
				t.Errorf("MayNeedOperator misses the concern %d of %+v", c, r)
			}
		}

		outline := Outline(v.Value)
		if turn, isResumable := outline.Turn(); isResumable && fmt.Sprint("true ", turn) != v.Turn {
			t.Errorf("the outline of %+v has the turn %v, want %s", r, turn, v.Turn)
		}
	}
}

// encode returns the value that a store writes for a record.
func encode(t *testing.T, r *record.Record) []byte {
	t.Helper()
	envelope, _ := r.Stored.(*Envelope)
	envelope = cmp.Or(envelope, new(Envelope))
	envelope.SetRecord(r, new([]byte))

	value, err := envelope.MarshalBinary()
	must(t, err)
	return value
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
