package mirror

import (
	"context"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/profiler"
)

// BenchmarkDeliver delivers messages with one effect to a master and its slave. Their network and files are in memory,
// so the code's own cost counts for more than in a real cluster.
func BenchmarkDeliver(b *testing.B) {
	type receipt struct {
		ID      string
		Cents   int64
		At      time.Time
		Details map[string]any
	}
	b.Run("string", func(b *testing.B) { deliverResults(b, "receipt-1") })
	b.Run("struct", func(b *testing.B) {
		deliverResults(b, receipt{"receipt-1", 500, time.Now(), map[string]any{"card": "visa", "tries": 1}})
	})
}

func deliverResults[T any](b *testing.B, result T) {
	c := newTinyCluster(b, nil)
	c.start("b")
	orders := c.elect(c.start("a")).program.Workflow("orders")
	handle := func(ctx context.Context) error {
		_, err := profiler.Effect(ctx, "charge", "", func(context.Context, string) (T, error) { return result, nil })
		return err
	}
	succeeds(b, orders.Deliver(b.Context(), "waits for the slave", handle))
	b.ReportAllocs()
	b.SetParallelism(128) // A single caller would mostly wait for the timers of the simulated network.
	b.ResetTimer()
	var ids atomic.Int64
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			if err := orders.Deliver(b.Context(), strconv.FormatInt(ids.Add(1), 10), handle); err != nil {
				b.Error(err)
			}
		}
	})
}
