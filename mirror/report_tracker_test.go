package mirror

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/profiler"
)

// hooks are steps to make events of.
type hooks struct {
	orders, other, validate, publish, audit *profiler.Step
}

func newHooks(t testing.TB) hooks {
	t.Helper()
	p, err := profiler.New(profiler.Config{})
	if err != nil {
		t.Fatal(err)
	}
	return hooks{p.Workflow("orders"), p.Workflow("other"), p.Service("validate"), p.Producer("publish", profiler.Fence()), p.Producer("audit")}
}

// at is an event of message m at that many ms.
func at(ms int, s *profiler.Step, order uint32, phase profiler.Phase, took int) profiler.Event {
	e := profiler.Event{
		ID: "m", Step: s, At: time.Duration(ms) * time.Millisecond, Took: time.Duration(took) * time.Millisecond,
		Order: order, Flight: 1, Attempt: 1, Phase: phase,
	}
	if order > 1 {
		e.Parent = 1
	}
	if phase == profiler.Failed {
		e.Detail = &profiler.Detail{Err: "no stock"}
	}
	return e
}

// again is an event of the next time that the message is in flight.
func again(e profiler.Event) profiler.Event {
	e.Flight++
	return e
}

// goesOn is the end of a workflow while another one with its message runs.
func goesOn(e profiler.Event) profiler.Event {
	e.Parent, e.Message = 0, profiler.Started
	return e
}

// alone is an event of a fenced step outside of any workflow.
func alone(e profiler.Event) profiler.Event {
	if e.Order = 1; e.Phase != profiler.Started {
		e.Message = e.Phase
	}
	return e
}

// told is a message in a line.
func told(m Message) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%v %s/%s %d", m.State, m.Workflow, m.Step, m.Attempts)
	for _, s := range m.Steps {
		fmt.Fprintf(&b, " %s:%v#%d@%d", s.Name, s.Phase, s.Order, s.Attempt)
	}
	if m.Error != "" {
		b.WriteString(" " + m.Error)
	}
	return b.String()
}

// tape plays events to a tracker whose cache is a map.
type tape struct {
	tracker tracker
	cache   map[string]Message
	dirty   []*flight
}

func newTape() *tape {
	t := &tape{cache: map[string]Message{}}
	t.tracker = tracker{
		flights:     map[string]*flight{},
		loadMessage: func(id string) (Message, bool) { m, ok := t.cache[id]; return m, ok },
	}
	return t
}

func (t *tape) observe(events ...profiler.Event) {
	for i := range events {
		if f := t.tracker.apply(&events[i]); f != nil {
			t.dirty = append(t.dirty, f)
		}
	}
	t.write()
}

func (t *tape) write() {
	for _, f := range t.dirty {
		if t.tracker.flights[f.ID] != f {
			continue
		}
		t.cache[f.ID] = f.message(nil)
		if f.hasEnded {
			delete(t.tracker.flights, f.ID)
		}
	}
	t.dirty = nil
}

func (t *tape) fence(e profiler.Event) bool {
	f, ok := t.tracker.startFenced(&e)
	t.dirty = append(t.dirty, f)
	t.write()
	return ok
}

func (t *tape) answer(e profiler.Event, agreed bool) {
	if f := t.tracker.recordFenceResult(&e, agreed); f != nil {
		t.dirty = append(t.dirty, f)
		t.write()
	}
}

func TestBook(t *testing.T) {
	h := newHooks(t)
	const start, done, failed = profiler.Started, profiler.Completed, profiler.Failed
	begin := at(1, h.orders, 1, start, 0)
	for _, tt := range []struct {
		name string
		play func(p *tape)
		want string // of message m in the cache
	}{
		{"begun", func(p *tape) { p.observe(begin) }, "in-flight orders/orders 1"},
		{"begun and ended in one event", func(p *tape) { p.observe(at(5, h.orders, 1, done, 4)) }, "done orders/orders 1"},
		{"failed", func(p *tape) { p.observe(begin, at(5, h.orders, 1, failed, 4)) }, "failed orders/orders 1 no stock"},
		{"panicked", func(p *tape) {
			e := at(5, h.orders, 1, profiler.Panicked, 4)
			e.Detail = &profiler.Detail{Err: "panic: boom"}
			p.observe(begin, e)
		}, "failed orders/orders 1 panic: boom"},
		{"exited", func(p *tape) { p.observe(begin, at(5, h.orders, 1, profiler.Exited, 4)) }, "failed orders/orders 1 exited"},
		{"an open service", func(p *tape) { p.observe(begin, at(2, h.validate, 2, start, 0)) }, "in-flight orders/validate 1 validate:started#2@1"},
		{"an ended service", func(p *tape) {
			p.observe(begin, at(2, h.validate, 2, start, 0), at(3, h.validate, 2, done, 1))
		}, "in-flight orders/validate 1"},
		{"short steps", func(p *tape) { p.observe(begin, at(3, h.validate, 2, done, 1), at(4, h.audit, 3, done, 1)) },
			"in-flight orders/audit 1 audit:completed#3@1"},
		{"a short step behind the fence that overtook it", func(p *tape) {
			p.observe(begin)
			p.fence(at(3, h.publish, 3, start, 0))
			p.observe(at(2, h.validate, 2, done, 1), at(3, h.publish, 3, start, 0))
		}, "in-flight orders/publish 1 publish:started#3@1"},
		{"a service that began before the fence that overtook it", func(p *tape) {
			p.observe(begin)
			p.fence(at(3, h.publish, 3, start, 0))
			p.observe(at(2, h.validate, 2, start, 0), at(3, h.publish, 3, start, 0))
		}, "in-flight orders/publish 1 publish:started#3@1 validate:started#2@1"},
		{"a producer that failed is a doubt", func(p *tape) {
			p.observe(begin, at(2, h.audit, 2, start, 0), at(3, h.audit, 2, failed, 1))
		}, "in-flight orders/audit 1 audit:failed#2@1 no stock"},
		{"all of it in one batch", func(p *tape) {
			p.observe(begin, at(3, h.validate, 2, done, 1), at(3, h.publish, 3, start, 0), at(4, h.publish, 3, done, 1), at(5, h.orders, 1, done, 4))
		}, "done orders/publish 1"},
		{"late steps", func(p *tape) {
			p.observe(begin, at(5, h.orders, 1, done, 4), at(6, h.validate, 2, start, 0), at(7, h.validate, 2, done, 1), at(8, h.audit, 3, done, 1))
			p.observe(at(9, h.audit, 4, start, 0))
		}, "done orders/orders 1"},
		{"steps of a message that no workflow opened", func(p *tape) { p.observe(at(6, h.validate, 0, start, 0), at(7, h.audit, 0, done, 1)) }, "nothing"},
		{"a workflow in a workflow is a step", func(p *tape) {
			p.observe(begin, at(2, h.other, 2, start, 0))
		}, "in-flight orders/other 1 other:started#2@1"},

		{"a fence goes before the workflow's start", func(p *tape) {
			p.fence(at(2, h.publish, 2, start, 0))
		}, "in-flight /publish 1 publish:started#2@1"},
		{"and the start comes", func(p *tape) {
			p.fence(at(2, h.publish, 2, start, 0))
			p.observe(begin, at(2, h.publish, 2, start, 0))
		}, "in-flight orders/publish 1 publish:started#2@1"},
		{"and all the rest", func(p *tape) {
			p.fence(at(2, h.publish, 2, start, 0))
			p.observe(begin, at(2, h.publish, 2, start, 0), at(3, h.publish, 2, done, 1))
		}, "in-flight orders/publish 1 publish:completed#2@1"},
		{"its start and end are one event", func(p *tape) {
			p.fence(at(2, h.publish, 2, start, 0))
			p.observe(begin, at(3, h.publish, 2, done, 1))
		}, "in-flight orders/publish 1 publish:completed#2@1"},
		{"a fence goes before the end of an earlier run", func(p *tape) {
			p.observe(begin, at(2, h.audit, 2, done, 1))
			p.fence(again(at(12, h.publish, 2, start, 0)))
			p.observe(at(5, h.orders, 1, done, 4))
		}, "in-flight orders/publish 2 publish:started#2@2"},
		{"and the run goes on", func(p *tape) {
			p.observe(begin, at(2, h.audit, 2, done, 1))
			p.fence(again(at(12, h.publish, 2, start, 0)))
			p.observe(at(5, h.orders, 1, done, 4), again(at(11, h.orders, 1, start, 0)), again(at(12, h.publish, 2, start, 0)))
		}, "in-flight orders/publish 2 publish:started#2@2"},
		{"a fence in the run after one that failed", func(p *tape) {
			p.observe(begin, at(2, h.audit, 2, done, 1), at(3, h.validate, 3, start, 0))
			p.fence(again(at(12, h.publish, 2, start, 0)))
			p.observe(at(5, h.orders, 1, failed, 4), again(at(11, h.orders, 1, start, 0)))
		}, "in-flight orders/publish 2 audit:completed#2@1 publish:started#2@2 no stock"},
		{"a fence goes before all of an earlier run", func(p *tape) {
			p.fence(again(at(12, h.publish, 2, start, 0)))
			p.observe(begin, at(2, h.audit, 2, done, 1), at(5, h.orders, 1, failed, 4), again(at(11, h.orders, 1, start, 0)))
		}, "in-flight orders/publish 2 publish:started#2@2 audit:completed#2@1 no stock"},
		{"a fence outside of any workflow", func(p *tape) {
			p.fence(alone(at(2, h.publish, 0, start, 0)))
			p.observe(alone(at(2, h.publish, 0, start, 0)), alone(at(3, h.publish, 0, done, 1)))
		}, "done /publish 1"},
		{"one that failed", func(p *tape) {
			p.fence(alone(at(2, h.publish, 0, start, 0)))
			p.observe(alone(at(3, h.publish, 0, failed, 1)))
		}, "failed /publish 1 publish:failed#1@1 no stock"},
		{"one that a workflow overtakes", func(p *tape) {
			p.fence(alone(at(2, h.publish, 0, start, 0)))
			p.observe(again(begin), alone(at(3, h.publish, 0, done, 1)))
		}, "in-flight orders/orders 2"},
		{"a fence in a workflow whose start was lost", func(p *tape) {
			e := at(2, h.publish, 2, start, 0)
			p.fence(e)
			p.observe(e, at(3, h.publish, 2, done, 1))
		}, "in-flight /publish 1 publish:completed#2@1"},
		{"and the workflow ends", func(p *tape) {
			e := at(2, h.publish, 2, start, 0)
			p.fence(e)
			p.observe(e, at(3, h.publish, 2, done, 1), at(5, h.orders, 1, done, 4))
		}, "done orders/publish 1"},
		{"the lost start is of the run after one that was heard", func(p *tape) {
			p.observe(begin)
			p.fence(again(at(12, h.publish, 2, start, 0)))
			p.observe(at(5, h.orders, 1, done, 4), again(at(13, h.publish, 2, done, 1)))
		}, "in-flight orders/publish 2 publish:completed#2@2"},
		{"a fence that was refused", func(p *tape) {
			e := at(2, h.publish, 2, start, 0)
			p.fence(e)
			p.answer(e, false)
			end := at(3, h.publish, 2, failed, 1)
			end.Message = start
			p.observe(begin, e, end)
		}, "in-flight orders/publish 1 no stock"},
		{"one in a workflow whose start was lost", func(p *tape) {
			e := at(2, h.publish, 2, start, 0)
			p.fence(e)
			p.answer(e, false)
			end := at(3, h.publish, 2, failed, 1)
			end.Message = start
			p.observe(end)
		}, "in-flight /publish 1 no stock"},
		{"one outside of any workflow", func(p *tape) {
			e := alone(at(2, h.publish, 0, start, 0))
			p.fence(e)
			p.answer(e, false)
			p.observe(alone(at(3, h.publish, 0, failed, 1)))
		}, "failed /publish 1 no stock"},
		{"one that had agreed and is asked again", func(p *tape) {
			e := at(2, h.publish, 2, start, 0)
			p.fence(e)
			p.answer(e, true)
			p.fence(e)
			p.answer(e, false)
			p.observe(begin, e)
		}, "in-flight orders/publish 1 publish:started#2@1"},
		{"one that waited when its workflow ended", func(p *tape) {
			e := at(2, h.publish, 2, start, 0)
			p.fence(e)
			p.answer(e, false)
			late := at(6, h.publish, 2, failed, 4)
			late.Message = done
			p.observe(begin, e, goesOn(at(5, h.orders, 1, done, 4)), late)
		}, "done orders/publish 1"},

		{"again after it was done", func(p *tape) {
			p.observe(begin, at(2, h.audit, 2, done, 1), at(5, h.orders, 1, done, 4), again(at(11, h.orders, 1, start, 0)))
		}, "in-flight orders/orders 2"},
		{"again after it failed: what was published is known", func(p *tape) {
			p.observe(begin, at(2, h.audit, 2, done, 1), at(5, h.orders, 1, failed, 4))
			p.observe(again(at(11, h.orders, 1, start, 0)))
		}, "in-flight orders/orders 2 audit:completed#2@1 no stock"},
		{"again after a predecessor's death", func(p *tape) {
			p.cache["m"] = Message{ID: "m", State: InFlight, Workflow: "orders", Step: "publish", Attempts: 7, Steps: []Step{
				{"validate", profiler.Service, start, 2, 7}, {"publish", profiler.Producer, start, 3, 7},
			}}
			p.observe(begin, at(2, h.publish, 2, start, 0))
		}, "in-flight orders/publish 8 publish:started#3@7 publish:started#2@8"},
		{"and done", func(p *tape) {
			p.cache["m"] = Message{ID: "m", State: InFlight, Attempts: 7, Steps: []Step{{"publish", profiler.Producer, start, 3, 7}}}
			p.observe(begin, at(9, h.orders, 1, done, 8))
		}, "done orders/orders 8"},

		{"twice at once, one has ended", func(p *tape) {
			p.observe(begin, goesOn(at(2, h.orders, 2, start, 0)), goesOn(at(5, h.orders, 1, done, 4)))
		}, "in-flight orders/orders 2"},
		{"twice at once, the second is short", func(p *tape) {
			p.observe(begin, goesOn(at(5, h.orders, 2, failed, 1)))
		}, "in-flight orders/orders 2 no stock"},
		{"twice at once, both have ended, one well", func(p *tape) {
			end := goesOn(at(6, h.orders, 2, failed, 4))
			end.Message = done
			p.observe(begin, goesOn(at(2, h.orders, 2, start, 0)), goesOn(at(5, h.orders, 1, done, 4)), end)
		}, "done orders/orders 2"},
		{"twice at once, and the last end looked at the clock before the second start", func(p *tape) {
			p.observe(begin, goesOn(at(5, h.orders, 2, start, 0)), goesOn(at(6, h.orders, 2, done, 1)), at(4, h.orders, 1, done, 3))
		}, "done orders/orders 2"},
		{"twice at once, the first is interrupted", func(p *tape) {
			p.tracker.wasStoppingAt = func(time.Time) bool { return true }
			end := at(6, h.orders, 1, failed, 4)
			end.Message = done
			p.observe(begin, goesOn(at(5, h.orders, 2, done, 1)), end)
		}, "in-flight orders/orders 2 no stock"},
		{"an end that was lost", func(p *tape) {
			p.observe(begin, again(at(11, h.orders, 1, start, 0)), again(at(15, h.orders, 1, done, 4)))
		}, "done orders/orders 2"},
		{"a start that was lost", func(p *tape) {
			p.observe(at(3, h.validate, 2, done, 1), at(5, h.orders, 1, done, 4))
		}, "done orders/orders 1"},

		{"interrupted", func(p *tape) {
			p.tracker.wasStoppingAt = func(time.Time) bool { return true }
			p.observe(begin, at(2, h.validate, 2, start, 0), at(5, h.orders, 1, failed, 4))
		}, "in-flight orders/validate 1 validate:started#2@1 no stock"},
		{"done all the same", func(p *tape) {
			p.tracker.wasStoppingAt = func(time.Time) bool { return true }
			p.observe(begin, at(2, h.validate, 2, start, 0), at(5, h.orders, 1, done, 4))
		}, "done orders/validate 1"},
		{"interrupted, but it went on here", func(p *tape) {
			p.tracker.wasStoppingAt = func(time.Time) bool { return true }
			p.observe(begin, at(2, h.validate, 2, start, 0), at(5, h.orders, 1, failed, 4))
			p.tracker.wasStoppingAt = nil
			p.observe(again(at(11, h.orders, 1, start, 0)))
		}, "in-flight orders/orders 2 no stock"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			p := newTape()
			tt.play(p)
			got := "nothing"
			if m, ok := p.cache["m"]; ok {
				got = told(m)
			}
			if got != tt.want {
				t.Errorf("got  %s\nwant %s", got, tt.want)
			}
			f := p.tracker.flights["m"]
			if f != nil && p.cache["m"].State != InFlight {
				t.Error("it is in flight here, and not in the cache")
			}
		})
	}
}

// A message that publishes without end keeps what fits, and all that is open.
func TestBookBounds(t *testing.T) {
	h := newHooks(t)
	p := newTape()
	p.observe(at(1, h.orders, 1, profiler.Started, 0), at(2, h.audit, 2, profiler.Started, 0))
	for i := range 1000 {
		p.observe(at(10+i, h.audit, uint32(3+i), profiler.Completed, 1))
	}
	m := p.cache["m"]
	if len(m.Steps) != 1+maxEndedSteps || m.Steps[0].Order != 2 || m.Steps[maxEndedSteps].Order != 1002 {
		t.Errorf("%d steps, %+v … %+v; want the open one and the last %d",
			len(m.Steps), m.Steps[0], m.Steps[len(m.Steps)-1], maxEndedSteps)
	}

	p.observe(at(1100, h.publish, 1100, profiler.Failed, 1), at(1101, h.publish, 1101, profiler.Completed, 1))
	if len(m.Steps) != 1+maxEndedSteps {
		t.Error("others push it out")
	}

	for i := range 100 {
		p.observe(at(1200+i, h.audit, uint32(1200+i), profiler.Completed, 1))
	}
	if m := p.cache["m"]; len(m.Steps) != 1+maxEndedSteps || !m.Doubt("publish") ||
		!m.Published("publish") || !m.Published("audit") {
		t.Errorf("after many other publishes %d steps are known, without what became of the first: %+v", len(m.Steps), m.Steps)
	}

	open := 0
	for i := range 1000 {
		if p.fence(at(2000+i, h.publish, uint32(2000+i), profiler.Started, 0)) {
			open++
		}
	}
	if m := p.cache["m"]; len(m.Steps) > MaxSteps || open != maxOpenSteps-1-maxEndedSteps {
		t.Errorf("%d fences of 1000 found room, %d steps in all", open, len(m.Steps))
	}

	if _, err := p.cache["m"].MarshalBinary(); err != nil {
		t.Error(err)
	}
}

// A workflow fails, and both its name and its error are too long for a cache entry. The message is still stored.
func TestTrackerTruncatesLongNamesAndErrors(t *testing.T) {
	prof, err := profiler.New(profiler.Config{})
	if err != nil {
		t.Fatal(err)
	}
	tooLong := strings.Repeat("x", 2*MaxError)

	master := newTape()
	master.observe(profiler.Event{
		ID:      "o-17",
		Step:    prof.Workflow(tooLong),
		Phase:   profiler.Failed,
		Detail:  &profiler.Detail{Err: tooLong},
		Order:   1,
		Flight:  1,
		Attempt: 1,
	})

	stored := master.cache["o-17"]
	if got := len(stored.Workflow); got != MaxName {
		t.Errorf("length of the workflow's name = %d, want %d", got, MaxName)
	}
	if got := len(stored.Step); got != MaxName {
		t.Errorf("length of the step's name = %d, want %d", got, MaxName)
	}
	if got := len(stored.Error); got != MaxError {
		t.Errorf("length of the error = %d, want %d", got, MaxError)
	}
	if _, err := stored.MarshalBinary(); err != nil {
		t.Errorf("encoding the message for the cache: %v", err)
	}
}
