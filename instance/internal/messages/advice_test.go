package messages

import (
	"errors"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

const childID = "w/top/(w)#1"

func (m *master) play(task flowapi.Task, reports ...flowapi.Report) {
	m.t.Helper()
	for _, r := range reports {
		r.Attempt = task.Attempt
		_, err := m.engine.Report(m.t.Context(), r)
		m.must(err)
	}
}

func (m *master) advises(id, want string) {
	m.t.Helper()
	if got := m.show(id, true).Now; !strings.Contains(got, want) {
		m.t.Errorf("the advice for %s is %q, want %q in it", id, got, want)
	}
}

// family starts the run top, which waits for a child, and returns the task of that child.
func (m *master) family() flowapi.Task {
	tasks := m.work()
	m.start("w", "top")
	top := <-tasks
	m.must(m.engine.Start(m.t.Context(), flowapi.Run{Workflow: "w", ID: childID, Child: true}))
	m.play(top, flowapi.Report{Op: flowapi.OpSleep, Step: "(wait)#1", Ms: 3_600_000, Signals: []string{"(w)#1#1"}},
		flowapi.Report{Op: flowapi.OpIdle})
	return <-tasks
}

func TestParentNamesItsGivenUpChild(t *testing.T) {
	t.Parallel()
	m := newMaster(t)
	child := m.family()
	m.advises("top", "It waits for")
	m.play(child, flowapi.Report{Op: flowapi.OpGiveUp, Error: "no"})
	m.advises("top", childID+" is given up")
}

func TestChildIsGivenUpInACompensation(t *testing.T) {
	t.Parallel()
	m, top := newMaster(t), admin.MessageRef{ID: "top"}
	child, saga := m.family(), flowapi.Policy{RaiseCancelled: true}
	m.play(child, flowapi.Report{Op: flowapi.OpBegin, Step: "book#1", Policy: saga},
		flowapi.Report{Op: flowapi.OpComplete, Step: "book#1", Policy: saga})
	_, err := m.Cancel(t.Context(), top)
	m.must(err)
	m.play(child, flowapi.Report{Op: flowapi.OpBegin, Step: "ship#1", Policy: saga})
	saga.Compensation = true
	m.play(child, flowapi.Report{Op: flowapi.OpBegin, Step: "undo#1", Policy: saga},
		flowapi.Report{Op: flowapi.OpComplete, Step: "undo#1", Policy: saga},
		flowapi.Report{Op: flowapi.OpGiveUp, Error: "no"})

	_, err = m.Cancel(t.Context(), admin.MessageRef{ID: childID, Once: true})
	m.refuses(err, admin.KindRefused, "given up in a compensation")
	_, err = m.Cancel(t.Context(), admin.MessageRef{ID: childID})
	m.must(err)
	m.advises("top", childID+" keeps its cancel")
	if got, err := m.Retry(t.Context(), top); got.CancelledChild != childID {
		t.Errorf("the retry answers %+v, %v", got, err)
	}
}

func TestSignalToARunThatHasFailed(t *testing.T) {
	t.Parallel()
	m := newMaster(t)
	m.start("w", "1")
	m.play(<-m.work(), flowapi.Report{Op: flowapi.OpFail, Error: "no", Permanent: true})
	err := m.engine.Send(t.Context(), flowapi.Signal{Workflow: "w", ID: "1", Name: "packed", Key: "k"})
	var e *admin.Error
	if !errors.As(err, &e) || !strings.Contains(e.Mend, "send the signal again") {
		t.Errorf("got %#v", err)
	}
}
