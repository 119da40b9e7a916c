package runs

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/host/timing"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

// maxWaitInMemory is the longest time that a workflow's function waits in memory, provided that no other run needs its
// slot. For a longer wait the function is suspended, and later called again.
const maxWaitInMemory = time.Second

// awaitAdmission answers a program that wants to begin a step, or to end a sleep. If the step or the sleep is due soon,
// it waits for that before it answers. It locks mu.
//
// Most answers are sent without a commit. Two are committed first, because later attempts depend on them: that a step
// begins after a permanent error, and that a wait for signals has ended.
func (t *term) awaitAdmission(ctx context.Context, r flowapi.Report) flowapi.Answer {
	for {
		t.mu.Lock()
		answer, wait := t.admit(r)
		a := t.attempts[r.Attempt]
		beginsAfterError := answer.Key != "" && a.hasPermanentError
		hasOutcome := answer.Proceed && (len(r.Signals) > 0 || answer.Outcome.State != "")
		needsCommit := beginsAfterError || hasOutcome
		t.mu.Unlock()

		if needsCommit && !t.commitBegin(ctx, a) {
			return flowapi.Answer{}
		}
		if wait <= 0 || !timing.Sleep(ctx, min(wait, tickEvery)) {
			return answer
		}
	}
}

// commitBegin commits the changes of an attempt's run, and reports whether the attempt is still in progress. It locks
// mu.
func (t *term) commitBegin(ctx context.Context, a *attempt) bool {
	err := t.commit(ctx, a.run)
	t.mu.Lock()
	defer t.mu.Unlock()
	return err == nil && a.run.attempt == a
}

// admit decides whether the step in a report may begin, or whether its sleep is over, and records that. It returns
// either the answer for the program, or how long the caller has to wait before it calls admit again.
func (t *term) admit(r flowapi.Report) (_ flowapi.Answer, wait time.Duration) {
	a := t.attempts[r.Attempt]
	if a == nil {
		return flowapi.Answer{}, 0
	}

	t.reopenWaits(a, r.Reopens)

	rec := a.run.rec
	s := a.step(r.Step)
	if size := rec.Paged + len(rec.tail); size > maxJournal {
		t.giveUp(a, fmt.Sprintf("its journal has %d bytes, and the limit is %d; split the work into several runs",
			size, maxJournal))
		return flowapi.Answer{}, 0
	}

	rec.Message.Step = nameOf(r.Step)
	if r.Permanent {
		rec.Skipped = true
		a.hasPermanentError = true
	}

	// A step that is not due yet normally suspends the whole attempt. A step in a branch, or a wait for signals, is
	// parked instead: only its branch waits, and the other branches go on.
	parks := flowapi.PathOf(r.Step) != "" || len(r.Signals) > 0
	s.signals = r.Signals
	s.parked = false
	s.woken = false
	if parks {
		rec.Format = formatScopes
	}
	rec.Code = r.Code
	rec.Compensates = r.RaiseCancelled
	s.policy = r.Policy

	if a.mustRaiseCancel(s) {
		return t.raiseCancel(a, r.Step), 0
	}
	if r.Op == flowapi.OpSleep {
		t.beginSleep(a, r)
	}
	if a.run.removed {
		return flowapi.Answer{}, 0
	}
	if t.awaitsOwnLane(a, s) {
		t.giveUp(a, "it waits for a child with its own order key, which cannot begin until this run has ended; "+
			"cancel the run, and let the workflow return after it has started such a child")
		return flowapi.Answer{}, 0
	}

	// Refuse to go on if a handover has begun, if the wait is too long to spend in memory, or if another run needs the
	// slot meanwhile. The program then parks the branch, or suspends the attempt.
	wait = time.Until(time.UnixMilli(a.readyAt(s)))
	awaitsOtherMaster := t.isPaused() || t.isContested(a.run)
	stopping := t.stopping() || a.worker.leaving.Load() || awaitsOtherMaster
	switch {
	case stopping, wait > maxWaitInMemory, wait > 0 && a.run.queue.len() > 0:
		s.parked = parks && !stopping
		if !parks {
			a.wake = min(cmp.Or(a.wake, s.due), s.due)
		}
		return flowapi.Answer{Parked: s.parked, LingerMs: a.signalWaitMs(s)}, 0
	case wait > 0:
		return flowapi.Answer{}, wait
	case !t.cfg.Master(): // the lease is either renewed soon, or the term ends
		return flowapi.Answer{}, pollEvery
	case r.Op == flowapi.OpSleep:
		signal := a.inbox.firstSignalFor(s)
		t.complete(a, Event{Step: r.Step, Signal: signal})
		return flowapi.Answer{Proceed: true, Outcome: a.inbox.signals[signal].Outcome}, 0
	case s.began.IsZero():
		t.beginStep(a, r.Step, r.Call)
	}
	return flowapi.Answer{Proceed: true, Key: a.key(r.Step)}, 0
}

// beginStep records that a step is in progress. The next tick or commit stores that.
func (t *term) beginStep(a *attempt, slot string, call flowapi.Call) {
	s := a.step(slot)
	m := &a.run.rec.Message
	s.began = time.Now()
	s.stamp = a.stamp()
	s.span = t.spans.begin(a.run.span.ctx, StepSpan, nameOf(slot), a.run.key)

	// The record lists at most codec.MaxSteps open steps. After a permanent error, parallel steps that the program has
	// skipped stay in that list. So drop the oldest, to make room for a step that reacts to the error, such as a
	// refund.
	if a.hasPermanentError && len(m.Steps) >= codec.MaxSteps {
		a.run.rec.closeStep(m.Steps[0].Name)
	}
	if len(m.Steps) < codec.MaxSteps {
		open := codec.Step{Name: slot, Kind: codec.Producer, Phase: codec.StepStarted, Attempt: m.Attempts}
		m.Steps = append(m.Steps, open)
		a.run.rec.Began[slot] = cmp.Or(s.stamp, s.began.UnixMilli())
		if call.Digest != "" {
			a.run.rec.Calls[slot] = call
		}
	}

	m.Updated = s.began.UnixMilli()
	a.run.dirty = true
}
