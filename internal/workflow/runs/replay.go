package runs

import "github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"

// replay restores the attempt's signals, sleeps and counts of failures from the journal. It returns the task for the
// program, with the outcomes of the steps that must not run again.
func (a *attempt) replay(events []Event) flowapi.Task {
	task := flowapi.Task{
		Type:     flowapi.TaskRun,
		Attempt:  a.id,
		Workflow: a.run.queue.name,
		ID:       a.run.id(),
		Steps:    map[string]flowapi.Outcome{},
	}

	scope := newRetryScope()
	var sleeps []string // the sleeps that followed an error; after a retry, their numbers may belong to other sleeps
	timedOut := map[string]*step{}

	for _, e := range events {
		scope.note(&e)
		// A stored journal may show that a step has run again after its permanent error, which then no longer counts.
		if e.leavesOpen() && task.Steps[e.Step].State == flowapi.Failed {
			delete(task.Steps, e.Step)
		}

		switch {
		case e.Type == EventStarted:
			task.Input = e.Value
			task.Form = e.Form
		case e.Type == EventSignal:
			a.inbox.add(e)
		case e.Type == EventRecalled:
			for _, slot := range a.inbox.recall(e.Step) {
				delete(task.Steps, slot)
			}
		case e.Signal != "":
			a.inbox.noteReader(e.Signal, e.Step)
			task.Steps[e.Step] = a.inbox.signals[e.Signal].Outcome
			delete(timedOut, e.Step)
			delete(a.steps, e.Step)
		case e.Type == EventCompleted:
			task.Steps[e.Step] = flowapi.Outcome{State: flowapi.Done, Result: e.Value, Call: e.Call}
			if s := a.steps[e.Step]; s != nil && len(s.wait.Signals) > 0 {
				timedOut[e.Step] = s
			}
			delete(a.steps, e.Step)
		case e.Type == EventReopened && timedOut[e.Step] != nil:
			a.steps[e.Step] = timedOut[e.Step]
			delete(timedOut, e.Step)
			delete(task.Steps, e.Step)
		case e.Type == EventError && e.Permanent:
			task.Steps[e.Step] = flowapi.Outcome{State: flowapi.Failed, Error: e.Error, Call: e.Call}
		case e.Type == EventError:
			a.step(e.Step).failures++
			a.step(e.Step).due = e.Until
		case e.Type == EventSleep:
			a.step(e.Step).noteSleep(e, a.inbox.total)
			if scope.failed.precede(e.Step) {
				sleeps = append(sleeps, e.Step)
			}
		case e.Type == EventRetriedNow:
			a.endPauses()
		case e.Type == EventRetried:
			// A retry repeats the steps whose errors the workflow has not handled, and resets the counts of failures.
			if withdrawn := scope.withdrawn(); len(withdrawn) > 0 {
				for slot := range withdrawn {
					delete(task.Steps, slot)
				}
				for _, slot := range sleeps {
					delete(a.steps, slot)
				}
			}
			sleeps = nil
			for _, s := range a.steps {
				if s.failures > 0 {
					*s = step{}
				}
			}
		}
	}

	a.describeTimeouts(&task, timedOut, events)
	return task
}

// triedCalls returns the last recorded call of each step that has no outcome.
func triedCalls(events []Event, outcomes map[string]flowapi.Outcome) map[string]flowapi.Call {
	calls := map[string]flowapi.Call{}
	for _, e := range events {
		if _, settled := outcomes[e.Step]; !settled && e.Digest != "" {
			calls[e.Step] = e.Call
		}
	}
	return calls
}
