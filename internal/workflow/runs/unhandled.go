package runs

import (
	"cmp"
	"maps"
	"slices"

	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

// unhandledErrors has the steps that have failed permanently and that a retry runs again, with the times of their
// errors. The workflow has handled an error once a step that began after it may have taken effect, such as a refund. A
// step that was already running in parallel does not handle the error, nor does one that has failed permanently itself.
type unhandledErrors map[string]int64

// note updates u with the next event of a journal. A permanent error adds its step. A step that may have taken effect
// removes its own earlier error, and the errors that came before it began, except those of parallel branches.
func (u unhandledErrors) note(e *Event) {
	switch {
	case e.Type == EventError && e.Permanent:
		u[e.Step] = e.At
	case e.Type == EventCompleted, e.leavesOpen():
		maps.DeleteFunc(u, func(slot string, at int64) bool {
			return (at <= e.began() && !flowapi.Parallel(slot, e.Step)) || slot == e.Step
		})
	case e.Type == EventAttempt: // all further steps begin after the errors, whatever the new master's clock says
		for slot := range u {
			u[slot] = 0
		}
	}
}

// precede reports whether the given step may be a reaction to one of the errors, because it is not parallel to the step
// that has failed.
func (u unhandledErrors) precede(step string) bool {
	for slot := range u {
		if !flowapi.Parallel(slot, step) {
			return true
		}
	}
	return false
}

// retryScope follows a journal, and decides which permanent errors a retry withdraws. The replay of a run and the retry
// of its children both depend on it. If they disagreed, a child could work while its parent no longer waits for it.
type retryScope struct {
	failed unhandledErrors
	// isUnsure is true if a step may have followed an error without leaving a trace, because its master died.
	isUnsure bool
}

func newRetryScope() *retryScope { return &retryScope{failed: unhandledErrors{}} }

// note updates s with the next event of a journal.
func (s *retryScope) note(e *Event) {
	s.failed.note(e)

	switch {
	case e.Type == EventInterrupted:
		s.isUnsure = len(s.failed) > 0
	case e.Type == flowapi.Failed, e.Returned: // The function has called all steps that follow the error.
		s.isUnsure = false
	}
}

// withdrawn returns the errors that a retry at this point of the journal withdraws, so that their steps run again.
func (s *retryScope) withdrawn() unhandledErrors {
	if s.isUnsure {
		return nil
	}
	return s.failed
}

// began returns when the step of the event began.
func (e *Event) began() int64 { return cmp.Or(e.Began, e.At-e.TookUs/1000) }

// isOfStep reports whether the event shows that a step, a sleep or a wait has begun.
func (e *Event) isOfStep() bool {
	return e.Step != "" && slices.Contains([]string{EventCompleted, EventError, EventSleep, EventInDoubt}, e.Type)
}

// leavesOpen reports whether the event is of a step that has run, and has no outcome yet.
func (e *Event) leavesOpen() bool {
	if e.Type == EventError {
		return e.Step != "" && !e.Permanent
	}
	return e.Type == EventInDoubt
}

// fatalTimeouts returns the waits whose timeouts have probably made a run fail, because no step has followed them. It
// returns none if the error of a step explains the failure.
func fatalTimeouts(events []Event) (slots []string) {
	failed := unhandledErrors{}
	for _, e := range events {
		failed.note(&e)
		if e.isOfStep() {
			slots = slices.DeleteFunc(slots, func(slot string) bool { return !flowapi.Parallel(slot, e.Step) })
		}
		if e.Type == EventCompleted && e.Signal == "" && nameOf(e.Step) == "(wait)" {
			slots = append(slots, e.Step)
		}
	}

	if len(failed) > 0 {
		return nil
	}
	return slots
}

// Handled returns the last step that has failed permanently if the workflow has handled its error, so that a retry
// would not run it again. Otherwise it returns "".
func Handled(events []Event) (slot string) {
	failed := unhandledErrors{}
	for _, e := range events {
		failed.note(&e)
		if e.Type == EventError && e.Permanent {
			slot = e.Step
		} else if e.Step == slot && (e.Type == EventCompleted || e.leavesOpen()) {
			slot = ""
		}
	}

	if _, again := failed[slot]; again {
		return ""
	}
	return slot
}

// KeepsCancel reports whether a cancelled run has begun its compensations, or may have begun them just before a crash.
// After a retry, such a run receives the cancel again.
func KeepsCancel(events []Event) bool {
	scope := newRetryScope()
	cancelled := map[string]bool{}
	withdraw := func() {
		for slot := range scope.withdrawn() {
			delete(cancelled, slot)
		}
	}

	for _, e := range events {
		scope.note(&e)
		switch {
		case e.Type == EventError && codec.RunReasonOf(e.Error) == record.RunCancelled:
			cancelled[e.Step] = true
		case e.Type == EventRetried:
			withdraw()
		}
	}

	withdraw()
	return len(cancelled) > 0
}
