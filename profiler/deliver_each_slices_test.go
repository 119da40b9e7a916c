package profiler_test

import (
	"context"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/interlok-ha/interlok-ha/profiler"
)

// postOverwritten delivers an item, into which wrap puts a slice. The input then reuses that slice.
func postOverwritten[E any](t *testing.T, first, second E, wrap func([]E) any) {
	t.Helper()
	withFileJob(t, func(j *fileJob) {
		// The start of the first part is committed only after the input has overwritten its item.
		overwritten := make(chan struct{})
		j.cluster.BeforeCommit = func() error { <-overwritten; return nil }

		items := func(yield func(any, error) bool) {
			reused := []E{first}
			yield(wrap(reused), nil)
			reused[0] = second
			close(overwritten)
		}
		err := j.handle(func(ctx context.Context) error {
			return profiler.Each(ctx, "post", items, 2, func(context.Context, string, any) error {
				j.note("post")
				return nil
			})
		})
		j.wantEnd(err, "permanent has overwritten item 1")
		j.wantCalls("")

		// The corrected program loses no item.
		j.retry("f")
		j.wantEnd(j.deliver("a b", 1), "done")
		j.wantCalls("a b")
		j.wantParts("2 done, 0 open, 0 rejected, 0 repeated")
	})
}

func inStruct[E any](list []E) any { return struct{ list []E }{list} }

func TestEachStopsAtAReusedSliceInsideAnItem(t *testing.T) {
	type line struct{ amounts [1]uint }
	postOverwritten(t, byte(1), 2, inStruct)
	postOverwritten(t, "kettle", "teapot", inStruct)
	postOverwritten(t, 1.5, 2.5, inStruct)
	postOverwritten(t, 1i, 2i, inStruct)
	postOverwritten(t, false, true, inStruct)
	postOverwritten(t, new(1), new(2), inStruct)
	postOverwritten(t, line{[1]uint{1}}, line{[1]uint{2}}, inStruct)
	postOverwritten(t, [3]int{1, 2, 3}, [3]int{1, 2, 4}, inStruct)

	// Values in interfaces are hashed one by one.
	for _, second := range []any{2, "teapot", 2.5, 2i, true, new(2), line{[1]uint{2}}} {
		postOverwritten(t, nil, second, inStruct)
	}

	postOverwritten(t, 1, 2, func(list []int) any { return &struct{ list []int }{list} })
	postOverwritten(t, 1, 2, func(list []int) any { return [1]any{list} })
	postOverwritten(t, 1, 2, func(list []int) any { return inStruct([][]int{list}) })
	postOverwritten(t, 1, 2, func(list []int) any { return inStruct([][1]struct{ list []int }{{{list}}}) })
}

// level is a step deeper into an item.
type level[T any] struct{ inner T }

func TestEachWatchesASliceThatIsEightLevelsDeep(t *testing.T) {
	type eight = level[level[level[level[level[level[level[level[[]int]]]]]]]]
	postOverwritten(t, 1, 2, func(list []int) any {
		var item eight
		item.inner.inner.inner.inner.inner.inner.inner.inner = list
		return item
	})
}

func TestPartMayChangeItsOwnSliceAndASharedCounter(t *testing.T) {
	type row struct {
		tries  []int
		Shared []any
	}

	withFileJob(t, func(j *fileJob) {
		var calls atomic.Int32
		shared := []any{struct{ calls *atomic.Int32 }{&calls}, math.NaN(), nil}
		shared[2] = shared

		rows := func(yield func(row, error) bool) {
			if yield(row{[]int{0}, shared}, nil) {
				yield(row{[]int{0}, shared}, nil)
			}
		}
		failOnce := func(_ context.Context, _ string, r row) error {
			calls.Add(1)
			r.tries[0]++
			if r.tries[0] == 1 {
				return errClosed
			}
			return nil
		}

		err := j.handle(func(ctx context.Context) error { return profiler.Each(ctx, "post", rows, 1, failOnce) })
		j.wantEnd(err, "done")
	})
}

func TestItemWithAMutexMayChangeBeforeItsPartBegins(t *testing.T) {
	type pool struct {
		mu   sync.Mutex
		idle []int
	}

	withFileJob(t, func(j *fileJob) {
		used := make(chan struct{})
		j.cluster.BeforeCommit = func() error { <-used; return nil }

		pools := func(yield func(*pool, error) bool) {
			first := &pool{idle: []int{1}}
			_ = yield(first, nil) && yield(new(pool), nil)

			first.mu.Lock()
			defer first.mu.Unlock()
			first.idle[0]++
			close(used)
		}
		err := j.handle(func(ctx context.Context) error {
			return profiler.Each(ctx, "post", pools, 2, func(context.Context, string, *pool) error { return nil })
		})
		j.wantEnd(err, "done")
	})
}

// rowRef is an item that refers to one row of a shared table.
type rowRef struct {
	table []int
	index int
}

func (r rowRef) MarshalText() ([]byte, error) { return fmt.Append(nil, r.table[r.index]), nil }

func TestEachDoesNotReadTheSlicesOfAnItemWithItsOwnText(t *testing.T) {
	withFileJob(t, func(j *fileJob) {
		filled := make(chan struct{})
		j.cluster.BeforeCommit = func() error { <-filled; return nil }

		rows := func(yield func(rowRef, error) bool) {
			table := []int{1, 0}
			yield(rowRef{table, 0}, nil)
			table[1] = 2
			close(filled)
			yield(rowRef{table, 1}, nil)
		}
		err := j.handle(func(ctx context.Context) error {
			return profiler.Each(ctx, "post", rows, 2, func(context.Context, string, rowRef) error { return nil })
		})
		j.wantEnd(err, "done")
	})
}
