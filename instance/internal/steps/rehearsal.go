package steps

import (
	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
)

// noteRehearsal passes a call to the summary, and warns of a workflow whose hooks only report. The caller holds s.mu.
func (s *session) noteRehearsal(c call.Call) {
	cfg := &s.tracker.cfg
	if begin, isReport := c.(*call.BeginReport); isReport && cfg.NotRehearsed != nil {
		cfg.NotRehearsed(begin.Workflow, ledger.OnlyReports)
	}
	if cfg.Rehearsal != nil {
		cfg.Rehearsal.Observe(&s.rehearsed, c)
	}
}
