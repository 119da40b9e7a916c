package codec

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

func TestEachReasonIsReadFromItsWording(t *testing.T) {
	for reason := range record.Reason(len(wordings)) {
		if got := FailureOf(Word(reason, "; the details")).Reason; got != reason {
			t.Errorf("%q has the reason %d, want %d", Word(reason, "; the details"), got, reason)
		}
	}
}

func TestReasonsOfWrappedErrors(t *testing.T) {
	part := Word(record.IncompletePart, ` in its effect "mail"`)
	for text, want := range map[string]record.Failure{
		"given up after failure 3: " + part:                        {Reason: record.IncompletePart},
		Word(record.MissingInner, "; "+part):                       {Reason: record.IncompletePart},
		Word(record.NotBegun, part+"; deliver it again"):           {Reason: record.NotBegun, Interrupted: true},
		"post: status 409 Conflict":                                {},
		"an undo is owed: the refund has failed; deliver it again": {},
	} {
		want.Error = text
		if got := FailureOf(text); got != want {
			t.Errorf("FailureOf() = %+v, want %+v", got, want)
		}
	}
}

func TestReasonsOfRuns(t *testing.T) {
	for text, want := range map[string]record.RunReason{
		"the run is being cancelled":                         record.RunCancelled,
		"ship: the run is being cancelled":                   record.RunsOwnError,
		"no JSON; the step has taken effect, so retry it":    record.LostResult,
		"it differs; retry the run, which accepts the sleep": record.ChangedSleep,
	} {
		if got := RunReasonOf(text); got != want {
			t.Errorf("RunReasonOf(%q) = %d, want %d", text, got, want)
		}
	}
}
