package runs

import (
	"cmp"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/advice/escape"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/meter"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

// This file converts the events of a run to tries ([record.Try]). The profile counts these, and the lists read them.

// StepTry returns the try of a step that the event ends, if there is one.
func (e *Event) StepTry() (try record.Try, ok bool) {
	try = record.Try{Step: nameOf(e.Step), EndedMs: e.At, TookUs: e.TookUs}
	switch e.Type {
	case EventCompleted:
	case EventError:
		try.Ending = record.TryFailed
		if codec.RunReasonOf(e.Error) == record.RunCancelled { // A cancel is raised in place of the step.
			return try, false
		}
	case EventInDoubt:
		try.Ending = record.TryInterrupted
		try.EndedMs = cmp.Or(e.Ended, e.At)
		if e.Began != 0 && e.Ended != 0 {
			try.TookUs = max(1, (e.Ended-e.Began)*1000)
		}
	default:
		return try, false
	}
	return try, try.Step != ""
}

// EndsRun reports whether the event ends its run, which an operator may still retry.
func (e *Event) EndsRun() bool {
	return slices.Contains([]string{flowapi.Done, flowapi.Failed, flowapi.GivenUp, flowapi.Cancelled}, e.Type)
}

// RunTry returns the try of a run that was started at the time created, and has reached a state at the time at.
func RunTry(state string, created, at int64) record.Try {
	try := record.Try{EndedMs: at, TookUs: max(1, (at-created)*1000), Ending: record.TryFailed}
	switch state {
	case flowapi.Done:
		try.Ending = record.TrySucceeded
	case flowapi.Running:
		try.Ending = record.TryRunning
	}
	return try
}

// endInherited sets the end of an attempt that the end of its term has interrupted. The run's next change stores it.
func (s store) endInherited(r *Record) {
	if !r.Open || r.Ended != 0 {
		return
	}

	if term := s.termEnds.Of(&r.Message); term != (codec.TermEnd{}) {
		e, _ := s.named.Message(r.Message.ID) // An entry that has just vanished has the age 0.
		r.Ended = r.Message.InterruptedAt(e.Age, term)
		r.isUncounted = term.IsLatest
	}
}

// PeekRecord returns the record in an envelope without its journal. It does not change the order of eviction.
func (e *Engine) PeekRecord(m *codec.Envelope) *Record {
	r := &Record{Message: *m}
	_, r.Header, _ = HeaderOf(m) // A damaged header has no times.
	e.store.endInherited(r)
	return r
}

// countStep counts the try of a step that an event of the run with this key ends.
func (t *term) countStep(key string, e Event) {
	if try, ok := e.StepTry(); ok {
		name := meter.OfStep(runOf(key).Workflow, escape.Text(try.Step, ""), record.Producer)
		t.spans.counter.Count(meter.OfTry(name, key, try))
	}
}

// countCutOff counts the steps of an attempt that are left without an outcome.
func (t *term) countCutOff(a *attempt) {
	for slot, s := range a.steps {
		if !s.began.IsZero() {
			t.countStep(a.run.key, Event{Type: EventInDoubt, Step: slot, Began: s.began.UnixMilli(), Ended: a.ended})
		}
	}
}

// countEnd counts the end of a run, whose record has just got its last event. spent is from before that event.
func (t *term) countEnd(rec *Record, spent spentTime) {
	try := RunTry(rec.State, rec.Created, rec.Message.Updated)
	run := meter.OfTry(meter.OfWorkflow(rec.Message.Workflow), rec.Message.ID, try)
	spent.describe(&run, time.Now())
	t.spans.counter.Count(run)
}

// dropLate forgets an attempt whose run has ended during a step.
func (t *term) dropLate(a *attempt) {
	delete(t.lateAttempts, a.id)
	t.countCutOff(a)
}
