package flowapi

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// Console is the part of an [Engine] with which a program reads and cancels runs. It works on every instance.
type Console interface {
	// State returns a run with its input, its result and its completed steps, from this instance's copy.
	State(ctx context.Context, r Run) (RunState, error)
	// List returns the runs that match q, the newest first, without their inputs, results and steps.
	List(ctx context.Context, q RunQuery) (RunList, error)
	// CancelOnce cancels a run, and returns once that is committed. Repeating it does not cut off compensations.
	CancelOnce(ctx context.Context, r Run) (Cancellation, error)
}

// Cancellation is the answer to a cancel.
type Cancellation struct {
	Cancelled bool `json:"cancelled"` // false if the run is done or has failed
}

// The phases of a run that has the state [Running].
const (
	Working  = admin.PhaseWorking
	Queued   = admin.PhaseQueued
	Sleeping = admin.PhaseSleeping
	Retrying = admin.PhaseRetrying
	Waiting  = admin.PhaseWaiting
)

// The default and the greatest value of RunQuery.Limit.
const (
	DefaultListed = 100
	MaxListed     = 10_000
)

// RunQuery selects runs of one workflow. An empty state or phase selects all.
type RunQuery struct {
	Workflow string `json:"workflow"`
	State    string `json:"state,omitempty"`
	Phase    string `json:"phase,omitempty"`
	After    string `json:"after,omitempty"` // the last id of the page before
	Limit    int    `json:"limit,omitempty"`
}

// Check returns an error if a field is not valid.
func (q RunQuery) Check() error {
	if q.Limit < 0 || q.Limit > MaxListed {
		return fmt.Errorf("the limit must be from 1 to %d; for more runs, continue after the last id", MaxListed)
	}
	stateErr := admin.CheckWord("state", q.State, admin.RunStates())
	return cmp.Or(checkWorkflowName(q.Workflow), stateErr, admin.CheckPhase(q.Phase))
}

// RunList is the answer to a [RunQuery].
type RunList struct {
	Runs []RunState `json:"runs"`
}

// RunState says how far a run has come. Its times are milliseconds since 1970.
type RunState struct {
	ID        string          `json:"id"`
	State     string          `json:"state"`
	Phase     string          `json:"phase,omitempty"`
	Error     string          `json:"error,omitempty"`
	StartedMs int64           `json:"startedMs"`
	UpdatedMs int64           `json:"updatedMs"`
	WakesMs   int64           `json:"wakesMs,omitempty"`
	Input     json.RawMessage `json:"input,omitempty"`
	Result    json.RawMessage `json:"result,omitempty"`
	Steps     []CompletedStep `json:"steps,omitempty"`
	// Partial says that the run has ended, and that its input and steps were evicted.
	Partial bool `json:"partial,omitempty"`
}

// CompletedStep is a call of a step that has returned a result.
type CompletedStep struct {
	Name    string          `json:"name"`
	Branch  string          `json:"branch,omitempty"` // see [PathOf], without the last dot
	Result  json.RawMessage `json:"result,omitempty"`
	EndedMs int64           `json:"endedMs"`
	TookUs  int64           `json:"tookUs"`
}

// MoreSignals stands for the names that a shortened list of awaited signals leaves out.
const MoreSignals = "others"
