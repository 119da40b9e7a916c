package workload

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestHealthChecksOnlyTheRunningWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var checks, verdicts atomic.Int32
		cfg := usualHealthConfig()
		cfg.OnlyWork, cfg.OnChange = true, func(Verdict) { verdicts.Add(1) }
		h := newHealth(cfg, func(context.Context) error { checks.Add(1); return errors.New("refused") })
		go func() { _ = h.Run(t.Context()) }()
		for i, step := range []struct {
			runs     bool
			lasts    time.Duration
			verdicts int32
		}{
			{false, time.Hour, 0}, {true, cfg.Start / 2, 0},
			{false, time.Hour, 0}, {true, cfg.Start / 2, 0}, // a short term has not used up the time for a start
			{false, time.Hour, 0}, {true, time.Hour, 1},
			{false, time.Hour, 0}, {true, time.Hour, 1},
		} {
			h.Work(step.runs)
			time.Sleep(step.lasts)
			synctest.Wait()
			if c, v := checks.Swap(0), verdicts.Swap(0); (c > 0) != step.runs || v != step.verdicts {
				t.Errorf("step %d has %d checks and %d verdicts", i, c, v)
			}
		}
	})
}

func usualHealthConfig() HealthConfig {
	return HealthConfig{Interval: 5 * time.Second, Timeout: 5 * time.Second, Start: time.Minute, Failures: 3}
}
