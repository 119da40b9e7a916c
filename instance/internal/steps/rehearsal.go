package steps

import (
	"github.com/interlok-ha/interlok-ha/internal/ledger"
)

// noteRehearsal passes a call to the summary, and warns of a program that ignores the request to rehearse. A library
// that knows that request calls ledger.OpResults first in each delivery. The caller holds s.mu.
func (s *session) noteRehearsal(c *ledger.Call, d *deliverySpans) {
	if summary := s.tracker.cfg.Rehearsal; summary != nil {
		summary.Observe(&s.rehearsed, c)
	}

	warn := s.tracker.cfg.NotRehearsed
	if warn == nil || d == nil {
		return
	}

	if c.Op == ledger.OpResults {
		s.knowsRehearsal = true
	} else if !s.knowsRehearsal {
		warn(d.workflow, "its program was built with an earlier library; upgrade that, and build the program again")
	}
}

// noteReportedWorkflow warns that a rehearsal leaves out a workflow whose hooks only report.
func (s *Tracker) noteReportedWorkflow(name string) {
	if warn := s.cfg.NotRehearsed; warn != nil {
		warn(name, ledger.OnlyReports)
	}
}
