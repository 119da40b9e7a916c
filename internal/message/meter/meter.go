// Package meter has what the ledger and the engine of workflows report to the instance's profile.
package meter

import "time"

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

// Counter counts the runs of workflows and steps. Its methods are safe for concurrent use, and wait for nothing.
type Counter interface {
	// Count adds a run that has ended. Its duration is unknown unless took is above 0.
	Count(n Name, took time.Duration, hasFailed bool)
	// Skip adds a duplicate that was not run.
	Skip(n Name)
}

// Discard is a Counter that counts nothing.
type Discard struct{}

// Count does nothing.
func (Discard) Count(Name, time.Duration, bool) {}

// Skip does nothing.
func (Discard) Skip(Name) {}

// Visitor receives a run that is in progress, and for how long it has been.
type Visitor func(n Name, soFar time.Duration)
