package flow

import (
	"log/slog"

	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

// logGivenUp logs that the run of a task stops until an operator retries it.
func logGivenUp(t flowapi.Task, why string) {
	slog.Error("flow: a run is given up", "workflow", t.Workflow, "id", t.ID, "permanent", false, "error", why)
}

// logFailure logs the error in a report, if it has one. A replay sends no reports, so each error is logged once.
func (a *attempt) logFailure(r flowapi.Report) {
	level := slog.LevelError
	text := "flow: a workflow has failed"
	switch {
	case r.Op == flowapi.OpGiveUp:
		logGivenUp(a.task, r.Error)
		return
	case r.Op != flowapi.OpFail, codec.RunReasonOf(r.Error) == record.RunCancelled:
		return
	case r.Step != "":
		level = slog.LevelWarn
		text = "flow: a step has failed"
	}

	log := slog.With("workflow", a.task.Workflow, "id", a.task.ID)
	if r.Step != "" {
		log = log.With("step", r.Step)
	}
	log.Log(a.ctx, level, text, "permanent", r.Permanent, "error", r.Error)
}
