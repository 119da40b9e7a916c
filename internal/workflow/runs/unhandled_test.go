package runs

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

func TestRetryRunsAFailedStepUnlessItsErrorWasHandled(t *testing.T) {
	failure := Event{Type: EventError, Step: "ship#1", Permanent: true, At: 1000}
	later := Event{Type: EventCompleted, Step: "other#1", At: 1005, TookUs: 5900}
	parallel := Event{Type: EventCompleted, Step: "other#1", At: 1005, TookUs: 9000}
	for name, c := range map[string]struct {
		events  []Event
		handled bool
	}{
		"nothing follows":            {[]Event{failure}, false},
		"a later step":               {[]Event{failure, later}, true},
		"a parallel step":            {[]Event{failure, parallel}, false},
		"a master with a late clock": {[]Event{failure, {Type: EventAttempt}, parallel}, true},
	} {
		a := &attempt{run: &run{key: "flow/w/1", queue: &queue{name: "w"}}, steps: map[string]*step{}}
		_, kept := a.replay(append(c.events, Event{Type: EventRetried})).Steps[failure.Step]
		if got := Handled(c.events); kept != c.handled || (got != "") != c.handled {
			t.Errorf("%s: a retry keeps the error: %v; Handled returns %q", name, kept, got)
		}
	}
}

// A refund without an outcome may have taken effect, so a retry must finish it, and not ship the order after all.
func TestRetryGoesOnWithARefundThatMayHaveTakenEffect(t *testing.T) {
	for name, end := range map[string]func(*side, flowapi.Task){
		"given up": func(s *side, task flowapi.Task) {
			s.report(task, flowapi.Report{Op: flowapi.OpFail, Step: "refund#1", Error: "timeout"})
		},
		"cancelled": func(s *side, _ flowapi.Task) { s.must(s.Cancel(s.t.Context(), named("1"))) },
	} {
		t.Run(name, func(t *testing.T) {
			a, b := pair(t, nil)
			w := flowapi.Workflow{Name: "w"}
			w.Attempts = 1
			a.work(w)
			a.start("1")
			task := <-a.tasks
			a.report(task, flowapi.Report{Op: flowapi.OpBegin, Step: "ship#1"})
			a.report(task, flowapi.Report{Op: flowapi.OpFail, Step: "ship#1", Permanent: true})
			a.report(task, flowapi.Report{Op: flowapi.OpBegin, Step: "refund#1"})
			end(a, task)
			b.lead(2, a)
			b.work(w)
			b.must(b.Retry(t.Context(), named("1")))
			if task = <-b.tasks; task.Steps["ship#1"].State != flowapi.Failed {
				t.Errorf("the retry ships again: %+v", task.Steps)
			}
		})
	}
}

// Earlier releases ran the failed step again after such a refund. Once they have begun that, it has to be finished.
func TestStoredStepThatRanAgainAfterItsPermanentErrorGoesOn(t *testing.T) {
	for _, again := range []string{EventError, EventInDoubt} {
		a := &attempt{run: &run{key: "flow/w/1", queue: &queue{name: "w"}}, steps: map[string]*step{}}
		task := a.replay([]Event{
			{Type: EventError, Step: "ship#1", Permanent: true, At: 1},
			{Type: EventError, Step: "refund#1", At: 2},
			{Type: EventRetried},
			{Type: again, Step: "ship#1", At: 3},
		})
		if len(task.Steps) != 0 {
			t.Errorf("after %s the old error is back: %+v", again, task.Steps)
		}
	}
}

// A refund that began just before its master died is not in the journal, so only the function can tell of it.
func TestRetryKeepsAnErrorUntilTheInterruptedFunctionHasFailed(t *testing.T) {
	a, b := pair(t, nil)
	w := flowapi.Workflow{Name: "w"}
	a.work(w)
	a.start("1")
	task := <-a.tasks
	a.report(task, flowapi.Report{Op: flowapi.OpBegin, Step: "ship#1"})
	a.report(task, flowapi.Report{Op: flowapi.OpFail, Step: "ship#1", Permanent: true})
	b.lead(2, a)
	b.must(b.Cancel(t.Context(), named("1")))
	b.work(w)
	b.must(b.Retry(t.Context(), named("1")))
	if task = <-b.tasks; task.Steps["ship#1"].State != flowapi.Failed {
		t.Fatalf("the retry ships again: %+v", task.Steps)
	}
	b.report(task, flowapi.Report{Op: flowapi.OpFail, Permanent: true})
	b.must(b.Retry(t.Context(), named("1")))
	if task = <-b.tasks; len(task.Steps) != 0 {
		t.Errorf("there was no refund, but the error stays: %+v", task.Steps)
	}
}

func TestRetryForgetsOnlyASleepThatFollowedTheError(t *testing.T) {
	a := &attempt{run: &run{key: "flow/w/1", queue: &queue{name: "w"}}, steps: map[string]*step{}}
	a.replay([]Event{
		{Type: EventSleep, Step: "sleep#1", Until: 7},
		{Type: EventError, Step: "ship#1", Permanent: true, At: 1},
		{Type: EventSleep, Step: "sleep#2", Until: 8},
		{Type: EventRetried},
	})
	if before, after := a.step("sleep#1").due, a.step("sleep#2").due; before != 7 || after != 0 {
		t.Errorf("the sleeps are due at %d and %d, want 7 and 0", before, after)
	}
}
