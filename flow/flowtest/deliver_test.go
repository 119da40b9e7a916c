package flowtest_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/flow/flowtest"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger/memory"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// ledgerPlugin is a plugin of the profiler that has nothing but a ledger.
type ledgerPlugin struct{ ledger *ledger.Ledger }

func (p ledgerPlugin) Ledger() *ledger.Ledger { return p.ledger }
func (ledgerPlugin) Observe([]profiler.Event) {}

// This test is not in package profiler, because the cache would then be in the go.sum of each adapter.
func TestDeliverInAStepDoesNotWaitForTheSignalToStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := ledger.New(new(memory.Cluster).Promote(false))
		p, _ := profiler.New(profiler.Config{Plugins: []profiler.Plugin{ledgerPlugin{l}}})

		// A planned stop begins, whose signal comes after 10 s.
		l.SignalIn(10 * time.Second)
		l.Drain(9 * time.Second)

		notify := flow.Define("notify", func(ctx context.Context, _ int) (time.Duration, error) {
			return flow.Step(ctx, "mail", func(context.Context) (time.Duration, error) {
				began := time.Now()
				// The step does not pass its context on.
				err := p.Workflow("mails").Deliver(t.Context(), "m-17", func(context.Context) error { return nil })
				if err == nil || !strings.Contains(err.Error(), "handed over") {
					t.Errorf("Deliver = %v, want the refusal of a handover", err)
				}
				return time.Since(began), nil
			})
		})

		if waited, err := flowtest.Run(t, notify, 0); waited != 0 || err != nil {
			t.Errorf("the refusal has taken %v, and the run's error is %v; want 0s and none", waited, err)
		}
		time.Sleep(time.Minute) // The ledger's timers end.
	})
}
