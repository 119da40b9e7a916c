package rehearsal

import (
	"fmt"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
)

var (
	restart = &call.Results{}
	done    = &call.End{Outcome: call.Completed}
	failed  = &call.End{Outcome: call.Failed}
)

// deliver passes the calls of one delivery to s.
func deliver(t *testing.T, s *Summary, id string, calls ...call.Call) {
	t.Helper()
	var p Program
	s.Observe(&p, &call.Begin{Workflow: "orders", Message: id})
	for _, c := range calls {
		s.Observe(&p, c)
	}
}

func wantText(t *testing.T, s *Summary, want string) {
	t.Helper()
	if got := s.String(); !strings.Contains(got, want) {
		t.Errorf("the summary is\n%s\nwant it to contain\n%s", got, want)
	}
}

func TestSummaryCountsEachMessageOnce(t *testing.T) {
	var s Summary
	wantText(t, &s, "no message was rehearsed")

	deliver(t, &s, "o-1", restart, restart, failed)
	wantText(t, &s, "orders: 1 message rehearsed (1 only in part)\n")
	deliver(t, &s, "o-1", restart, done)
	wantText(t, &s, "orders: 1 message rehearsed\n")

	deliver(t, &s, "o-2", restart, &call.RehearsalOmission{Text: "overlap"}, done)
	deliver(t, &s, "o-3", &call.RehearsalWarning{Workflow: "orders", Text: "failure"},
		&call.RehearsalOmission{Text: "failure"}, done)
	wantText(t, &s, `
  orders: 2 messages rehearsed (1 only in part), 1 not rehearsed
    warning: failure
    note: overlap
A rehearsal cannot`)
}

func TestSummaryNamesALateEffect(t *testing.T) {
	var s Summary
	late := &call.Mistake{Kind: call.LateEffect, Workflow: "orders", Effect: "mail"}
	deliver(t, &s, "o-1", restart, done, late)
	wantText(t, &s, `warning: the effect "mail" never runs`)
}

func TestSummaryLimitsAndEscapesWarnings(t *testing.T) {
	var s Summary
	for i := range 50_000 {
		s.Warn("orders", fmt.Sprint("\x1b", i/2))
	}
	wantText(t, &s, "warning: \\u001b19\n    The log has further warnings.\n")
}
