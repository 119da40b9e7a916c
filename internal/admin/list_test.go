package admin

import (
	"encoding/json"
	"slices"
	"testing"
)

// TestList: a list comes back as it was, whatever is in its texts, and equal lists are equal.
func TestList(t *testing.T) {
	for _, items := range [][]string{nil, {""}, {"a, b", "\"<&>\"\n", "ü"}} {
		b, err := json.Marshal(Votes{Spares: ListOf(items)})
		if err != nil {
			t.Fatal(err)
		}
		var v Votes
		if err := json.Unmarshal(b, &v); err != nil {
			t.Fatal(err)
		}
		if !slices.Equal(v.Spares.Items(), items) || v != (Votes{Spares: ListOf(items)}) {
			t.Errorf("%q became %q by %s", items, v.Spares.Items(), b)
		}
	}
	if err := json.Unmarshal([]byte(`{"spares": 7}`), &Votes{}); err == nil {
		t.Error("a number was taken for a list")
	}
}
