package runs

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

// A hand-over waits for the step in progress, but neither for the next one, nor for a run that the step awaits.
func TestAwaitSteps(t *testing.T) {
	for _, awaitsRun := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			begun := make(chan struct{})
			var w *flow.Workflow[int, int]
			w = flow.Define("w", func(ctx context.Context, _ int) (n int, err error) {
				for err == nil {
					n, err = flow.Step(ctx, "slow", func(ctx context.Context) (int, error) {
						close(begun)
						if time.Sleep(4 * time.Second); awaitsRun {
							return w.Wait(ctx, "1")
						}
						return 0, nil
					})
				}
				return n, err
			})
			l := newLab(t, 1, nil, w)
			l.start("0")
			<-begun
			began := time.Now()
			l.master().Drain()
			unfinished := l.master().WatchSteps()
			select {
			case <-l.master().AwaitSteps():
			case <-time.After(time.Minute):
			}
			if took := time.Since(began).Round(time.Second); took != 4*time.Second {
				t.Errorf("with awaitsRun=%v the hand-over has waited for %v, want 4s", awaitsRun, took)
			}
			if unfinished() != awaitsRun {
				t.Errorf("with awaitsRun=%v the step counts as unfinished: %v", awaitsRun, unfinished())
			}
		})
	}
}

// A program of release 0.2.0 receives its signal at once. Once it has ended, its runs are no problem.
func TestHandOverOfAnEarlierProgram(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 1, nil, flow.Define("other", func(context.Context, int) (int, error) { return 0, nil }))
		l.start("0")
		e := l.master()
		ctx, end := context.WithCancel(t.Context())
		defer end()
		l.must(e.Work(ctx, flowapi.Work{Workflows: []flowapi.Workflow{{Name: "w"}}}, func(task flowapi.Task) error {
			if task.Type != flowapi.TaskRun {
				return nil
			}
			defer end()
			_, err := e.Report(ctx, flowapi.Report{Op: flowapi.OpBegin, Attempt: task.Attempt, Step: "long#1"})
			e.Drain()
			select {
			case <-e.AwaitSteps():
			case <-time.After(time.Second):
				t.Error("the hand-over waits for a step that waits for the signal")
			}
			return err
		}))
		time.Sleep(2 * problemAfter)
		l.expectProblem("no program", false)
	})
}
