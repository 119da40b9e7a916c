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
	orders := programBesideASlave(b).Workflow("orders")
	handle := func(ctx context.Context) error {
		_, err := profiler.Effect(ctx, "charge", "", func(context.Context, string) (T, error) { return result, nil })
		return err
	}
	processMessages(b, func(id string) error { return orders.Deliver(b.Context(), id, handle) })
}

// BenchmarkDo is like BenchmarkDeliver for reported messages with one producer.
func BenchmarkDo(b *testing.B) {
	p := programBesideASlave(b)
	orders, charge := p.Workflow("orders", profiler.Again()), p.Producer("charge")
	handle := func(ctx context.Context) error { return charge.Do(ctx, "", succeed) }
	processMessages(b, func(id string) error { return orders.Do(b.Context(), id, handle) })
}

func programBesideASlave(b *testing.B) *profiler.Profiler {
	c := newTinyCluster(b, nil)
	c.start("b")
	return c.elect(c.start("a")).program
}

func processMessages(b *testing.B, process func(id string) error) {
	succeeds(b, process("waits for the slave"))
	b.ReportAllocs()
	b.SetParallelism(128) // A single caller would mostly wait for the timers of the simulated network.
	b.ResetTimer()
	var ids atomic.Int64
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			if err := process(strconv.FormatInt(ids.Add(1), 10)); err != nil {
				b.Error(err)
			}
		}
	})
}
