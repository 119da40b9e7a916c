package messages

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/cacheentry"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/mirror"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// store writes a message of the hooks or a run. n chooses its id, workflow and kind.
func (m *master) store(n int, state string, updated time.Time) {
	msg := codec.Envelope{ID: fmt.Sprint("o-", n), Workflow: fmt.Sprint("w", n%3), Updated: updated.UnixMilli()}
	parsed, _ := mirror.ParseState(state)
	if msg.State = codec.State(parsed); state == admin.MessageCancelled {
		msg.State, msg.Error = codec.Failed, mirror.ErrCancelled.Error()
	}
	if n%7 == 0 {
		msg.Repeated = []string{"ship"}
	} else if n%2 == 0 && msg.State != codec.InFlight {
		msg.ID = codec.RunPrefix + msg.Workflow + "/" + msg.ID
		msg.Payload = fmt.Appendf(nil, `{"flow":1,"state":%q,"created":1}`, state)
	}
	value, err := msg.MarshalBinary()
	m.must(err)
	_, err = m.entries.Write(m.t.Context(), msg.ID, value, msg.State == codec.InFlight)
	m.must(err)
}

func keysOf(all []admin.Message) (keys []string) {
	for _, m := range all {
		keys = append(keys, m.Key)
	}
	return keys
}

func TestListsAndCountsEqualAFullScanWhileTheCacheChanges(t *testing.T) {
	t.Parallel()
	m, random := newMaster(t), rand.New(rand.NewPCG(1, 2))
	states := []string{"in-flight", "done", "done", "failed", "cancelled"}
	const size, day = 1500, 24 * time.Hour
	now := time.Now()
	for n := range size { // no age is near that of a filter
		m.store(n, states[random.IntN(5)], now.Add(-time.Duration(size-n)/100*day-day/2))
	}
	for range system.Count(2, 3) {
		for _, q := range []admin.MessageQuery{
			{Limit: 10}, {Limit: math.MaxInt}, {Limit: 10, State: "cancelled"}, {Limit: 300, Workflow: "w1"},
			{Limit: 10, State: "in-flight"}, {Limit: 10, State: delivery.StateRepeated}, {Limit: 10, Search: "O-1"},
			{Limit: 10, NewerMs: 12 * day.Milliseconds()},
		} {
			var want []admin.Message
			m.Walk(t.Context(), q, func(found admin.Message) bool { want = append(want, found); return true })
			slices.SortFunc(want, func(a, b admin.Message) int {
				return cmp.Or(b.Updated.Compare(a.Updated.Time), cmp.Compare(a.Key, b.Key))
			})
			got := m.List(t.Context(), q)
			first := keysOf(want[:min(len(want), q.Limit)])
			if len(want) == 0 || got.Matches != len(want) || !slices.Equal(keysOf(got.Messages), first) {
				t.Errorf("%+v: %d matches of %d, or another order", q, got.Matches, len(want))
			}
		}
		l, err := m.Workflows(t.Context(), false)
		m.must(err)
		for _, state := range states {
			want := m.List(t.Context(), admin.MessageQuery{Workflow: "w2", State: state}).Matches
			if got := l.Workflows[2].Counts[state]; got != want {
				t.Errorf("%d are counted as %s, and %d listed", got, state, want)
			}
		}
		for range 3 {
			m.store(random.IntN(size), states[random.IntN(5)], now)
			m.must(m.entries.Remove(t.Context(), fmt.Sprint("o-", 2*random.IntN(size/2)+1)))
		}
	}
}

// Each message that is read costs allocations, so their number shows how much of the cache a request reads.
func TestRequestsDoNotReadTheWholeCache(t *testing.T) {
	m := newMaster(t)
	const size = 2 * maxDescribed
	for n := range size {
		m.store(n, "done", time.UnixMilli(int64(n+1)))
	}
	for name, request := range map[string]func(){
		"list":      func() { m.List(t.Context(), admin.MessageQuery{Limit: 10}) },
		"failed":    func() { m.List(t.Context(), admin.MessageQuery{Limit: 10, State: "failed"}) },
		"workflows": func() { _, _ = m.Workflows(t.Context(), false) },
		"show": func() {
			_, err := m.Show(t.Context(), admin.MessageRef{ID: "o-2"}, true)
			m.must(err)
		},
	} {
		if allocations := testing.AllocsPerRun(5, request); allocations > size/2 {
			t.Errorf("%s makes %v allocations", name, allocations)
		}
	}
	all := m.List(t.Context(), admin.MessageQuery{Limit: math.MaxInt}).Messages
	if len(all) != size || all[size-1].ID != "o-0" {
		t.Errorf("the long list has %d messages", len(all))
	}
}

func TestListNamesTheStepThatFailed(t *testing.T) {
	m := newMaster(t)
	for steps, want := range map[string]string{ // each is STEP, or STEP=ERROR, and the workflow comes last
		"charge=declined release w=order:declined":          "charge",
		"charge=declined release=gone w=declined":           "charge",
		"card=declined pay=pay:declined w=pay:declined":     "card",
		"hint=slow charge=declined release w=sorry":         "charge",
		"lookup=timeout lookup ship=timeout undo w=timeout": "ship",
		"lookup=timeout lookup check w=invalid":             "check",
	} {
		m.report(steps, "workflow", "w", "started")
		for step := range strings.FieldsSeq(steps) {
			s := admin.Step{ID: steps, Kind: "service", Phase: "completed"}
			if s.Step, s.Error, _ = strings.Cut(step, "="); s.Error != "" {
				s.Phase = "failed"
			}
			if s.Step == "w" {
				s.Kind = "workflow"
			} else {
				m.report(steps, s.Kind, s.Step, "started")
			}
			m.reportStep(s)
		}
		got := m.List(t.Context(), admin.MessageQuery{Limit: 1, Search: steps}).Messages[0]
		stored, _ := m.get(steps)
		entry := cacheentry.DescribeEntry(steps, stored.Cached.Value, false)
		if got.Step != want || entry.Step != want {
			t.Errorf("%s is listed with %q and %q, want %q", steps, got.Step, entry.Step, want)
		}
	}
}

func TestListSaysWhetherAnyRunNeedsItsOrderKey(t *testing.T) {
	m := newMaster(t)
	for n := range 1000 {
		m.store(n, "failed", time.Now())
	}

	for _, c := range []struct {
		header string
		want   bool
	}{
		{`{"flow":2,"state":"failed","created":1}`, false},
		{`{"flow":3,"state":"failed","created":1,"orderKey":"x"}`, true},
		{`{"flow":1,"state":"done","created":1,"orderKey":"x"}`, false},
	} {
		run := codec.Envelope{ID: codec.RunPrefix + "w0/old", State: codec.Failed, Updated: 1}
		run.Payload = []byte(c.header)
		value, err := run.MarshalBinary()
		m.must(err)
		_, err = m.entries.Write(t.Context(), run.ID, value, false)
		m.must(err)

		if got := m.List(t.Context(), admin.MessageQuery{Limit: 1}).HasOrderKeys; got != c.want {
			t.Errorf("HasOrderKeys beside %s = %v, want %v", c.header, got, c.want)
		}
	}
}

func TestPagesListEachMatchOnceAndAnExactIDFirst(t *testing.T) {
	t.Parallel()
	m := newMaster(t)
	now := time.Now()
	for n := range 1500 { // Seven messages share each time, so a page can end among them.
		m.store(n, admin.MessageDone, now.Add(time.Duration(n/7-300)*time.Second))
	}

	arrivals := 5000
	for _, tt := range []struct{ search, wantFirst string }{
		{"", ""}, {"O-1", "o-1"}, {"o-12", "flow/w0/o-12"},
	} {
		q := admin.MessageQuery{Search: tt.search, ExactFirst: true, Limit: math.MaxInt}
		want := keysOf(m.List(t.Context(), q).Messages)
		if tt.search != "" && want[0] != tt.wantFirst {
			t.Errorf("the search for %q begins with %s, want %s", tt.search, want[0], tt.wantFirst)
		}

		var got []string
		q.Limit = 37
		for page := m.List(t.Context(), q); ; page = m.List(t.Context(), q) {
			if wantBefore := page.Matches - len(want) + len(got); page.Before != wantBefore {
				t.Fatalf("a page follows %d messages, want %d", page.Before, wantBefore)
			}
			got = append(got, keysOf(page.Messages)...)
			if page.Next == "" {
				break
			}

			// A new message must not shift the later pages.
			arrivals++
			m.store(arrivals, admin.MessageDone, now)
			m.must(q.After.Set(page.Next))
		}
		if !slices.Equal(got, want) {
			t.Errorf("the pages for %q have %v, want %v", tt.search, got, want)
		}
	}
}

func TestSearchCoversLabelsOnlyOnRequest(t *testing.T) {
	m := newMaster(t)
	for _, o := range []struct{ id, order string }{{"42", "7"}, {"first", "42"}, {"other", "420"}, {"o-42", "8"}} {
		start := admin.Step{ID: o.id, Kind: admin.StepWorkflow, Step: "orders", Phase: admin.StepStarted}
		start.Labels = map[string]string{"Order": o.order}
		m.reportStep(start)
	}

	for _, tt := range []struct {
		query admin.MessageQuery
		want  []string
	}{
		{admin.MessageQuery{Search: "42", InLabels: true, ExactFirst: true}, []string{"42", "first", "o-42"}},
		{admin.MessageQuery{Search: "order=42", InLabels: true}, []string{"first"}},
		{admin.MessageQuery{Search: "customer=42", InLabels: true}, nil},
		{admin.MessageQuery{Search: "order=42", Deep: true}, nil},
	} {
		tt.query.Limit = 10
		if got := keysOf(m.List(t.Context(), tt.query).Messages); !slices.Equal(got, tt.want) {
			t.Errorf("the query %+v lists %v, want %v", tt.query, got, tt.want)
		}
	}
}
