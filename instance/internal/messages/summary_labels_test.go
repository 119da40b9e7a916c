package messages

import (
	"fmt"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

func TestSearchByLabelFollowsChangesInAllBlocks(t *testing.T) {
	m := newMaster(t)
	store := func(n int, customer string, dropsLabels bool) {
		id := fmt.Sprint("o-", n)
		r := record.New(record.Delivery, id, "orders", record.StageDone)
		r.Trace.Labels = []record.Label{{Name: "shop", Value: "north"}, {Name: "customer", Value: customer}}

		var stored codec.Envelope
		stored.SetRecord(&r, new([]byte))
		if dropsLabels {
			stored.DropTrace()
		}
		value, err := stored.MarshalBinary()
		m.must(err)
		_, err = m.entries.Write(t.Context(), id, value, false)
		m.must(err)
	}
	wantFound := func(label string, matches, mayHaveMissed int) {
		t.Helper()
		got := m.List(t.Context(), admin.MessageQuery{Label: label, Limit: 2})
		if got.Matches != matches || got.LabelsDropped != mayHaveMissed {
			t.Errorf("%s finds %d messages and may have missed %d, want %d and %d",
				label, got.Matches, got.LabelsDropped, matches, mayHaveMissed)
		}
	}

	for n := range 900 {
		store(n, fmt.Sprint(n%300), false)
	}
	wantFound("shop=north", 900, 0)
	wantFound("customer=7", 3, 0)
	wantFound("shop=7", 0, 0)

	store(800, "7", false)
	wantFound("customer=7", 4, 0)

	store(307, "7", true)
	wantFound("customer=7", 3, 1)
}
