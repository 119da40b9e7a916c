package flow_test

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/ha"
	"github.com/interlok-ha/interlok-ha/ha/hatest"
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

// BenchmarkOrderInACluster measures the rate of 64 senders on three instances, with a key for each sender and without.
func BenchmarkOrderInACluster(b *testing.B) {
	b.Run("keys=0", func(b *testing.B) { measureSenders(b) })
	b.Run("keys=64", func(b *testing.B) { measureSenders(b, flow.OrderBy(strconv.Itoa)) })
}

func measureSenders(b *testing.B, options ...flow.Option) {
	const senders, runsEach = 64, 50
	board := flow.Define("board", func(ctx context.Context, _ int) (bool, error) {
		return flow.Step(ctx, "post", func(context.Context) (bool, error) { return true, nil })
	}, options...)
	hatest.New(b, 3, ha.Config{Lease: 3 * time.Second, Workflows: []flow.Definition{board}}, nil)

	send := func(round, sender int) (err error) {
		var id string
		for n := range runsEach {
			id = fmt.Sprint(round, "-", sender, "-", n)
			if err := board.Start(b.Context(), id, sender); err != nil {
				return err
			}
		}
		_, err = board.Wait(b.Context(), id)
		return err
	}

	for round := 0; b.Loop(); round++ {
		var all errgroup.Group
		for sender := range senders {
			all.Go(func() error { return send(round, sender) })
		}
		if err := all.Wait(); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(b.N*senders*runsEach)/b.Elapsed().Seconds(), "runs/s")
}
