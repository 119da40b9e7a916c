package messages

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
	"github.com/interlok-ha/interlok-ha/internal/workflow/runs"
)

func TestRepeatedSteps(t *testing.T) {
	for journal, want := range map[string]string{
		"completed:a#1 suspended attempt completed:a#2": "",
		"error:a#1 failed":         "",
		"interrupted in-doubt:a#1": "",
		"interrupted attempt completed:(sleep)#1 completed:a#1":            "",
		"error:a#1 completed:a#1 completed:b#1":                            "a",
		"completed:a#1 interrupted attempt completed:b#1 completed:c#1":    "b",
		"interrupted in-doubt:a#1 attempt open:a#1":                        "a",
		"interrupted in-doubt:a#1 attempt interrupted in-doubt:a#1":        "a",
		"interrupted in-doubt:b#1.2.1 completed:a#1.1.1 completed:b#1.2.1": "a b",
		"interrupted attempt completed:(sleep)#1.1.1 completed:ship#1.2.1": "ship",
	} {
		var events []runs.Event
		var open []codec.Step
		for word := range strings.FieldsSeq(journal) {
			if kind, slot, _ := strings.Cut(word, ":"); kind == "open" {
				open = append(open, codec.Step{Name: slot})
			} else {
				events = append(events, runs.Event{Type: kind, Step: slot})
			}
		}
		if got := strings.Join(repeatsInJournal(events, open), " "); got != want {
			t.Errorf("%s: got %q, want %q", journal, got, want)
		}
	}
}

func TestListOfRepeatsAndDoubts(t *testing.T) {
	m := newMaster(t)
	tasks := m.work()
	for _, id := range []string{"run-once", "run-twice"} {
		m.start("w", id)
		task := <-tasks
		if id == "run-twice" {
			m.step(task, "ship#1", flowapi.Report{Op: flowapi.OpFail, Error: "no", Retry: flowapi.Retry{Attempts: 1}})
			_, err := m.Retry(t.Context(), admin.MessageRef{ID: id})
			m.must(err)
			task = <-tasks
		}
		m.step(task, "ship#1", flowapi.Report{Op: flowapi.OpComplete})
		m.play(task, flowapi.Report{Op: flowapi.OpComplete})
	}
	for id, starts := range map[string]int{"once": 1, "twice": 2, "open": 1} {
		for range starts {
			m.report(id, "workflow", "orders", "started")
			m.report(id, "producer", "ship", "started")
		}
		if id != "open" {
			m.report(id, "workflow", "orders", "completed")
		}
	}

	if got := m.listed(delivery.StateRepeated); !slices.Equal(got, []string{"run-twice", "twice"}) {
		t.Errorf("repeated are %q", got)
	}
	m.advises("twice", "twice: ship.")
	m.advises("run-twice", "twice: ship.")
	open := m.List(t.Context(), admin.MessageQuery{Search: "open", Limit: 1}).Messages[0]
	if got := open.Doubt; got == nil || !slices.Equal(*got, []string{"ship"}) {
		t.Errorf("in doubt are %q", got)
	}

	l, err := m.Workflows(t.Context(), false)
	m.must(err)
	orders := l.Workflows[0]
	maps.DeleteFunc(orders.Counts, func(_ string, n int) bool { return n == 0 })
	if !maps.Equal(orders.Counts, map[string]int{"in-flight": 1, "done": 2}) || orders.NoProgram {
		t.Errorf("the workflow of the hooks is %+v", orders)
	}
}
