// Package testkit runs the engine of workflows for the unit tests of users, with simulated time. Package flowtest calls
// it directly, and the Python package reaches it through [Serve].
package testkit

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

// Config has the settings of an [Engine].
type Config struct {
	// Replay lets a step begin, or a run end, only when a second attempt has sent the same report.
	Replay bool
	// ComparesArguments makes Replay compare the digests of the steps' arguments too.
	ComparesArguments bool
	// DeadlockTimeout is for how long Wait expects a signal from elsewhere when no run can go on.
	DeadlockTimeout time.Duration
}

// Engine is the real engine as a test sees it.
type Engine struct {
	*loneMaster
	cfg     Config
	replays *replays // It is nil without Config.Replay.
	waits   waits
}

// Open returns an engine without runs. The caller has to close it.
func Open(open OpenCache, cfg Config) (*Engine, error) {
	inner, err := openLoneMaster(open)
	if err != nil {
		return nil, err
	}

	e := &Engine{loneMaster: inner, cfg: cfg}
	if cfg.Replay {
		e.replays = newReplays(cfg.ComparesArguments)
	}
	return e, nil
}

// Work passes the workflows to the engine without their schedules, because a test must not depend on the time of day.
func (e *Engine) Work(ctx context.Context, w flowapi.Work, send func(flowapi.Task) error) error {
	w.Workflows = slices.Clone(w.Workflows)
	for i := range w.Workflows {
		f := &w.Workflows[i]
		f.Cron = ""
		f.Zone = ""
		f.SkipMissed = false
	}

	return e.loneMaster.Work(ctx, w, func(t flowapi.Task) error {
		if e.replays != nil && t.Type == flowapi.TaskRun {
			e.replays.begin(t)
		}
		return send(t)
	})
}

// Report passes a report to the engine. With Config.Replay, it does so only once a second attempt has sent the same
// report. It gives the run up if a step has called t.Fatal.
func (e *Engine) Report(ctx context.Context, r flowapi.Report) (flowapi.Answer, error) {
	if r.Op == flowapi.OpFail && strings.HasSuffix(r.Error, "has called runtime.Goexit") {
		why := cmp.Or(r.Step, "the workflow") + " has ended its goroutine, as t.Fatal does"
		_, err := e.loneMaster.Report(ctx, flowapi.Report{Op: flowapi.OpGiveUp, Attempt: r.Attempt, Error: why})
		return flowapi.Answer{}, err
	}

	if e.replays != nil && !e.replays.admit(&r) {
		return flowapi.Answer{}, nil
	}

	answer, err := e.loneMaster.Report(ctx, r)
	mustSleep := err == nil && r.Op == flowapi.OpSleep && !answer.Proceed
	if mustSleep && e.skipInPlace(r) {
		return e.loneMaster.Report(ctx, r)
	}
	return answer, err
}
