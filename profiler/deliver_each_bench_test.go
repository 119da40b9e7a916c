package profiler_test

import (
	"context"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/interlok-ha/interlok-ha/profiler"
)

// BenchmarkEach runs parts that do nothing on a cluster in memory, so that the cost of an item counts for much more
// than in a real cluster.
func BenchmarkEach(b *testing.B) {
	type order struct {
		Line  int
		Items []string
		Raw   []byte
	}

	b.Run("map", func(b *testing.B) {
		splitItems(b, func(i int) map[string]string {
			return map[string]string{"line": strconv.Itoa(i), "item": "kettle", "price": "24.90"}
		})
	})
	b.Run("slices", func(b *testing.B) {
		splitItems(b, func(i int) order { return order{i, []string{"kettle", "cup", "tray"}, make([]byte, 100)} })
	})
	b.Run("numbers", func(b *testing.B) {
		readings := rand.New(rand.NewPCG(1, 1)).Perm(2000)
		splitItems(b, func(int) []int { return slices.Clone(readings) })
	})
	b.Run("structs", func(b *testing.B) {
		lines := []order{{1, []string{"kettle"}, nil}}
		splitItems(b, func(int) []order { return slices.Repeat(lines, 100) })
	})
}

func splitItems[T any](b *testing.B, item func(int) T) {
	items := func(yield func(T, error) bool) {
		for i := range b.N {
			if !yield(item(i), nil) {
				return
			}
		}
	}

	b.ReportAllocs()
	err := inMemory().Workflow("files").Deliver(b.Context(), "f", func(ctx context.Context) error {
		return profiler.Each(ctx, "post", items, 64, func(context.Context, string, T) error { return nil })
	})
	if err != nil {
		b.Fatal(err)
	}
}
