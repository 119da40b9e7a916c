package steps

import (
	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
)

// noteRehearsal passes a call to the summary, and warns of a workflow that is not rehearsed. The caller holds s.mu.
func (s *session) noteRehearsal(c call.Call) {
	cfg := &s.tracker.cfg
	if begin, isReport := c.(*call.BeginReport); isReport && cfg.NotRehearsed != nil {
		cfg.NotRehearsed(begin.Workflow, ledger.OnlyReports)
	}
	if begin, isBegin := c.(*call.Begin); isBegin && s.isOverHTTP && cfg.NotRehearsed != nil {
		cfg.NotRehearsed(begin.Workflow, "it uses /v1/deliveries, and a rehearsal needs the Go library")
	}
	if cfg.Rehearsal != nil && !s.isOverHTTP {
		cfg.Rehearsal.Observe(&s.rehearsed, c)
	}
}
