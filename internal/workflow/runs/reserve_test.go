package runs

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/test/effort"
)

// pageBytes is the size of a large result. The time of these tests follows the bytes that they store.
const pageBytes = 33_000

// fetching returns code that stores some pages, two at a time, and pauses after each.
func fetching(pages int, pause time.Duration) part {
	return func(ctx context.Context) error {
		_, err := flow.Map(ctx, make([]int, pages), 2, func(ctx context.Context, _ int) (int, error) {
			_, err := flow.Step(ctx, "fetch", func(context.Context) (string, error) {
				return strings.Repeat("p", pageBytes), nil
			})
			return 0, cmp.Or(err, flow.Sleep(ctx, pause))
		})
		return err
	}
}

// narrow leaves the runs 2.5 MiB of the 7.5 MiB that the smallest cache has for entries.
func (l *lab) narrow() {
	value := make([]byte, 512<<10)
	for i := range 10 {
		if _, err := l.master().store.put(l.t.Context(), fmt.Sprint("other", i), value, true); err != nil {
			l.t.Fatal(err)
		}
	}
}

// crowd starts runs that first sleep, so that all are accepted, and narrows their memory.
func crowd(t *testing.T, n, concurrency int, code part, others ...flow.Definition) (_ *lab, ended *atomic.Int64) {
	ended = new(atomic.Int64)
	count := do("count", func(context.Context) error { ended.Add(1); return nil })
	w := define("w", seq(nap, code, count), flow.Concurrency(concurrency))
	l := newLabWith(t, 16<<20, 1, nil, append(others, w)...)
	for i := range n {
		l.must(w.Start(t.Context(), strconv.Itoa(i), 0))
	}
	l.narrow()
	time.Sleep(time.Minute)
	return l, ended
}

func TestRunsThatOutgrowTheMemoryTogetherAllEnd(t *testing.T) {
	const runs = 36
	child := define("c", fetching(2, 2*time.Second))
	call := func(ctx context.Context) error { _, err := child.Call(ctx, 0); return err }
	page := flow.Define("page", func(ctx context.Context, _ int) (string, error) {
		return strings.Repeat("p", pageBytes), flow.Sleep(ctx, time.Second)
	})
	collect := func(ctx context.Context) error { _, err := page.Call(ctx, 0); return err }
	for name, c := range map[string]struct {
		code        part
		concurrency int
		fault       string
	}{
		"with pauses":      {fetching(4, 2*time.Second), 64, ""},
		"without pauses":   {fetching(4, 0), 64, ""},
		"with few slots":   {fetching(4, 2*time.Second), 3, ""},
		"with one slot":    {fetching(4, time.Second), 1, ""},
		"with children":    {seq(fetching(2, 0), call, fetching(1, 0)), 64, ""},
		"with collectors":  {seq(collect, collect, collect, collect), 64, ""},
		"with a hand-over": {fetching(4, 2*time.Second), 64, handsOver},
	} {
		if c.fault == "" && !effort.Thorough() {
			continue
		}
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l, ended := crowd(t, runs, c.concurrency, c.code, child, page)
				if time.Sleep(3 * time.Second); c.fault != "" {
					if advice := fmt.Sprint(l.master().Advice()); !strings.Contains(advice, "nearly full") {
						t.Errorf("the advice is %s", advice)
					}
					l.struck <- c.fault
				}
				for range 12 {
					time.Sleep(10 * time.Second)
					l.expectProblem("workflow", false)
				}
				if ended.Load() != runs || l.master().current().bytes != 0 || len(l.master().Advice()) > 0 {
					t.Errorf("%d runs have ended: %v", ended.Load(), l.master().Advice())
				}
			})
		})
	}
}

func TestOlderRunsThatPollLetTheOthersEnd(t *testing.T) {
	effort.Bulky(t)
	for _, every := range []time.Duration{time.Second / 2, 30 * time.Second} {
		t.Run(every.String(), func(t *testing.T) { outgrowBehindPollers(t, every) })
	}
}

func outgrowBehindPollers(t *testing.T, every time.Duration) {
	const runs, pollers = 36, 3
	synctest.Test(t, func(t *testing.T) {
		var ended, seen atomic.Int64
		count := do("count", func(context.Context) error { ended.Add(1); return nil })
		w := define("w", seq(nap, fetching(4, 2*time.Second), count))
		poller := define("poller", func(ctx context.Context) error {
			for {
				n, err := flow.Step(ctx, "look", func(context.Context) (int64, error) { return ended.Load(), nil })
				if n == runs {
					seen.Add(1)
					return nil
				}
				if err := cmp.Or(err, flow.Sleep(ctx, every)); err != nil {
					return err
				}
			}
		})
		l := newLabWith(t, 16<<20, 1, nil, w, poller)
		for i := range pollers {
			l.must(poller.Start(t.Context(), strconv.Itoa(i), 0))
		}
		time.Sleep(60 * every) // small runs need no place
		for i := range runs {
			l.must(w.Start(t.Context(), strconv.Itoa(i), 0))
		}
		l.narrow()
		for i := 0; i < 30 && seen.Load() < pollers; i++ {
			time.Sleep(10 * time.Second)
		}
		if seen.Load() != pollers {
			t.Errorf("%d runs and %d pollers have ended", ended.Load(), seen.Load())
		}
	})
}

func TestMemoryThatWaitingRunsHoldIsAProblem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, _ := crowd(t, 36, 64, seq(fetching(3, 0), func(ctx context.Context) error {
			_, err := flow.Signal[int]("approved").Receive(ctx, flow.Forever)
			return err
		}))
		time.Sleep(50 * time.Second)
		l.expectProblem("cannot save their progress", true)
	})
}

// Package ha ends a term only when Serve has returned.
func TestProgramStopsWhileAResultCannotBeCommitted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, _ := crowd(t, 1, 1, fetching(90, 0))
		time.Sleep(20 * time.Second)
		l.expectProblem("cannot save their progress", true)
		old := l.master()
		l.struck <- handsOver
		if time.Sleep(5 * time.Second); l.master() == old {
			t.Error("the handover has not ended")
			old.End()
		}
	})
}
