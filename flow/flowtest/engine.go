package flowtest

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/instance/enginetest"
	"github.com/interlok-ha/interlok-ha/internal/flowapi"
)

const (
	pollEvery = 200 * time.Microsecond
	glance    = 950 * time.Millisecond // a shorter wait only looks at a run, so no time is skipped for it
	maxSkips  = 2000                   // how often one wait skips time at most, so that an endless loop fails its test
)

// engine is the real engine as a test sees it.
type engine struct {
	*enginetest.Engine
	patience time.Duration // for how long another goroutine may still end a deadlock
	replays  *replays      // nil without the option Replay
}

// Wait skips time until the run has ended.
func (e *engine) Wait(ctx context.Context, r flowapi.Run) (flowapi.Outcome, error) {
	if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) < glance {
		return e.Engine.Wait(ctx, r)
	}

	for moved, skips := time.Now(), 0; skips <= maxSkips && ctx.Err() == nil; time.Sleep(pollEvery) {
		// The run can end at any moment until all runs are at rest, and no time must be skipped after its end.
		_, busy, stuck := e.Skip(0)
		if !e.Unfinished(r) {
			return e.Engine.Wait(ctx, r)
		}

		if stuck == nil {
			moved = time.Now()
		} else if time.Since(moved) >= e.patience {
			return flowapi.Outcome{}, fmt.Errorf("no run can go on: %w", stuck)
		}

		if !busy && stuck == nil {
			_, _, _ = e.Skip(flow.Forever) // if this fails, the next round receives the error
			skips++
		}
	}

	if ctx.Err() != nil {
		return flowapi.Outcome{State: flowapi.Running}, nil
	}
	return flowapi.Outcome{}, fmt.Errorf("it has not ended after %d sleeps; test an endless one with Advance", maxSkips)
}

// Work leaves the schedules out, because a test must not depend on the time of day.
func (e *engine) Work(ctx context.Context, w flowapi.Work, send func(flowapi.Task) error) error {
	w.Workflows = slices.Clone(w.Workflows)
	for i, f := range w.Workflows {
		w.Workflows[i] = flowapi.Workflow{Name: f.Name, Concurrency: f.Concurrency, Retry: f.Retry}
	}

	return e.Engine.Work(ctx, w, func(t flowapi.Task) error {
		if e.replays != nil && t.Type == flowapi.TaskRun {
			e.replays.begin(t)
		}
		return send(t)
	})
}

// Report holds a report back until a replay has repeated it, if that option is set. It gives a run up after t.Fatal.
func (e *engine) Report(ctx context.Context, r flowapi.Report) (flowapi.Answer, error) {
	if r.Op == flowapi.OpFail && strings.HasSuffix(r.Error, "has called runtime.Goexit") {
		why := cmp.Or(r.Step, "the workflow") + " has ended its goroutine, as t.Fatal does"
		_, err := e.Engine.Report(ctx, flowapi.Report{Op: flowapi.OpGiveUp, Attempt: r.Attempt, Error: why})
		return flowapi.Answer{}, err
	}

	if e.replays == nil {
		return e.Engine.Report(ctx, r)
	}

	if !e.replays.admit(&r) {
		return flowapi.Answer{}, nil
	}
	answer, err := e.Engine.Report(ctx, r)
	if r.Op == flowapi.OpSleep && answer.Proceed {
		e.replays.noteOver(r)
	}
	return answer, err
}
