package runs

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

// attempt is one call of a workflow's function.
type attempt struct {
	id     string
	run    *run
	worker *worker
	began  time.Time
	ended  int64 // when it was released, in ms since 1970

	steps map[string]*step // the steps that have begun or wait; "" is the function itself
	wake  int64            // when the next attempt is due, if this one is suspended

	// hasPermanentError is true once a step or the function has failed permanently. From then on, the journal records
	// the order in which steps begin.
	hasPermanentError bool
	latestStamp       int64 // the time of the last permanent error, or the start of the last step if that is later

	inbox inbox
	// cancelled has the paths of the branches in which a step has failed with the run's cancellation, and the paths of
	// all branches around them.
	cancelled map[string]bool
	aliases   []string // the hashes that abbreviate overlong idempotency keys of its steps; see chain.go

	// hasReturnedCancelled is true once the function has received the run's cancellation, and has returned.
	hasReturnedCancelled bool

	// lastTimeouts has the waits whose timeouts the program may withdraw, by slot; see flowapi.Task.Timeouts.
	lastTimeouts map[string]*step
	// replacements has, for each signal whose value did not fit the type that the workflow expects, the later signals
	// that the workflow may use instead.
	replacements map[string][]flowapi.Outcome
	// followed says for each step with a stored outcome whether a later step has begun after it. It is nil unless there
	// are replacements.
	followed map[string]bool
}

// step is the state of a step, a sleep or a wait that has not completed. The attempt keeps it under its slot, which is
// NAME#n for the n-th call of that name.
type step struct {
	failures       int
	due            int64     // when the next try may begin, or the sleep ends
	began          time.Time // zero unless the step is in progress
	stamp          int64     // the start time for the journal, or 0 if the order of steps does not matter
	span           span
	policy         flowapi.Policy
	permanentError flowapi.Outcome // the permanent error that the engine has decided on, kept for a repeated report

	signals        []string // the signals that end its wait
	earlierSignals int      // how many signals the run had when the wait began
	parked, woken  bool     // whether its branch is waiting for a flowapi.TaskWake, and whether that task was sent

	// wait describes its wait as that began. It has no signals if they were too many for the journal.
	wait flowapi.Wait
}

// step returns the state of the step NAME#n, and creates it on first use.
func (a *attempt) step(slot string) *step {
	if a.steps[slot] == nil {
		a.steps[slot] = &step{}
	}
	return a.steps[slot]
}

// nameOf returns the name of a step without the number of its call.
func nameOf(slot string) string { return slot[:max(0, strings.LastIndexByte(slot, '#'))] }

// beginAttempt starts an attempt of a run whose record is loaded, and queues its task for the worker. It gives the run
// up and returns nil if the journal cannot be read, or if too many attempts in a row were interrupted.
func (t *term) beginAttempt(r *run, w *worker) *attempt {
	rec := r.rec
	rec.Behind = false
	if rec.Open {
		t.interrupt(r)
	}

	events, err := t.store.journal(rec)
	if err == nil && rec.Crashes >= maxCrashes {
		err = fmt.Errorf("its program or master has ended %d times while it ran, and no step has completed in between",
			rec.Crashes)
	}
	if err != nil {
		t.finish(r, flowapi.Outcome{State: flowapi.GivenUp, Error: err.Error()})
		w.postGivenUp(r, "", err.Error())
		return nil
	}

	a := &attempt{id: rand.Text(), run: r, worker: w, began: time.Now(), steps: map[string]*step{}}
	t.attempts[a.id] = a
	r.attempt = a
	r.queue.active++
	w.active++
	r.crashes = rec.Crashes
	if r.crashes >= crashesUntilSuspect {
		t.suspect = a
	}

	// The steps that the last attempt has left open may or may not have taken effect. Record them as in doubt.
	m := &rec.Message
	for _, e := range rec.takeOpenSteps() {
		t.record(r, e)
		events = append(events, e)
	}

	rec.Open = true
	rec.Listens = false
	rec.Wake = 0
	rec.Began = map[string]int64{}
	rec.Calls = map[string]flowapi.Call{}
	m.Attempts++
	m.Instance = t.cfg.Instance
	m.Epoch = t.cfg.Cache.Pos().Epoch
	m.Started = a.began.UnixMilli()
	if r.span.ctx == nil {
		r.span = t.spans.begin(context.Background(), RunSpan, r.queue.name, r.key)
		r.span.began = cmp.Or(firstAttempt(events), r.span.began)
		r.span.spent = spentIn(events)
	}
	t.record(r, Event{Type: EventAttempt, Instance: t.cfg.Instance})

	if warn := t.cfg.NotRehearsed; warn != nil {
		warn(r.queue.name, "it is a durable workflow, and a rehearsal covers only handlers of messages")
	}

	task := a.replay(events)
	markRepeats(events, task.Steps)
	a.offerReplacements(&task, events)
	task.Tried = triedCalls(events, task.Steps)

	task.Code = rec.Code
	task.ByPosition = rec.ByPosition
	task.AnySleep = rec.AnySleep || !rec.ASCIIKeys // a run stored without ASCIIKeys began without that check

	for slot, o := range task.Steps {
		if codec.RunReasonOf(o.Error) == record.RunCancelled {
			a.noteCancelled(slot)
		}
	}
	a.hasPermanentError = rec.Skipped || hasError(task.Steps)
	if a.hasPermanentError {
		task.Begun = lastBegun(events, task.Steps)
	}

	r.inputBytes = len(task.Input)
	w.post(task)
	return a
}

// interrupt records that the last attempt of a run has ended together with its program or term. The next attempt is due
// at once.
func (t *term) interrupt(r *run) {
	r.rec.Open = false
	r.rec.Wake = 1 // a time in the past
	r.rec.Crashes++
	r.rec.Ended = cmp.Or(r.rec.Ended, r.rec.Message.Updated)
	t.record(r, Event{Type: EventInterrupted, Ended: r.rec.Ended})
}

// releaseAttempt ends an attempt in memory, and frees its slot in the queue.
func (t *term) releaseAttempt(a *attempt) {
	for _, s := range a.steps {
		s.span.end("the attempt has ended")
	}

	// A step that outlives its run may still report its outcome. After the end of the term, the next master counts.
	a.ended = time.Now().UnixMilli()
	if rec := a.run.rec; rec != nil && len(rec.Message.Steps) > 0 {
		rec.Ended = a.ended
	}
	if t.lateAttempts[a.id] == nil && t.ctx.Err() == nil {
		t.countCutOff(a)
	}

	delete(t.attempts, a.id)
	a.run.attempt = nil
	a.run.queue.active--
	a.run.queue.lastProgress = time.Now()
	a.worker.active--
	if t.suspect == a {
		t.suspect = nil
	}
}

// suspend ends an attempt gracefully. The next attempt begins when its earliest step is due.
func (t *term) suspend(a *attempt) {
	r := a.run
	t.releaseAttempt(a)
	r.rec.Open = false
	r.rec.Wake = max(a.wake, 1) // 1 is a time in the past, for a run that can go on at once
	t.record(r, Event{Type: EventSuspended, Until: a.wake})
	_ = t.save(r) // the next attempt tries again
	t.enqueue(r, true, a.wake)
}
