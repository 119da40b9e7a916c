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
func (a *attempt) warnOnceInRehearsal(kind, effect, text string) {
	if a.workflow.isNewCause(kind + ":" + effect) {
		a.warnInRehearsal(text)
	}
}

func (a *attempt) warnInRehearsal(text string) {
	a.logRehearsal(slog.LevelWarn, text)
	a.workflow.reportWarning(text)
}

// reportOmission keeps the summary from counting the message as wholly rehearsed.
func (a *attempt) reportOmission(text string) {
	a.workflow.profiler.notify(&call.RehearsalOmission{Delivery: a.number, Text: record.Cut(text, ledger.MaxError)})
}

// warnOfOmission warns that the rehearsal of this message goes no further.
func (a *attempt) warnOfOmission(text string) {
	a.warnInRehearsal(text)
	a.reportOmission(text)
}

// explainOmission is like warnOfOmission for a reason that is no mistake, and that the log therefore has only once.
func (a *attempt) explainOmission(text string) {
	if a.workflow.isNewCause(text) {
		a.logRehearsal(slog.LevelInfo, text)
	}
	a.reportOmission(text)
}

// notRehearsed returns the sentence which says that the work of this run stays unrehearsed.
func (a *attempt) notRehearsed(why string) string {
	if a.rehearsal.restarts == 0 {
		return "the message is not rehearsed, because " + why
	}
	return "the work after the handler's last restart is not rehearsed, because " + why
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

func (a *attempt) logRehearsal(level slog.Level, text string) {
	slog.Log(context.Background(), level, "profiler: rehearsal: "+text, "workflow", a.workflow.name, "id", a.id)
}
