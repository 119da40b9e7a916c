package rehearsal

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
)

var (
	restart = ledger.Call{Op: ledger.OpResults}
	done    = ledger.Call{Op: ledger.OpEnd, Mode: ledger.Completed}
	failed  = ledger.Call{Op: ledger.OpEnd, Mode: ledger.Failed}
)

func reportCall(mode ledger.Mode, text string) ledger.Call {
	return ledger.Call{Op: ledger.OpRehearsal, Mode: mode, Workflow: "orders", Error: text}
}

// deliver passes the calls of one delivery to s, as they arrive from the stream of steps.
func deliver(t *testing.T, s *Summary, id string, calls ...ledger.Call) {
	t.Helper()
	var p Program
	begin := []ledger.Call{{Op: ledger.OpBegin, Workflow: "orders", Message: id}}
	for _, sent := range slices.Concat(begin, calls) {
		c, err := ledger.ParseLine(sent.AppendLine(nil))
		if err != nil {
			t.Fatal(err)
		}
		s.Observe(&p, &c)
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

	deliver(t, &s, "o-2", restart, reportCall(ledger.Omitted, "overlap"), done)
	deliver(t, &s, "o-3", reportCall(ledger.Warning, "failure"), reportCall(ledger.Omitted, "failure"), done)
	wantText(t, &s, `
  orders: 2 messages rehearsed (1 only in part), 1 not rehearsed
    warning: failure
    note: overlap
A rehearsal cannot`)
}

func TestSummaryNamesALateEffect(t *testing.T) {
	var s Summary
	late := ledger.Call{Op: ledger.OpMistake, Mode: ledger.LateEffect, Workflow: "orders", Effect: "mail"}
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
