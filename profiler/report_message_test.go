package profiler_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/profiler"
)

// TestMessageEnds: the last event of a message says how it has ended, and no
// event before it does, however many workflows it had.
func TestMessageEnds(t *testing.T) {
	bad := errors.New("bad")
	for _, test := range []struct {
		name string
		do   func(flow, publish *profiler.Step)
		want string // what ends a workflow, or a message: order, phase, message
	}{
		{"one workflow", func(flow, _ *profiler.Step) {
			_ = flow.Do(context.Background(), "m1", work(bad))
		}, "1 failed"},
		{"the second is short", func(flow, _ *profiler.Step) {
			_, first := flow.Begin(context.Background(), "m1")
			_ = flow.Do(context.Background(), "m1", work(nil))
			first.End(&bad)
		}, "2 completed started, 1 failed completed"},
		{"the second ends last, and is short", func(flow, _ *profiler.Step) {
			_, first := flow.Begin(context.Background(), "m1")
			_, second := flow.Begin(context.Background(), "m1")
			first.End(&bad)
			second.End(nil)
		}, "1 failed started, 2 completed"},
		{"a workflow in a workflow outlives it", func(flow, _ *profiler.Step) {
			ctx, outer := flow.Begin(context.Background(), "m1")
			_, inner := flow.Begin(ctx, "")
			outer.End(nil)
			inner.End(&bad)
		}, "1 completed"},
		{"a workflow in a workflow is a step", func(flow, _ *profiler.Step) {
			_ = flow.Do(context.Background(), "m1", func(ctx context.Context) error {
				_ = flow.Do(ctx, "", work(nil))
				return bad
			})
		}, "1 failed"},
		{"a fence is asked meanwhile", func(flow, publish *profiler.Step) {
			ctx, span := flow.Begin(context.Background(), "m1")
			ctx = context.WithValue(ctx, duringFence{}, func() { span.End(nil) })
			if err := publish.Do(ctx, "", forbidden); !errors.Is(err, profiler.ErrEnded) {
				panic(fmt.Sprint("the workflow ended while its producer waited, and that ran: ", err))
			}
		}, "1 completed started, 2 failed completed"},
		{"a fence alone", func(_, publish *profiler.Step) {
			_ = publish.Do(context.Background(), "m1", work(nil))
		}, "1 completed completed"},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := &fencer{fence: func(ctx context.Context, _ profiler.Event) (context.Context, error) {
					if do, ok := ctx.Value(duringFence{}).(func()); ok {
						do()
					}
					return ctx, nil
				}}

				p := start(t, profiler.Config{Plugins: []profiler.Plugin{&f.tape, asks{f}}})
				synctest.Wait()
				test.do(p.Workflow("orders"), p.Producer("publish", profiler.Fence()))
				flush(t, p)
				var got []string

				for _, e := range f.events {
					if e.Phase != profiler.Started && (e.Message != 0 || e.Parent == 0) {
						line := fmt.Sprint(e.Order, " ", e.Phase)
						if e.Message != 0 {
							line += " " + e.Message.String()
						}
						got = append(got, line)
					}
				}

				if got := strings.Join(got, ", "); got != test.want {
					t.Errorf("ends %s; want %s", got, test.want)
				}
				if s := p.Stats(); s.Open != 0 || p.Running("m1") {
					t.Errorf("%d messages are open", s.Open)
				}
			})
		})
	}
}

// duringFence is the key of what a workflow does while its fence is asked.
type duringFence struct{}

// asks is the fence of a fencer, which hears nothing.
type asks struct{ *fencer }

func (asks) Observe([]profiler.Event) {}

// TestFlights: of two messages with one id the later has the greater number.
func TestFlights(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tp := new(tape)
		p := start(t, profiler.Config{Plugins: []profiler.Plugin{tp}})
		synctest.Wait()
		for range 3 {
			_ = p.Workflow("orders").Do(t.Context(), "m1", func(ctx context.Context) error {
				return p.Service("check").Do(ctx, "", work(nil))
			})
		}
		flush(t, p)
		var flights []uint32
		for _, e := range tp.events {
			flights = append(flights, e.Flight)
		}
		if !slices.IsSorted(flights) || len(slices.Compact(flights)) != 3 {
			t.Errorf("flights %d, want three numbers that rise", flights)
		}
	})
}

// TestNoRoomForStart has a full buffer when a workflow begins. If its message was
// told of before, or is by a fence, so is how that ends.
func TestNoRoomForStart(t *testing.T) {
	for name, first := range map[string]bool{"a second workflow": true, "a fence": false} {
		t.Run(name, func(t *testing.T) {
			tp := new(tape)
			p, err := profiler.New(profiler.Config{Plugins: []profiler.Plugin{tp, agrees{}}, Buffer: 1})
			if err != nil {
				t.Fatal(err)
			}

			flow, check, publish := p.Workflow("orders"), p.Service("check"), p.Producer("publish", profiler.Fence())
			one := profiler.Span{}
			if first {
				_, one = flow.Begin(t.Context(), "m1")
			}
			for range 100 {
				_ = check.Do(t.Context(), "m1", work(nil))
			}

			_ = flow.Do(t.Context(), "m1", func(ctx context.Context) error {
				one.End(nil)
				if first {
					return nil
				}
				return publish.Do(ctx, "", work(nil))
			})

			ctx, cancel := context.WithCancel(t.Context())
			cancel()
			if err := p.Run(ctx); err != nil {
				t.Fatal(err)
			}
			if e := tp.events[len(tp.events)-1]; e.Step != flow || e.Phase != profiler.Completed || e.Message != 0 {
				t.Errorf("the last event is %v %v %v", e.Step, e.Phase, e.Message)
			}
		})
	}
}

// slow is a Fencer that takes its time with each batch.
type slow struct{ tape }

func (s *slow) Observe(batch []profiler.Event) {
	time.Sleep(50 * time.Millisecond)
	s.tape.Observe(batch)
}

func (*slow) Fence(ctx context.Context, _ string, _ profiler.Event) (context.Context, error) {
	return ctx, nil
}

// TestFencerHearsEnds: a Fencer that does not keep up hears of fewer messages,
// but of each how it ended. So does one that hears of a message by its fence.
func TestFencerHearsEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := new(slow)
		p := start(t, profiler.Config{Plugins: []profiler.Plugin{s}, Buffer: 1})
		synctest.Wait()
		flow, check, publish := p.Workflow("orders"), p.Service("check"), p.Producer("publish", profiler.Fence())
		const n = 20_000

		for i := range n {
			_ = flow.Do(t.Context(), fmt.Sprint("m", i), func(ctx context.Context) error {
				for range 5 {
					_ = check.Do(ctx, "", work(nil))
				}
				if i%100 == 0 {
					return publish.Do(ctx, "", work(nil))
				}
				return nil
			})
			time.Sleep(10 * time.Microsecond)
		}

		flush(t, p)
		ended := map[string]bool{}
		for _, e := range s.events {
			ended[e.ID] = ended[e.ID] || e.Step == flow && e.Phase == profiler.Completed
		}

		for id, ended := range ended {
			if !ended {
				t.Errorf("%s began and did not end", id)
			}
		}
		if st := p.Stats(); st.Untold == 0 || st.Dropped == 0 || len(ended) < n/100 || len(ended) == n {
			t.Errorf("heard of %d messages of %d; %+v", len(ended), n, st)
		}
	})
}
