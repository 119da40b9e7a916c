package storedjson

import (
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"testing"
)

type streamed struct{ cents int }

func (s streamed) MarshalJSONTo(e *jsontext.Encoder) error { return jsonv2.MarshalEncode(e, s.cents) }

func (s *streamed) UnmarshalJSONFrom(d *jsontext.Decoder) error {
	return jsonv2.UnmarshalDecode(d, &s.cents)
}

type appended struct{ text string }

func (a appended) AppendText(b []byte) ([]byte, error) { return append(b, a.text...), nil }

type streamsATotal struct{ Count int }

func (s streamsATotal) MarshalJSONTo(e *jsontext.Encoder) error {
	return jsonv2.MarshalEncode(e, map[string]int{"Count": s.Count, "Total": 5 * s.Count})
}

func TestStreamingAndAppendingMethodsLoseNoField(t *testing.T) {
	for want, value := range map[string]any{`1999`: streamed{1999}, `"a"`: appended{"a"}} {
		if b, err := json.Marshal(value); string(b) != want {
			t.Errorf("a %T is encoded as %s, %v, want %s", value, b, err, want)
		}
		if err := check(value); err != nil {
			t.Errorf("the error for a %T = %v, want none", value, err)
		}
	}
}

func TestStreamingMethodMayAddAField(t *testing.T) {
	got, skipped, err := Decode[streamsATotal]([]byte(`{"Count":2,"Total":10}`))
	if got.Count != 2 || !skipped || err != nil {
		t.Errorf("Decode = %v, %v, %v, want the count 2 and a skipped field", got, skipped, err)
	}
}
