package ha_test

import (
	"context"
	"slices"
	"testing"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/test/system"
)

func TestEachContinuesAfterAHandoverAndACrash(t *testing.T) {
	system.Bulky(t)
	system.MostlyWaits(t)
	c, terms := deliveringCluster(t)
	master := c.Master()
	rows := func(yield func(int, error) bool) {
		for i := 1; i <= 5; i++ {
			if !yield(i, nil) {
				return
			}
		}
	}

	// deliver delivers the file in the next term, and ends that term during the row last.
	var posted []int
	deliver := func(last int, endTerm func()) error {
		p := <-terms
		reached := make(chan struct{})
		post := func(ctx context.Context, _ string, row int) error {
			posted = append(posted, row)
			if row == last {
				close(reached)
				<-p.ctx.Done()
			}
			return ctx.Err()
		}

		ended := make(chan error)
		handle := func(ctx context.Context) error { return profiler.Each(ctx, "post", rows, 1, post) }
		go func() { ended <- p.Workflow("files", profiler.Attempts(1)).Deliver(p.ctx, "f", handle) }()
		select {
		case <-reached:
			endTerm()
			return <-ended
		case err := <-ended:
			return err
		}
	}

	handedOver := deliver(2, func() { master = c.HandOver() })
	crashed := deliver(4, master.Crash)
	err := deliver(0, nil)
	if want := []int{1, 2, 3, 4, 4, 5}; err != nil || !slices.Equal(posted, want) {
		t.Errorf("the rows are %v, want %v; the errors are %v, %v and %v", posted, want, handedOver, crashed, err)
	}
}
