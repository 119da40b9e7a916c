package steps

import (
	"github.com/interlok-ha/interlok-ha/internal/ledger"
	"github.com/interlok-ha/interlok-ha/internal/report"
)

// noteRehearsal passes a call to the summary, and warns of a program that ignores the request to rehearse. The caller
// holds s.mu.
func (s *session) noteRehearsal(c *ledger.Call, d *deliverySpans) {
	if summary := s.tracker.cfg.Rehearsal; summary != nil {
		summary.Observe(&s.rehearsed, c)
	}

	warn := s.tracker.cfg.NotRehearsed
	if warn == nil || d == nil {
		return
	}

	// UPGRADE(0.13.0): A library of that release announces no level, and calls OpResults first in each delivery. Only
	// that call distinguishes it from the libraries that are too old to rehearse.
	if c.Op == ledger.OpResults {
		s.knowsRehearsal = true
	} else if !s.knowsRehearsal {
		warn(d.workflow, report.OldProgram("").Error())
	}
}

// noteReportedWorkflow warns that a rehearsal leaves out a workflow whose hooks only report.
func (s *Tracker) noteReportedWorkflow(name string) {
	if warn := s.cfg.NotRehearsed; warn != nil {
		warn(name, ledger.OnlyReports)
	}
}
