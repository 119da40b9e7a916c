package profile

import (
	"context"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/profiler"
)

func TestPluginCountsStepsUnderTheirWorkflow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := openAlone(t)
		hooks, err := profiler.New(profiler.Config{Plugins: []profiler.Plugin{NewPlugin(p)}})
		if err != nil {
			t.Fatal(err)
		}
		go func() { _ = hooks.Run(t.Context()) }()

		_ = hooks.Workflow("orders").Do(t.Context(), "o-1", func(ctx context.Context) error {
			_ = hooks.Producer("charge").Do(ctx, "", func(context.Context) error { return io.EOF })
			return nil
		})
		synctest.Sleep(time.Second)

		report := p.ownReport()
		whole, step := rowOf(report, orders), rowOf(report, charge)
		if whole.Runs != 1 || whole.Failures != 0 || step.Runs != 1 || step.Failures != 1 {
			t.Errorf("the rows are %+v, want a workflow that has succeeded and a step that has failed", report.Steps)
		}
	})
}
