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
	// a Wait with a shorter deadline only checks the state of a run, so no time is skipped for it
	minSkippingWait = 950 * time.Millisecond
	maxSkips        = 2000 // how often one wait skips time at most, so that an endless loop fails its test
)

// engine is the real engine as a test sees it.
type engine struct {
	*enginetest.Engine
	deadlockTimeout time.Duration // how long Wait waits for a signal from another goroutine when no run can go on
	replays         *replays      // nil without the option Replay
}

// Wait skips time until the run has ended.
func (e *engine) Wait(ctx context.Context, r flowapi.Run) (flowapi.Outcome, error) {
	if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) < minSkippingWait {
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
		} else if time.Since(moved) >= e.deadlockTimeout {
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

// Work passes the workflows to the engine without their schedules, because a test must not depend on the time of day.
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

// Report passes a report to the engine. With the option Replay, it does so only once a second attempt has sent the same
// report. It gives the run up if a step has called t.Fatal.
func (e *engine) Report(ctx context.Context, r flowapi.Report) (flowapi.Answer, error) {
	if r.Op == flowapi.OpFail && strings.HasSuffix(r.Error, "has called runtime.Goexit") {
		why := cmp.Or(r.Step, "the workflow") + " has ended its goroutine, as t.Fatal does"
		_, err := e.Engine.Report(ctx, flowapi.Report{Op: flowapi.OpGiveUp, Attempt: r.Attempt, Error: why})
		return flowapi.Answer{}, err
	}

	if e.replays != nil && !e.replays.admit(&r) {
		return flowapi.Answer{}, nil
	}
	return e.Engine.Report(ctx, r)
}
