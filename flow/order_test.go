package flow_test

import (
	"context"
	"slices"
	"strconv"
	"sync"
	"testing"

	"github.com/interlok-ha/interlok-ha/flow"
)

func TestOrderOutlivesItsMaster(t *testing.T) {
	var mu sync.Mutex
	var calls []int
	hangs := make(chan struct{})
	board := flow.Define("board", func(ctx context.Context, n int) (bool, error) {
		return flow.Step(ctx, "post", func(ctx context.Context) (bool, error) {
			mu.Lock()
			calls = append(calls, n)
			isFirst := len(calls) == 1
			mu.Unlock()

			if isFirst {
				close(hangs)
				<-ctx.Done()
			}
			return true, ctx.Err()
		})
	}, flow.OrderBy(func(int) string { return "page" }))
	submit := func(numbers ...int) {
		for _, n := range numbers {
			if err := board.Submit(t.Context(), strconv.Itoa(n), n); err != nil {
				t.Fatal(err)
			}
		}
	}

	c := cluster(t, 3, board)
	submit(5, 4, 3)
	<-hangs
	c.Master().Crash()
	submit(2, 1)

	_, err := board.Wait(t.Context(), "1")
	mu.Lock()
	defer mu.Unlock()
	if want := []int{5, 5, 4, 3, 2, 1}; err != nil || !slices.Equal(calls, want) {
		t.Errorf("the calls are %v, and the error is %v, want %v", calls, err, want)
	}
}
