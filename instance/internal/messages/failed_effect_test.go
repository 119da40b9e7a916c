package messages

import (
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
)

func TestFailedEffectsOfAWorkflowGetOneAdvice(t *testing.T) {
	m := newMaster(t)
	program := m.cfg.Notices.Open()
	report := &call.Mistake{Kind: call.FailedEffect, Workflow: "orders", Effect: "ship"}

	report.Message = "o-17"
	m.must(program.Note(report))
	wantOrder(t, m.advice(), "unfinished: ", `"ship"`, `"orders"`, "not be repeated", "httphook.Options.Failed")

	report.Message = "o-18"
	m.must(program.Note(report))
	wantOrder(t, m.advice(), "a status from 500")
	if advice := m.advice(); strings.Count(advice, "unfinished: ") != 1 || strings.Contains(advice, "o-18") {
		t.Errorf("advice = %s, want one that names no request", advice)
	}

	m.Acknowledge()
	m.expectNoAdvice("after acknowledge")
}
