package flow

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

// ErrEnded is returned by Cancel for a run that is done or has failed.
var ErrEnded = errors.New("the run has ended")

// The states of a run.
const (
	StateRunning   = flowapi.Running
	StateGivenUp   = flowapi.GivenUp // it cannot go on until somebody retries it
	StateDone      = flowapi.Done
	StateFailed    = flowapi.Failed
	StateCancelled = flowapi.Cancelled
)

// The phases of a run that is running.
const (
	PhaseWorking  = flowapi.Working
	PhaseQueued   = flowapi.Queued // it waits for a slot, for its order key, or for a program that defines its workflow
	PhaseSleeping = flowapi.Sleeping
	PhaseRetrying = flowapi.Retrying // it waits for the next try of a step that has failed
	PhaseWaiting  = flowapi.Waiting  // it waits for a signal or a child
)

// RunState says how far a run has come.
type RunState struct {
	ID      string
	State   string
	Phase   string // empty unless the run is running
	Error   string // why the run has not succeeded, or is retrying
	Started time.Time
	Updated time.Time
	Wakes   time.Time // when a waiting run goes on by itself; zero if there is no such time

	// Only [Workflow.State] sets the fields below.
	Input   json.RawMessage
	Result  json.RawMessage
	Steps   []CompletedStep // in the order of their ends
	Partial bool            // the run has ended, and its input and steps were evicted
}

// CompletedStep is a call of a step that has returned a result.
type CompletedStep struct {
	Name   string
	Branch string // "2.7" is the seventh branch of the second Map or All; empty outside of branches
	Result json.RawMessage
	Ended  time.Time
	Took   time.Duration
}

// Filter selects runs. The zero value selects the 100 that were started last.
type Filter struct {
	State string
	Phase string
	After string // the last id of the page before
	Limit int    // at most 10,000
}

// State returns the state of a run with its completed steps, without waiting for its end. A slave answers from its own
// copy. The error wraps [ErrUnknown] if there is no such run. A workflow has to call State, List and Cancel in a step.
func (w *Workflow[In, Out]) State(ctx context.Context, id string) (state RunState, err error) {
	err = w.def.console(ctx, func(ctx context.Context, c flowapi.Console) error {
		s, err := c.State(ctx, flowapi.Run{Workflow: w.def.settings.Name, ID: id})
		state = runState(s)
		return err
	})
	if err != nil {
		return RunState{}, fmt.Errorf("flow: read the state of %s %.64q: %w", w.def.settings.Name, id, err)
	}
	return state, nil
}

// List returns the runs that match the filter, the one that was started last first. Each call reads all stored runs.
func (w *Workflow[In, Out]) List(ctx context.Context, f Filter) (all []RunState, err error) {
	q := flowapi.RunQuery{Workflow: w.def.settings.Name, State: f.State, Phase: f.Phase, After: f.After, Limit: f.Limit}
	err = w.def.console(ctx, func(ctx context.Context, c flowapi.Console) error {
		l, err := c.List(ctx, q)
		for _, s := range l.Runs {
			all = append(all, runState(s))
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("flow: list the runs of %s: %w", q.Workflow, err)
	}
	return all, nil
}

// Cancel cancels a run and its children, and returns once that is committed. Compensations may follow; see
// [ReturnCancelled]. Cancel can be repeated, and works on every instance that has failover.key. The error wraps
// [ErrUnknown] or [ErrEnded] if there is nothing to cancel.
func (w *Workflow[In, Out]) Cancel(ctx context.Context, id string) error {
	err := w.def.console(ctx, func(ctx context.Context, c flowapi.Console) error {
		answer, err := c.CancelOnce(ctx, flowapi.Run{Workflow: w.def.settings.Name, ID: id})
		if err == nil && !answer.Cancelled {
			return ErrEnded
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("flow: cancel %s %.64q: %w", w.def.settings.Name, id, err)
	}
	return nil
}

// console calls f with the workflow's engine, as the interface that reads and cancels runs.
func (d *definition) console(ctx context.Context, f func(context.Context, flowapi.Console) error) error {
	return d.hosts.call(ctx, true, func(ctx context.Context, e flowapi.Engine) error {
		c, ok := e.(flowapi.Console)
		if !ok {
			return errors.New("this engine stores no runs; use an instance, such as one of package hatest")
		}
		return f(ctx, c)
	})
}

func runState(s flowapi.RunState) RunState {
	state := RunState{
		ID:      s.ID,
		State:   s.State,
		Phase:   s.Phase,
		Error:   s.Error,
		Started: time.UnixMilli(s.StartedMs),
		Updated: time.UnixMilli(s.UpdatedMs),
		Input:   s.Input,
		Result:  s.Result,
		Partial: s.Partial,
	}

	if s.WakesMs != 0 {
		state.Wakes = time.UnixMilli(s.WakesMs)
	}
	for _, step := range s.Steps {
		state.Steps = append(state.Steps, CompletedStep{
			Name:   step.Name,
			Branch: step.Branch,
			Result: step.Result,
			Ended:  time.UnixMilli(step.EndedMs),
			Took:   time.Duration(step.TookUs) * time.Microsecond,
		})
	}
	return state
}
