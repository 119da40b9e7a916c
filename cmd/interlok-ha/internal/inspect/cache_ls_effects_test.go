package inspect

import (
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/screen"
	"github.com/interlok-ha/interlok-ha/internal/admin"
)

func TestTableShowsTheIDsOfEffectsWithOneName(t *testing.T) {
	entry := admin.CacheEntry{
		Key:          "o-17",
		Doubt:        []string{"send"},
		DoubtIDs:     map[string][]string{"send": {"eve"}},
		Published:    []string{"charge", "send"},
		PublishedIDs: map[string][]string{"send": {"ann", "bob", "cem", "dan"}},
	}

	const want = "send (eve) charge, send (ann, bob, cem, …)"
	for _, columns := range []int{0, 200} {
		out := &screen.Page{Columns: columns}

		printEntries(out, []admin.CacheEntry{entry})

		if got := strings.Join(strings.Fields(out.String()), " "); !strings.HasSuffix(got, want) {
			t.Errorf("in %d columns the table is %q, want the end %q", columns, got, want)
		}
	}
}
