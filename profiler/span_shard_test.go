package profiler

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
)

type deaf struct{}

func (deaf) Observe([]Event) {}

// What has been heard is let go of, and failures are not remembered for ever.
func TestNothingIsKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, err := New(Config{Plugins: []Plugin{deaf{}}})
		if err != nil {
			t.Fatal(err)
		}

		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- p.Run(ctx) }()
		synctest.Wait()
		flow := p.Workflow("orders")
		const n = 20_000

		for i := range n {
			_ = flow.Do(ctx, fmt.Sprint("m", i), func(context.Context) error { return errors.New("no") })
			if i%100 == 0 {
				if err := p.Flush(ctx); err != nil {
					t.Fatal(err)
				}
			}
		}

		cancel()
		if err := <-done; err != nil {
			t.Fatal(err)
		}
		if heard := p.Stats().Events; heard != n {
			t.Errorf("%d events, want %d", heard, n)
		}

		zero := func(name string, events []Event) {
			for _, e := range events[:cap(events)] {
				if e != (Event{}) {
					t.Fatalf("%s still has %v", name, e)
				}
			}
		}

		for i := range p.shards {
			sh := &p.shards[i]
			if len(sh.failed) == 0 || len(sh.failed) > maxFailed || len(sh.open) != 0 {
				t.Errorf("a shard remembers %d failures and %d messages", len(sh.failed), len(sh.open))
			}
			zero("a shard", sh.buf)
			zero("a shard's spare", sh.spare)
		}

		for _, q := range p.queues {
			zero("a queue", q.queue)
			zero("a queue's spare", q.spare)
		}
	})
}

// The number of attempts ends somewhere, and does not begin anew.
func TestManyAttempts(t *testing.T) {
	if got := saturatingInc(1<<16 - 2); got != 1<<16-1 {
		t.Errorf("saturatingInc(65534) = %d, want 65535", got)
	}
	if got := saturatingInc(1<<16 - 1); got != 1<<16-1 {
		t.Errorf("saturatingInc(65535) = %d, want 65535", got)
	}
}

// A span that two goroutines end at once, while both wait for room, ends once.
func TestEndTwiceForWantOfRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, err := New(Config{Overflow: Block, Buffer: 1})
		if err != nil {
			t.Fatal(err)
		}

		flow, check := p.Workflow("orders"), p.Service("check")
		ctx, _, _ := flow.Begin(context.Background(), "m")
		for range 2 * minBuffer {
			_, _, _ = check.Begin(ctx, "")
		}
		_, span, _ := check.Begin(ctx, "") // its start is not told: nobody listens yet
		p.state.Store(running)
		for range 2 {
			go span.End(nil)
		}

		synctest.Wait()
		p.shard("m").swapBuffers(false)
		synctest.Wait()
		_, next, _ := check.Begin(ctx, "")
		next.End(nil)
		if n := len(p.shard("m").swapBuffers(true)); n != 2 {
			t.Errorf("%d events, want 2", n)
		}
	})
}
