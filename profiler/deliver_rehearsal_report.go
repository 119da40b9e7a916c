package profiler

import (
	"context"
	"log/slog"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// This file reports on a rehearsal to the log, and to the instance, which prints a summary when it ends.

// isNewCause reports whether a rehearsal meets this cause for the first time in the workflow.
func (s *Step) isNewCause(cause string) bool {
	_, isKnown := s.profiler.warnedOfRehearsal.LoadOrStore([2]string{s.name, cause}, nil)
	return !isKnown
}

// warnOfNoRehearsal reports why messages of the workflow are not rehearsed, once for each reason.
func (s *Step) warnOfNoRehearsal(why string) {
	if s.isNewCause(why) {
		slog.Warn("profiler: a workflow is not rehearsed: "+why, "workflow", s.name)
		s.reportWarning(why)
	}
}

// reportWarning repeats a warning of the log for the summary.
func (s *Step) reportWarning(text string) {
	s.profiler.notify(&call.RehearsalWarning{Workflow: s.name, Text: record.Cut(text, ledger.MaxError)})
}

// warnOnceInRehearsal warns once for each workflow and cause. The effect is a part of the cause, so that an innocent
// warning does not hide the mistake of another handler in the same workflow.
func (d *deliveryFacts) warnOnceInRehearsal(kind, effect, text string) {
	if d.workflow.isNewCause(kind + ":" + effect) {
		d.warnInRehearsal(text)
	}
}

func (d *deliveryFacts) warnInRehearsal(text string) {
	d.logRehearsal(slog.LevelWarn, text)
	d.workflow.reportWarning(text)
}

// reportOmission keeps the summary from counting the message as wholly rehearsed.
func (d *deliveryFacts) reportOmission(text string) {
	d.workflow.profiler.notify(&call.RehearsalOmission{Delivery: d.number, Text: record.Cut(text, ledger.MaxError)})
}

// warnOfOmission warns that the rehearsal of this message goes no further.
func (d *deliveryFacts) warnOfOmission(text string) {
	d.warnInRehearsal(text)
	d.reportOmission(text)
}

// explainOmission is like warnOfOmission for a reason that is no mistake, and that the log therefore has only once.
func (d *deliveryFacts) explainOmission(text string) {
	if d.workflow.isNewCause(text) {
		d.logRehearsal(slog.LevelInfo, text)
	}
	d.reportOmission(text)
}

// logRestart logs where the handler begins again, and what this run has left out. That is no warning, because correct
// handlers work in parallel too.
func (a *attempt) logRestart(place string) {
	a.mu.Lock()
	wasParallel := a.rehearsal.wasParallel
	a.mu.Unlock()

	text := "the handler begins again " + place
	if wasParallel {
		const omission = "effects that overlap were not rehearsed one by one, for which they have to run in turn"
		text += "; " + omission
		a.reportOmission(omission)
	}
	a.logRehearsal(slog.LevelInfo, text)
}

func (d *deliveryFacts) logRehearsal(level slog.Level, text string) {
	slog.Log(context.Background(), level, "profiler: rehearsal: "+text, "workflow", d.workflow.name, "id", d.id)
}
