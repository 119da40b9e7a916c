package clone

import (
	"path/filepath"
	"strings"
	"testing"
)

func TestOnlyAnotherNameWithOtherCardsIsRefused(t *testing.T) {
	key := filepath.Join(t.TempDir(), "key")
	original := Machine{Host: "b", Cards: []string{"02:01", "02:02"}}
	copied := Machine{Host: "x", Cards: []string{"02:09"}}

	if found := copied.Check(key); found != nil {
		t.Errorf("without a record, the error is %v, want none", found)
	}
	for _, want := range []bool{true, false} {
		if changed, err := original.Record(key); err != nil || changed != want {
			t.Fatalf("Record = %v, %v, want %v", changed, err, want)
		}
	}

	for name, m := range map[string]Machine{
		"the original":                   original,
		"a renamed machine":              {Host: "x", Cards: []string{"02:09", "02:02"}},
		"a machine with other cards":     {Host: "b", Cards: []string{"02:09"}},
		"a container, which has no card": {Host: "x"},
	} {
		if found := m.Check(key); found != nil {
			t.Errorf("%s gets the error %v, want none", name, found)
		}
	}
	if found := copied.Check(key); found == nil || !strings.Contains(found.Instead, "interlok-ha join --dir ") {
		t.Errorf("a clone gets the error %v, want one that names join", found)
	}

	if _, err := copied.Record(key); err != nil {
		t.Fatal(err)
	}
	if found := copied.Check(key); found != nil {
		t.Errorf("after the renewal, the error is %v, want none", found)
	}
}
