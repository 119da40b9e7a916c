package steps

import "github.com/interlok-ha/interlok-ha/internal/message/ledger"

// noteRehearsal passes a call to the summary. It warns of a workflow whose hooks only report. The caller
// holds s.mu.
func (s *session) noteRehearsal(c *ledger.Call, d *deliverySpans) {
	warn := s.tracker.cfg.NotRehearsed
	if warn != nil && c.IsReport() {
		warn(c.Workflow, ledger.OnlyReports)
	}
	if c.IsReport() || (d != nil && d.isReport) {
		return
	}

	if summary := s.tracker.cfg.Rehearsal; summary != nil {
		summary.Observe(&s.rehearsed, c)
	}
}
