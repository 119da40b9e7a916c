package runs

import (
	"context"
	"runtime/metrics"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/flow"
)

func goroutinesCreated() uint64 {
	sample := []metrics.Sample{{Name: "/sched/goroutines-created:goroutines"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}

func TestRunsThatAreDueTogetherShareTheirGoroutines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const runs = 600
		var ended atomic.Int64
		due := time.Now().Add(30 * time.Second)
		w := define("w", func(ctx context.Context) error {
			err := flow.Sleep(ctx, time.Until(due))
			if err == nil {
				ended.Add(1)
			}
			return err
		}, flow.Concurrency(1))
		l := newLab(t, 1, nil, w)
		for i := range runs {
			l.must(w.Start(t.Context(), strconv.Itoa(i), 0))
		}
		time.Sleep(time.Until(due) - time.Millisecond)
		before := goroutinesCreated()
		time.Sleep(30 * time.Millisecond)
		if created := goroutinesCreated() - before; created > runs/5 {
			t.Errorf("%d runs have started %d goroutines at once", runs, created)
		}
		if time.Sleep(time.Minute); ended.Load() != runs {
			t.Errorf("%d runs have ended", ended.Load())
		}
	})
}
