package runs

import (
	"maps"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

func TestSuccessorReceivesTheCallsWithoutAnOutcome(t *testing.T) {
	a, b := pair(t, nil)
	w := flowapi.Workflow{Name: "w"}
	a.work(w)
	a.start("1")
	task := <-a.tasks
	report := func(op, slot string) {
		a.report(task, flowapi.Report{Op: op, Step: slot, Call: flowapi.Call{Digest: slot}})
	}
	for _, slot := range []string{"open#1", "failed#1", "done#1"} {
		report(flowapi.OpBegin, slot)
	}
	report(flowapi.OpFail, "failed#1")
	report(flowapi.OpComplete, "done#1")
	b.lead(2, a)
	b.work(w)
	want := map[string]flowapi.Call{"open#1": {Digest: "open#1"}, "failed#1": {Digest: "failed#1"}}
	if task = <-b.tasks; !maps.Equal(task.Tried, want) {
		t.Errorf("the tried calls are %v, want %v", task.Tried, want)
	}
}

func TestRetryAcceptsWhatItsAdviceSays(t *testing.T) {
	a, _ := pair(t, nil)
	a.work(flowapi.Workflow{Name: "w"})
	a.start("1")
	task := <-a.tasks
	position, sleep := codec.WordRun(record.ChangedPosition), codec.WordRun(record.ChangedSleep)
	for i, why := range []string{"another reason", position, sleep} {
		a.report(task, flowapi.Report{Op: flowapi.OpGiveUp, Error: why})
		if err := a.Retry(t.Context(), named("1")); err != nil {
			t.Fatal(err)
		}
		if task = <-a.tasks; task.ByPosition != (i > 0) || task.AnySleep != (i > 1) {
			t.Errorf("after %q the task is %+v", why, task)
		}
	}
}
