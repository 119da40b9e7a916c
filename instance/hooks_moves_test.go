package instance

import (
	"context"
	"errors"
	"slices"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/mirror"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// What a program of TestHooksModel does, to an instance and to the truth.

// hear runs hooks of a message and says how many of its events were dropped, and
// whether the message is not told of.
func (w *hooksWorld) hear(id string, hooks func()) (dropped uint64, untold bool) {
	p := w.master.profiler
	before := p.Stats()
	hooks()
	after := p.Stats()
	if dropped = after.Dropped - before.Dropped; dropped > 0 {
		w.count["dropped"]++
		w.truth[id].vague = true
	}
	if untold = after.Untold > before.Untold; untold {
		w.count["untold"]++
	}
	return dropped, untold
}

// begin begins a workflow.
func (w *hooksWorld) begin(id string) *hooksRun {
	r := &hooksRun{id: id}
	m := w.truth[id]
	m.wrapped = true
	if m.runs > 0 {
		w.count["twice at once"]++
	}
	var options []profiler.StepOption
	fenced := !w.asking && w.chance(4)
	if fenced {
		options = append(options, profiler.Fence())
	}
	w.note("begin %s, fence %v", id, fenced)
	m.begin(w.hear(id, func() {
		r.ctx, r.span = w.master.profiler.Workflow("orders", options...).Begin(context.Background(), id)
	}))
	r.begun = m.begun
	if fenced {
		w.agreed(id, "")
		r.ctx = context.WithoutCancel(r.ctx) // its steps may go on when it has ended
	}
	w.runs = append(w.runs, r)
	return r
}

func (w *hooksWorld) end(r *hooksRun, completed bool) {
	w.note("end %s, completed %v", r.id, completed)
	dropped, _ := w.hear(r.id, func() { r.span.End(outcome(completed)) })
	w.runs = slices.DeleteFunc(w.runs, func(o *hooksRun) bool { return o == r })
	m := w.truth[r.id]
	m.end(completed, w.ended, dropped == 0)
	if m.runs == 0 && m.asked > 0 {
		w.count["ended while its fence waited"]++
	}
}

func outcome(completed bool) *error {
	var err error
	if !completed {
		err = errors.New("no stock")
	}
	return &err
}

func (w *hooksWorld) beginStep(r *hooksRun, name string) {
	m := w.truth[r.id]
	if name == "publish" && !w.asking {
		for w.fence(r); len(r.steps) > 0 && slices.Contains(w.runs, r) && w.chance(2); w.fence(r) { // one step may publish several times
			w.endStep(r, w.chance(2))
		}
		if len(r.steps) > 0 && w.chance(4) {
			w.crash()
		}
		return
	}
	w.note("begin %s of %s", name, r.id)
	s := openStep{truthStep: m.step(name)}
	w.hear(r.id, func() {
		if name == "validate" {
			_, s.span = w.master.profiler.Service(name).Begin(r.ctx, "")
		} else {
			_, s.span = w.master.profiler.Producer(name).Begin(context.Background(), r.id)
		}
	})
	r.steps = append(r.steps, s)
}

// fence begins a fenced producer. The guard may be closed before the slave is
// asked, or when it has answered; and the program may go on meanwhile.
func (w *hooksWorld) fence(r *hooksRun) {
	m := w.truth[r.id]
	w.master.looks = one(w, [][]bool{nil, nil, nil, {false}, {true, false}})
	refused, asked := len(w.master.looks) > 0, len(w.master.looks) != 1
	w.note("fence of %s, guard %v", r.id, w.master.looks)
	w.count["fence"]++
	if !m.untold && w.chance(3) {
		w.master.during = func() {
			w.asking = true
			for range 1 + w.rng.IntN(4) {
				w.step()
			}
			w.asking = false
			w.note("the fence answers")
		}
		w.master.early = w.chance(2)
	}
	s := openStep{truthStep: m.step("publish")}
	s.never = refused
	m.asked++
	var run context.Context
	w.hear(r.id, func() {
		run, s.span = w.master.profiler.Producer("publish", profiler.Fence()).Begin(r.ctx, "")
	})
	m.asked--
	if agreed := run.Err() == nil; agreed != (!refused && m.runs > 0) {
		w.t.Errorf("fence of %s: %v, with %d workflows under way", r.id, context.Cause(run), m.runs)
	} else if !agreed {
		w.count["refused"]++
		m.refused = true
		if !refused { // its workflows have ended by themselves while it waited, so the message may count as failed
			m.inherited = false
		}
		m.drop(s.truthStep)
		if m.untold && asked {
			m.untold = false
			m.set(mirror.InFlight)
		}
		m.maybe = m.untold
		m.close(false, true)
		return
	}
	w.agreed(r.id, "publish")
	s.begun = m.begun
	r.steps = append(r.steps, s)
}

// agreed checks that the slave knows of a fenced step before it runs: of the
// producer of that name, or of a workflow.
func (w *hooksWorld) agreed(id, producer string) {
	m := w.truth[id]
	m.untold, m.refused = false, false
	m.set(mirror.InFlight)
	m.was = []mirror.State{mirror.InFlight}
	if msg, _ := w.other().mirror.Get(id); msg.State != mirror.InFlight || producer != "" && !msg.Doubt(producer) {
		w.t.Errorf("%s is about to work, and its successor knows %+v", id, msg)
	}
}

func (w *hooksWorld) endStep(r *hooksRun, completed bool) {
	if len(r.steps) == 0 {
		return
	}
	i := w.rng.IntN(len(r.steps))
	s := r.steps[i]
	w.note("end %s of %s, completed %v", s.name, r.id, completed)
	w.hear(r.id, func() { s.span.End(outcome(completed)) })
	w.truth[r.id].stop(s.truthStep, completed)
	r.steps, r.ended = slices.Delete(r.steps, i, i+1), append(r.ended, s.truthStep)
}

// post reports a step over HTTP or the stream.
func (w *hooksWorld) post(id, kind, name, phase string, fence bool) {
	fence = fence && !w.asking
	w.note("post %s %s %s, fence %v", id, name, phase, fence)
	m, p := w.truth[id], w.posted[id]
	m.posted = true
	var err error
	dropped, untold := w.hear(id, func() {
		err = w.report(admin.Step{ID: id, Kind: kind, Step: name, Phase: phase, Fence: fence})
	})
	if (err != nil) != (fence && p == nil) {
		w.t.Errorf("post: %v", err)
	}
	completed := phase == admin.StepCompleted
	switch {
	case kind == admin.StepWorkflow && phase == admin.StepStarted:
		m.begin(dropped, untold)
		w.posted[id] = &postedRun{steps: map[string]*truthStep{}}
		if p != nil { // the worker died
			if s := p.steps["validate"]; s != nil {
				m.stop(s, false)
			}
			m.end(false, false, true)
		}
	case kind == admin.StepWorkflow:
		if p == nil {
			m.begin(dropped, untold)
		}
		if untold {
			dropped-- // its start
		}
		delete(w.posted, id)
		m.end(completed, false, dropped == 0)
	case p == nil: // late
	case phase == admin.StepStarted:
		if p.steps[name] == nil {
			p.steps[name] = m.step(name)
		}
		if fence {
			w.agreed(id, name)
		}
	default:
		s := p.steps[name]
		if s == nil {
			s = m.step(name)
		}
		delete(p.steps, name)
		m.stop(s, completed)
	}
}

// flood fills the buffers of all messages while nobody empties them.
func (w *hooksWorld) flood() {
	w.note("flood")
	for _, id := range w.ids {
		for dropped := uint64(0); dropped == 0; {
			dropped, _ = w.hear(id, func() {
				_ = w.master.profiler.Service("validate").Do(context.Background(), id, func(context.Context) error { return nil })
			})
		}
	}
}

// flush waits until all that was told is written, and looks at it.
func (w *hooksWorld) flush() {
	w.note("flush")
	w.master.listen()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if err := errors.Join(w.master.profiler.Flush(ctx), w.master.cache.Flush(ctx)); err != nil {
		w.t.Error(err)
	}
	for _, m := range w.truth {
		m.flushed()
	}
	w.look(true)
}

// look compares what each instance would know as a successor.
func (w *hooksWorld) look(flushed bool) {
	synctest.Wait()
	for _, m := range w.members {
		listed := map[string]bool{}
		for _, msg := range m.mirror.InFlight() {
			listed[msg.ID] = true
		}
		for _, id := range w.ids {
			msg, known := m.mirror.Get(id)
			if wrong := w.truth[id].differs(msg, known, m.mirror.Seen(id), listed[id], flushed); wrong != "" {
				w.t.Errorf("%s, as %s knows it: %s", id, m.name, wrong)
			}
		}
	}
}

// crash lets the other instance succeed with what it has.
func (w *hooksWorld) crash() {
	w.note("crash")
	w.count["crash"]++
	old := w.master
	w.promote(w.other())
	old.steps.Forget()
	old.listen()
	if err := old.profiler.Flush(context.Background()); err != nil {
		w.t.Error(err)
	}
	for _, r := range w.runs {
		w.unsettled(r)
	}
	w.zombies[old] = append(w.zombies[old], w.runs...)
	w.runs = nil
	clear(w.posted)
	w.look(false)
	for id := range w.truth { // what it had not told is lost with it
		msg, _ := w.master.mirror.Get(id)
		m := &truth{state: msg.State, shown: msg.State, was: []mirror.State{msg.State}}
		for _, s := range msg.Steps {
			m.steps = append(m.steps, &truthStep{name: s.Name, phase: s.Phase, late: true})
		}
		m.wrapped, m.posted, m.mayKeepDoubt = w.truth[id].wrapped, w.truth[id].posted, w.truth[id].mayKeepDoubt
		w.truth[id] = m
	}
}

// unsettled checks that the new master takes no message for settled of which a fence has let
// a publish begin, and nobody knows how that ended; whatever the same step published before.
func (w *hooksWorld) unsettled(r *hooksRun) {
	m := w.truth[r.id]
	for _, s := range r.steps {
		if s.begun != m.begun { // a later workflow may have done it again
			continue
		}
		isDone := func(o *truthStep) bool { return o.name == s.name && o.phase == profiler.Completed }
		isDoneByAnother := func(o *truthStep) bool { return isDone(o) && !slices.Contains(r.ended, o) }
		if r.begun != m.begun && slices.ContainsFunc(m.steps, isDoneByAnother) {
			continue // a later workflow may have overtaken this one, and done it already
		}
		if slices.ContainsFunc(m.steps, isDone) {
			w.count["published, and begun again"]++
		}
		if msg, _ := w.master.mirror.Get(r.id); !msg.Unsettled() {
			w.t.Errorf("%s has an open publish, and its successor takes it for settled: %+v", r.id, msg)
		}
	}
}

// stopWork ends the work in its own time.
func (w *hooksWorld) stopWork() {
	w.master.listen()
	time.Sleep(time.Microsecond)
	w.master.ending.Begin()
	w.ended = true
	for len(w.runs) > 0 {
		w.end(w.runs[0], w.chance(3))
	}
	for _, id := range w.ids {
		if w.posted[id] != nil {
			w.truth[id].end(false, true, true)
		}
	}
	w.master.steps.Forget()
	clear(w.posted)
	w.ended = false
}

// handOver is a planned change of master.
func (w *hooksWorld) handOver() {
	w.note("hand-over")
	w.count["hand-over"]++
	w.stopWork()
	w.flush()
	w.promote(w.other())
	w.look(true)
}

// restart is what follows when the epoch rises: the work ends, and begins anew
// on the same instance.
func (w *hooksWorld) restart() {
	w.note("restart")
	w.count["restart"]++
	w.stopWork()
	w.epoch++
	if err := w.master.cache.Promote(cache.Reign{Epoch: w.epoch, Instance: w.master.cache.Instance()}); err != nil {
		w.t.Fatal(err)
	}
	w.master.ending.Finish()
	time.Sleep(time.Microsecond)
	w.flush() // new work does not wait for long until what the old one told is written
}
