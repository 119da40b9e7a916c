package workflows

import (
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
	"github.com/interlok-ha/interlok-ha/internal/workflow/runs"
)

// childAdvice returns a sentence about a child run that was given up or cancelled, and so keeps its parent from
// succeeding, or "".
func (k Runs) childAdvice(rec *runs.Record, phase string) string {
	switch {
	case phase == flowapi.Waiting:
		if id := k.Engine.GivenUpChild(rec); id != "" {
			return "Its child " + id + " is given up. A retry of this run resumes that child."
		}
	case rec.State == admin.MessageFailed, rec.State == admin.MessageCancelled:
		if id := k.Engine.CancelledChild(rec); id != "" {
			return "Its child " + id + " keeps its cancel after a retry. To do it all again, start a run with a new id."
		}
	}
	return ""
}

// runAdvice returns the sentences with which `messages show` says what a run waits for, or what a retry would do.
func runAdvice(m *admin.Message, goesOn bool, events []runs.Event) string {
	handled := runs.Handled(events)
	awaited := runs.Awaited(events)

	switch {
	case m.State == admin.MessageDone:
		return ""
	case m.State == admin.MessageGivenUp:
		return "It stays in flight until it is retried or cancelled. A retry keeps its completed steps."
	case m.State == admin.MessageFailed && handled != "":
		return "A retry does not run " + handled + " again, because the workflow has gone on after its error. " +
			"To do it all again, start a run with a new id."
	case m.State == admin.MessageCancelled && runs.KeepsCancel(events):
		return "A retry runs only the compensations that are left. To do it all again, start a run with a new id."
	case m.State != admin.MessageRunning:
		return "It can be retried, and keeps its completed steps then."
	case m.Phase == flowapi.Waiting && len(awaited) > 0:
		return "It waits for: " + strings.Join(awaited, ", ") + "."
	case m.Phase == flowapi.Waiting:
		return "It waits for a signal or a child."
	case m.Wakes != nil && m.Phase == flowapi.Retrying:
		return wakeAdvice(m) + " A retry with --now ends the pause."
	case m.Wakes != nil:
		return wakeAdvice(m)
	case m.Phase == flowapi.Retrying:
		return "Its next try is over 50 years away. Pass RetryAfter a duration, and not a point in time. " +
			"Then retry the run with --now."
	case goesOn:
		return "An attempt is in progress on " + m.Instance + "."
	}
	return "It waits for its turn, or for a program that defines its workflow."
}

// wakeAdvice returns a sentence that says when a waiting run will continue by itself.
func wakeAdvice(m *admin.Message) string {
	return "It waits, and goes on in " + time.Until(m.Wakes.Time).Round(time.Second).String() + "."
}
