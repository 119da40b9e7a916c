package mirror

import (
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/profiler"
)

// This file finds the step that has made a message fail. That need not be the last one, because a workflow may clean up
// after an error.

// maxFailures limits how many failed steps of one attempt are remembered. The oldest are dropped first.
const maxFailures = 32

// stepFailure is a step of the current attempt that did not complete.
type stepFailure struct {
	step, reason   string
	succeededSince bool // whether a step of the same name has completed since
}

// noteOutcome records in f.failures that a step of the current attempt has failed, or that a step which had failed has
// now completed.
func (f *flight) noteOutcome(e *profiler.Event) {
	if e.Flight != f.number {
		return
	}

	name := truncateName(e.Step.Name())
	if e.Phase != profiler.Completed {
		f.failures = append(f.failures[max(0, len(f.failures)+1-maxFailures):],
			stepFailure{step: name, reason: errorText(e)})
		return
	}

	for i := range f.failures {
		f.failures[i].succeededSince = f.failures[i].succeededSince || f.failures[i].step == name
	}
}

// findFailedStep returns the value of FailedStep for a message that has just failed. It chooses the first step whose
// error text is part of the message's error, which is the innermost of nested steps. It prefers a step that has not
// succeeded since. If the workflow has returned an error text of its own, it chooses the last failed step that has not
// succeeded since.
func (f *flight) findFailedStep() string {
	isCause := func(s stepFailure) bool { return strings.Contains(f.Error, s.reason) }
	i := slices.IndexFunc(f.failures, func(s stepFailure) bool { return isCause(s) && !s.succeededSince })
	if i < 0 {
		i = slices.IndexFunc(f.failures, isCause)
	}

	for last := len(f.failures) - 1; i < 0 && last >= 0; last-- {
		if !f.failures[last].succeededSince {
			i = last
		}
	}

	// FailedStep stays empty if Step names the failed step already.
	if i < 0 || f.failures[i].step == f.Step {
		return ""
	}
	return f.failures[i].step
}
