package messages

import (
	"encoding/json"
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

// BenchmarkViews measures two answers for the dashboard among 73,000 orders, of which each customer has 20.
func BenchmarkViews(b *testing.B) {
	m := newMaster(b, keeping(1_000_000))
	m.order("o", nil)
	f, _ := m.get("o")
	r := f.Record()
	for n := range 73_000 {
		r.Key = fmt.Sprint("o-", n)
		r.Trace.Labels = []record.Label{
			{Name: "customer", Value: fmt.Sprint(n % 3650)},
			{Name: "reference", Value: fmt.Sprint("PO/", n)},
			{Name: "shop", Value: "north"},
		}
		f.SetRecord(&r, new([]byte))
		value, err := f.MarshalBinary()
		m.must(err)
		_, err = m.entries.Write(b.Context(), r.Key, value, false)
		m.must(err)
	}
	m.both()

	search := func() admin.MessagePage {
		return m.List(b.Context(), admin.MessageQuery{Label: "customer=7", Limit: 100})
	}
	if got := search().Matches; got != 20 {
		b.Fatalf("%d orders were found, want 20", got)
	}

	b.Run("label", func(b *testing.B) {
		for b.Loop() {
			_, err := json.Marshal(search())
			m.must(err)
		}
	})
	b.Run("show", func(b *testing.B) {
		for b.Loop() {
			detail, err := m.Show(b.Context(), admin.MessageRef{ID: "o-7"}, true)
			m.must(err)
			_, err = json.Marshal(detail)
			m.must(err)
		}
	})
}
