package messages

import (
	"maps"
	"slices"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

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
