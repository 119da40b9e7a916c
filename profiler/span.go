package profiler

import (
	"context"
	"fmt"
	"runtime"
	"time"
)

const (
	panicFlushTimeout = 100 * time.Millisecond // longest time that a panic waits for the plugins to process its event
	longStep          = 100 * time.Microsecond // shortest duration of a step for which End checks whether it panicked
)

// Span is one run of a step with one message. The zero value does nothing. A Span may be copied, but only
// one call of End has an effect: the first one on any of the copies.
type Span struct {
	run *run
	seq uint32 // number of this Span; if run.seq differs, this Span has ended and another one uses run
}

// run holds the state of one Span. The struct is reused after the Span ends, so that a step allocates no
// memory.
type run struct {
	shard *shard // the shard to which the run belongs; never changes

	// These fields describe the current Span, and are overwritten when the struct is reused.
	event   Event    // event for the start of the step, without Detail
	message *message // the message that the step processes; nil: outside of any workflow
	entry   entry    // what the end of the step has to report to the ledger
	index   int32    // index of the start event in the shard's buffer; -1: the start is not reported
	// gen is the value of shard.gen when the start event was added. If that has changed, the event has left the buffer.
	gen uint32

	took            time.Duration // the step's time, if hasDeclaredTime is true
	hasDeclaredTime bool          // whether EndAfter has been called

	seq  uint32 // counts the Spans that have used this run; guarded by sh.mu
	next *run   // next run in the list of unused ones; guarded by sh.mu
}

// acquire returns a run struct for a new Span, from the shard's free list if possible. The argument m is nil
// if the step processes no message. The caller holds sh.mu.
func (sh *shard) acquire(s *Step, m *message, id string, at time.Duration) *run {
	r := sh.free
	if r == nil {
		r = &run{shard: sh}
	} else {
		sh.free = r.next
	}

	r.message = m
	e := &r.event // set the fields one by one, because a whole Event would be copied twice
	e.ID = id
	e.Step = s
	e.At = at
	e.Phase = Started
	e.Attempt = 1
	e.Order = 0
	e.Parent = 0
	e.Flight = 0

	if m != nil {
		m.order++
		e.Order = m.order
		e.Flight = m.flight
		if m.stepFailures != nil {
			e.Attempt = saturatingInc(m.stepFailures[s])
		}
	}
	return r
}

// release puts r on the shard's free list, for reuse by another Span. The caller holds sh.mu.
func (sh *shard) release(r *run) {
	r.seq++
	r.event.ID = ""
	r.event.Step = nil
	r.message = nil
	r.entry = entry{}
	r.hasDeclaredTime = false
	r.next = sh.free
	sh.free = r
}

// start adds the step's start event to the shard's buffer. It returns the buffer's new length, or unbuffered, or 0
// if the event was dropped. The caller holds sh.mu.
func (r *run) start(d *Detail) int {
	sh := r.shard
	if sh.isUnread() {
		sh.events++
		r.index = -1
		return unbuffered
	}

	n := len(sh.buf)
	isMuted := r.message != nil && r.message.mute
	if n >= sh.limit || sh.closed || isMuted {
		sh.dropped++
		r.index = -1
		return 0
	}

	sh.add(&r.event)
	sh.buf[n].Detail = d
	r.index = int32(n)
	r.gen = sh.gen
	return n + 1
}

// End reports that the step has ended: as failed if *err is not nil, and otherwise as completed. err itself
// may be nil. If the end of a workflow cannot be committed, End sets *err to the error that [Step.Do] would return.
//
// Use it as `defer span.End(&err)`. If the step panics, End then reports the panic with its text, waits up to
// 100 ms for the plugins to process the event, and panics again with the same value.
//
// Two outcomes can be detected only by inspecting the stack: runtime.Goexit, and a panic when End is wrapped
// in another deferred function. Such a panic is reported without its text, and End does not wait for the
// plugins. The inspection is expensive, so End does it only for workflows, steps made with [Fence], and steps
// that took at least 100 µs. For other steps, End mistakes these two outcomes for success. [Step.Do] and
// [Wrap] always report the true outcome.
func (sp Span) End(err *error) {
	if sp.run == nil {
		return // return before recover is called, so that a panic goes on
	}

	if r := recover(); r != nil {
		sp.panicked(r)
		panic(r)
	}

	switch {
	case err == nil:
		sp.logLost(sp.finish(Completed, "", noError))
	case *err == nil:
		if uncommitted := sp.finish(Completed, "", noError); uncommitted != nil {
			*err = uncommitted
		}
	default:
		sp.fail(Failed, textOf(*err))
	}
}

// EndAfter is called by the engine of workflows and the instance, and programs do not need it. It reports the end of a
// step that was timed elsewhere, as in another process. The step has failed unless err is nil. The plugins receive took
// as [Event].Took, where 0 means that the time is unknown.
func (sp Span) EndAfter(took time.Duration, err error) {
	r := sp.run
	if r == nil {
		return
	}

	r.shard.mu.Lock()
	if r.seq == sp.seq {
		r.took = max(took, 0)
		r.hasDeclaredTime = true
	}
	r.shard.mu.Unlock()

	if err != nil {
		sp.fail(Failed, textOf(err))
	} else {
		sp.logLost(sp.finish(Completed, "", outcomeKnown))
	}
}

// Run calls fn within the span and returns its error. If fn fails, panics or calls runtime.Goexit, Run ends
// the span with that outcome. Otherwise the span stays open until the caller calls End.
func (sp Span) Run(fn func() error) (err error) {
	if sp.run == nil {
		return fn()
	}

	returned := false
	defer func() {
		if returned && err == nil {
			return
		}
		r := recover()
		switch {
		case r != nil:
			sp.panicked(r)
			panic(r)
		case !returned:
			sp.fail(Exited, "")
		case err != nil:
			sp.fail(Failed, textOf(err))
		}
	}()

	err = fn()
	returned = true
	return err
}

// fail ends a step that has not completed. An error of the ledger does not matter, because the source of the message
// gets a failure in any case.
func (sp Span) fail(phase Phase, text string) { _ = sp.finish(phase, text, outcomeKnown) }

// logLost logs an error at the end of a workflow whose caller has no way to receive it. err may be nil.
func (sp Span) logLost(err error) {
	if err != nil {
		sp.run.shard.profiler.warn(err.Error())
	}
}

// unwinding inspects the stack to find out why End was called. It returns Panicked during a panic, Exited
// during runtime.Goexit, and otherwise Completed. It must be called directly from [Span.finish], because the
// number of skipped frames is fixed: runtime.Callers, unwinding, finish and End.
func unwinding() Phase {
	var pc [2]uintptr
	for i := range runtime.Callers(4, pc[:]) {
		switch runtime.FuncForPC(pc[i] - 1).Name() {
		case "runtime.Goexit":
			return Exited
		case "runtime.gopanic":
			return Panicked
		}
	}
	return Completed
}

// panicked reports a panic with the value r, and waits until the plugins have processed the event.
func (sp Span) panicked(r any) {
	sp.fail(Panicked, cut(fmt.Sprint("panic: ", r)))
	ctx, cancel := context.WithTimeout(context.Background(), panicFlushTimeout)
	defer cancel()
	_ = sp.run.shard.profiler.Flush(ctx) // an error does not matter, because the panic goes on anyway
}

// evidence says how the outcome of a step was determined.
type evidence uint8

const (
	// outcomeKnown means that the step has returned or panicked.
	outcomeKnown evidence = iota
	// noError means that End was passed no error. That suggests success, but there is none either during a panic or
	// runtime.Goexit.
	noError
)

// finish reports the end of the step, unless it was already reported. Unless the outcome is known, finish may
// inspect the stack, and report a panic or runtime.Goexit in place of the given phase. It returns an error if the step
// ends a message, and the cluster has not recorded that.
func (sp Span) finish(phase Phase, text string, seen evidence) error {
	var d *Detail
	if text != "" {
		d = &Detail{Err: text}
	}

	r := sp.run
	sh := r.shard
	p := sh.profiler
	now := time.Since(p.base)

	sh.mu.Lock()
	isUnreported := r.seq == sp.seq && r.index < 0
	if isUnreported && len(sh.buf) >= sh.limit && p.cfg.Overflow == Block {
		sh.waitForRoom() // the start was not added to the buffer, so wait until there is room for the end
	}

	if r.seq != sp.seq { // the Span has already ended, perhaps while this goroutine waited
		sh.mu.Unlock()
		return nil
	}

	if seen != outcomeKnown && r.meritsInspection(now) {
		phase = unwinding()
		if phase == Panicked {
			d = &Detail{Err: "panic"}
		}
	}

	if m := r.message; m != nil && m.innerWorkflows > 0 && r.entry.endsMessage {
		return r.postponeEnd(phase, text)
	}

	n := 0
	if m := r.message; m != nil && m.ended {
		sh.late++
	} else {
		r.settle(phase)
		n = r.recordEnd(phase, now, d)
	}

	entry := r.entry
	took := now - r.event.At
	sh.release(r)
	sh.mu.Unlock()

	p.wakeRun(n, sh.limit)
	return entry.end(failureOf(phase, d), took)
}

// meritsInspection reports whether the step is important or slow enough for the cost of inspecting the stack.
func (r *run) meritsInspection(now time.Duration) bool {
	return r.event.Step.kind == Workflow || r.event.Step.fenced || now-r.event.At >= longStep
}

// failureOf returns why a step did not complete, or "" if it did.
func failureOf(phase Phase, d *Detail) string {
	switch {
	case phase == Completed:
		return ""
	case d != nil:
		return d.Err
	}
	return phase.String()
}

// recordEnd writes the step's end event to the shard's buffer, if possible in place of its start event. It
// returns the buffer's new length if the buffer grew, and otherwise 0. The caller holds sh.mu.
func (r *run) recordEnd(phase Phase, now time.Duration, d *Detail) int {
	sh := r.shard
	n := 0
	if sh.isUnread() {
		return 0
	}

	took := now - r.event.At
	// A step may be reported by its end alone, and its start is then calculated from its duration. A duration given to
	// EndAfter can be longer than the span has lasted. That would date the message back, perhaps to before this
	// instance became master, so such a workflow keeps its start event.
	buffered := r.index >= 0 && r.gen == sh.gen && !sh.closed
	if r.hasDeclaredTime {
		buffered = buffered && (r.event.Parent > 0 || r.took <= took)
		took = r.took
	}

	var e *Event
	if buffered && r.mayReplaceStart() {
		// Overwrite the buffered start event, so that the step needs only one event.
		e = &sh.buf[r.index]
		if d != nil && e.Detail != nil {
			d.Payload = e.Detail.Payload
		}
	} else if sh.closed || (r.index < 0 && !r.shouldKeepEnd()) {
		sh.dropped++
		return 0
	} else {
		n = len(sh.buf) + 1
		sh.add(&r.event)
		e = &sh.buf[n-1]
	}

	e.Phase = phase
	if e.Order == 1 && e.Step.kind != Workflow {
		e.Message = phase
	}
	e.At = now
	e.Took = took
	if d != nil {
		e.Detail = d
	}
	return n
}

// mayReplaceStart reports whether the step's end can take the place of its start event without moving ahead of other
// events of the same message. The caller holds sh.mu.
func (r *run) mayReplaceStart() bool {
	m := r.message
	if m == nil {
		return true
	}
	beganLast := m.order == r.event.Order
	return beganLast && (r.event.Order == 1 || !m.ended)
}

// shouldKeepEnd reports whether to buffer a step's end event although its start event was dropped. If the event also
// ends a message that the plugins consider in flight, it is kept even when the buffer is full. That adds at most one
// event per message. The caller holds sh.mu.
func (r *run) shouldKeepEnd() bool {
	m := r.message
	sh := r.shard
	ends := m != nil && m.ended
	if ends && !m.mute {
		return true
	}

	if len(sh.buf) >= sh.limit {
		return false
	}
	isMuted := m != nil && m.mute
	return !isMuted || ends
}

// settle counts a step's failure in its message, and ends the message if the step has begun it. The caller holds sh.mu.
func (r *run) settle(phase Phase) {
	m := r.message
	sh := r.shard
	if m == nil {
		return
	}

	if r.event.Order > 1 {
		if phase != Completed {
			m.countFailure(r.event.Step)
		}
		return
	}

	if phase == Completed {
		delete(sh.failed, m.id)
	} else {
		sh.rememberFailure(m.id, r.event.Attempt)
	}

	m.ended = true
	if sh.open[m.id] == m {
		delete(sh.open, m.id)
	}
	sh.profiler.open.Add(-1)
}
