package inspect

import (
	"slices"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/screen"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/cacheentry"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
)

func TestWatchShowsTheErrorsOfOneWorkflow(t *testing.T) {
	write := func(id, workflow string) admin.CacheChange {
		m := codec.Envelope{ID: id, Workflow: workflow, Step: "ship", State: codec.Failed, Error: "no carrier\ntoday"}
		value, _ := m.MarshalBinary() // Its fields are short.
		return cacheentry.DescribeChange("", 1, "put", id, value, false)
	}
	all := func(yield func(admin.CacheChange, error) bool) {
		cut := admin.CacheChange{Op: admin.OpCut, Detail: "the instance stops"}
		_ = yield(write("m-1", "mails"), nil) && yield(write("o-1", "orders"), nil) && yield(cut, nil)
	}

	var got []string
	for change, err := range ofWorkflow(all, "orders") {
		if err != nil {
			t.Fatal(err)
		}

		// Each cell begins below its heading.
		line := changeText(change, screen.Page{}.Style)
		for _, heading := range []string{"KEY", "WORKFLOW", "STEP", "ERROR"} {
			cell, _, _ := strings.Cut(line[strings.Index(changeHead, heading):], "  ")
			got = append(got, cell)
		}
	}

	want := []string{"o-1", "orders", "ship", "no carrier", "", "", "", "the instance stops"}
	if !slices.Equal(got, want) {
		t.Errorf("the watch shows %q, want %q", got, want)
	}
}

func TestListTakesOneWholeLabel(t *testing.T) {
	var q messageFilter
	if q.setLabel("order=42") != nil || q.setLabel("shop=7") == nil || new(messageFilter).setLabel("order") == nil {
		t.Errorf("the query has the label %q; want order=42, and an error for a second one or a name alone", q.Label)
	}
}
