package steps

import (
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/stream"
)

// noteRehearsal passes a call to the summary. It warns of a workflow whose hooks only report, and of a program that
// ignores the request to rehearse. The caller holds s.mu.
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
	if warn == nil || d == nil {
		return
	}

	// UPGRADE(0.13.0): A library of that release announces no level, and calls OpResults first in each delivery. Only
	// that call distinguishes it from the libraries that are too old to rehearse.
	if c.Op == ledger.OpResults {
		s.knowsRehearsal = true
	} else if !s.knowsRehearsal {
		warn(d.workflow, stream.OldProgram("").Error())
	}
}
