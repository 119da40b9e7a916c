package steps

import (
	"context"
	"strconv"
	"testing"

	"github.com/interlok-ha/interlok-ha/profiler"
)

// BenchmarkStream measures both ends of the stream together. The store is in memory, and commits at once.
func BenchmarkStream(b *testing.B) {
	serve(b)
	p := connect(b)
	orders := p.Workflow("orders")
	send := p.Producer("send")

	charge := func(ctx context.Context) error {
		_, err := profiler.Effect(ctx, "charge", "", func(context.Context, string) (int, error) { return 17, nil })
		return err
	}
	publish := func(ctx context.Context) error { return send.Do(ctx, "", func(context.Context) error { return nil }) }

	last := 0
	for name, handle := range map[string]func(ctx context.Context, id string) error{
		"deliver": func(ctx context.Context, id string) error { return orders.Deliver(ctx, id, charge) },
		"wrap":    func(ctx context.Context, id string) error { return orders.Do(ctx, id, publish) },
	} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				last++
				if err := handle(b.Context(), strconv.Itoa(last)); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
