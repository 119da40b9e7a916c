package messages

import (
	"io"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/instance/internal/stuck"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/cacheentry"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

func TestAcknowledgeChangesNoSelection(t *testing.T) {
	m := newMaster(t)
	m.charge("abandoned", io.EOF)
	m.charge("cancelled", io.EOF)
	m.must(m.cfg.Ledger.Cancel("cancelled"))

	const age = 50 * time.Millisecond
	time.Sleep(age)
	m.clockOffset = 2 * stuck.StallTime
	m.expectListed(delivery.StateInDoubt, "abandoned", "cancelled")
	m.Acknowledge()
	m.expectListed(delivery.StateInDoubt)

	if got := m.List(t.Context(), admin.MessageQuery{OlderMs: age.Milliseconds(), Limit: 1}).Matches; got != 2 {
		t.Errorf("%d messages are older than %v, want 2", got, age)
	}
	m.entries.Walk("", func(e *cache.Entry) bool {
		entry := cacheentry.DescribeEntry(e.Key, e.Value, e.InFlight)
		if isOrder := cacheentry.Fits(admin.CacheQuery{Workflow: "orders"}, &entry); isOrder && e.Age < age {
			t.Errorf("cache ls selects %s with the age %v, want only orders older than %v", e.Key, e.Age, age)
		}
		return true
	})
}

func TestSearchCountsTheMessagesWhoseErrorsWereDropped(t *testing.T) {
	m := newMaster(t)
	m.charge("kept", io.EOF)
	m.charge("dropped", io.EOF)

	e, _ := m.entries.Message("dropped")
	stored, _ := codec.Decode(e.Value)
	stored.DropStory()
	stripped, err := stored.MarshalBinary()
	m.must(err)
	if _, err := m.entries.Write(t.Context(), "dropped", stripped, e.InFlight); err != nil {
		t.Fatal(err)
	}

	for _, tt := range []struct {
		search, state string
		want          int
	}{
		{"expired", "", 1},
		{"expired", admin.MessageDone, 0},
		{"dropped", "", 0},
	} {
		q := admin.MessageQuery{Search: tt.search, State: tt.state, Deep: true, Limit: 10}
		if got := m.List(t.Context(), q).ErrorsDropped; got != tt.want {
			t.Errorf("%+v may have missed %d messages, want %d", q, got, tt.want)
		}
	}
}

func TestSearchCountsTheMessagesWhoseLabelsWereDropped(t *testing.T) {
	m := newMaster(t)
	for id, labels := range map[string][]record.Label{"plain": nil, "dropped": {{Name: "order", Value: "42"}}} {
		r := record.New(record.Delivery, id, "orders", record.StageActive)
		r.Trace.Labels = labels

		var stored codec.Envelope
		stored.SetRecord(&r, new([]byte))
		stored.DropTrace()
		value, err := stored.MarshalBinary()
		m.must(err)
		_, err = m.entries.Write(t.Context(), id, value, true)
		m.must(err)
	}

	for _, tt := range []struct {
		q    admin.MessageQuery
		want int
	}{
		{admin.MessageQuery{Label: "order=42"}, 1},
		{admin.MessageQuery{Label: "order=42", Workflow: "mails"}, 0},
		{admin.MessageQuery{Label: "order=42", State: admin.MessageDone}, 0},
		{admin.MessageQuery{Label: "order=42", Search: "plain"}, 0},
		{admin.MessageQuery{Search: "42", InLabels: true}, 1},
		{admin.MessageQuery{Search: "42"}, 0},
	} {
		tt.q.Limit = 10
		if got := m.List(t.Context(), tt.q); got.LabelsDropped != tt.want || got.Matches != 0 {
			t.Errorf("%+v finds %d messages and may have missed %d, want 0 and %d",
				tt.q, got.Matches, got.LabelsDropped, tt.want)
		}
	}
}
