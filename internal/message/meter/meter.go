// Package meter has what the ledger and the engine of workflows report to the instance's profile.
package meter

import (
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// Workflow is the kind of a workflow's own row.
const Workflow = "workflow"

// Name identifies a row of the profile. Step is empty in the row of the workflow itself.
type Name struct{ Workflow, Step, Kind string }

// OfWorkflow returns the name of a workflow's own row.
func OfWorkflow(workflow string) Name { return Name{Workflow: workflow, Kind: Workflow} }

// OfStep returns the name of a step's row. A workflow inside another one counts as a service.
func OfStep(workflow, step, kind string) Name {
	if kind == Workflow {
		kind = "service"
	}
	return Name{workflow, step, kind}
}

// Run describes one run of a step, one attempt of a message, or one durable run. A duration is unknown unless it is
// above 0.
type Run struct {
	Name
	// ID is the id of the message, or the key of the durable run.
	ID        string
	Took      time.Duration
	HasFailed bool
	// IsInterrupted says that the failure is a [record.TryInterrupted].
	IsInterrupted bool
	// EndedAt is zero for a run that ends now.
	EndedAt time.Time
	// IsCounted says that the run has counted as failed when it seemed to be dead. Only its durations are new.
	IsCounted bool
	// CountedTime is the part of Took that has counted then, or at an earlier end of a durable run.
	CountedTime time.Duration

	// NoStep and Waited are the parts of a workflow's time that belong to no step. Waited has the sleeps and waits of
	// a durable run, and NoStep the rest.
	NoStep, Waited time.Duration
}

// OfTry describes a try that has ended.
func OfTry(name Name, id string, try record.Try) Run {
	return Run{
		Name:          name,
		ID:            id,
		Took:          time.Duration(try.TookUs) * time.Microsecond,
		HasFailed:     try.Ending.HasFailed(),
		IsInterrupted: try.Ending == record.TryInterrupted,
		EndedAt:       time.UnixMilli(try.EndedMs),
	}
}

// SetRemainder sets NoStep to the time that is left of Took after the steps and the waits.
func (r *Run) SetRemainder(inSteps time.Duration) {
	if r.Took > 0 {
		r.NoStep = max(time.Nanosecond, r.Took-r.CountedTime-inSteps-r.Waited)
	}
}

// Counter counts the runs of workflows and steps. Its methods are safe for concurrent use, and wait for nothing.
type Counter interface {
	// Count adds a run that has ended.
	Count(r Run)
	// Skip adds a duplicate that was not run.
	Skip(n Name)
}

// Discard is a Counter that counts nothing.
type Discard struct{}

// Count does nothing.
func (Discard) Count(Run) {}

// Skip does nothing.
func (Discard) Skip(Name) {}

// Visitor receives a run that is in progress, with its durations so far.
type Visitor func(r Run)

// Buckets has the upper bounds of the histograms in the metrics. From a millisecond to a day, no bound is more than 2.5
// times the one before it, which limits the error of the percentiles that Prometheus computes.
var Buckets = [...]time.Duration{
	10 * time.Microsecond, 100 * time.Microsecond, time.Millisecond, 2500 * time.Microsecond, 5 * time.Millisecond,
	10 * time.Millisecond, 25 * time.Millisecond, 50 * time.Millisecond,
	100 * time.Millisecond, 250 * time.Millisecond, 500 * time.Millisecond,
	time.Second, 2500 * time.Millisecond, 5 * time.Second, 10 * time.Second, 25 * time.Second,
	time.Minute, 150 * time.Second, 5 * time.Minute, 10 * time.Minute, 25 * time.Minute,
	time.Hour, 150 * time.Minute, 6 * time.Hour, 12 * time.Hour, 24 * time.Hour,
}
