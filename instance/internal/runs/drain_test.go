package runs

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/flow"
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
			select {
			case <-l.master().AwaitSteps():
			case <-time.After(time.Minute):
			}
			if took := time.Since(began).Round(time.Second); took != 4*time.Second {
				t.Errorf("with awaitsRun=%v the hand-over has waited for %v, want 4s", awaitsRun, took)
			}
		})
	}
}
