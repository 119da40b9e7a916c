package runs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

// The defaults for retries give a step about an hour.
const (
	defaultAttempts = 20
	defaultBackoff  = time.Second
	maxBackoff      = 5 * time.Minute // the pause doubles up to this, unless the first one is longer
)

// Report records the progress of an attempt, and returns once that is committed. If ctx ends first, the attempt
// does not proceed, and a later commit may still include the record.
func (e *Engine) Report(ctx context.Context, r flowapi.Report) (flowapi.Answer, error) {
	if err := checkReport(r); err != nil {
		return flowapi.Answer{}, usageError(err)
	}
	if w, ok := e.workers.Load(r.Attempt); ok && r.Op == flowapi.OpLeave {
		w.(*worker).leaving.Store(true)
	}

	t := e.current()
	switch {
	case t == nil:
		return flowapi.Answer{}, nil
	case r.Op == flowapi.OpBegin, r.Op == flowapi.OpSleep:
		return t.awaitAdmission(ctx, r), nil
	}

	answer, changed := t.recordReport(ctx, r)
	if changed != nil && t.commit(ctx, changed) != nil {
		answer.Proceed = false
	}
	return answer, nil
}

// recordReport applies a report, and returns its answer. If changed is not nil, that run has to be committed before
// the answer is sent. It locks mu.
func (t *term) recordReport(ctx context.Context, r flowapi.Report) (answer flowapi.Answer, changed *run) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if r.Op == flowapi.OpComplete && !t.awaitRoom(ctx, r) {
		return flowapi.Answer{}, nil
	}

	a := t.attempts[r.Attempt]
	if a != nil {
		t.applyReport(a, r)
	}

	// The run of this attempt has ended while a step was still in progress. A report that names no step shows that the
	// function and all its steps have now returned, so a cancelled ancestor need not wait any longer.
	if stray := t.lateAttempts[r.Attempt]; stray != nil && r.Step == "" {
		t.dropLate(stray)
		t.wakeAncestors(stray.run.key)
		t.reviewLane(stray.run.lane)
	}
	t.passTurns()

	// The attempt is over, but the outcome of a step that has outlived its run is still worth storing.
	if a == nil {
		return flowapi.Answer{}, t.recordLate(r)
	}

	t.dispatch(a.run.queue)
	answer.Proceed = a.run.attempt == a
	if s := a.steps[r.Step]; s != nil {
		answer.Outcome = s.permanentError
	}
	return answer, a.run
}

// maxLabel limits the texts that describe a program and a call, in bytes.
const maxLabel = 1000

// checkReport returns an error if a report makes no sense in any state.
func checkReport(r flowapi.Report) error {
	if max(len(r.Code), len(r.Function), len(r.Digest), len(r.Item), len(r.Process)) > maxLabel {
		return fmt.Errorf("code, function, digest, item and process may have %d bytes each", maxLabel)
	}
	if len(r.Signals) > flowapi.MaxBranches {
		return fmt.Errorf("a wait has %d cases, and the limit is %d", len(r.Signals), flowapi.MaxBranches)
	}

	switch r.Op {
	case flowapi.OpBegin, flowapi.OpSleep:
	case flowapi.OpSkip:
		if len(r.Signals) != 2 {
			return errors.New("the op skip needs two signals: the one that does not fit, and its replacement")
		}
	case flowapi.OpComplete, flowapi.OpFail, flowapi.OpSuspend, flowapi.OpIdle, flowapi.OpGiveUp, flowapi.OpLeave:
		if r.Step == "" {
			return r.Retry.Check()
		}
	default:
		return fmt.Errorf("the op %.64q is not known", r.Op)
	}

	// The report has to name a step, and the part after the name must begin with "#" and be of bounded length.
	number := strings.TrimPrefix(r.Step, nameOf(r.Step))
	if len(number) < 2 || len(number) > 99 || number[0] != '#' {
		return errors.New("the step must be written as NAME#n, where n counts its calls from 1")
	}
	return cmp.Or(flowapi.CheckStepName(nameOf(r.Step)), r.Retry.Check())
}

// errorText returns a reported error as it is stored.
func errorText(text string) string {
	return cmp.Or(strings.ToValidUTF8(text[:min(len(text), flowapi.MaxError)], ""), "failed without a reason")
}

// subjectOf returns "the workflow" or "the step NAME#n" for the text of an error.
func subjectOf(r flowapi.Report) string {
	if r.Step == "" {
		return "the workflow"
	}
	return "the step " + r.Step
}

// checkResult returns an error if the result in a report is too large, or is nested too deeply.
func (t *term) checkResult(a *attempt, r flowapi.Report) error {
	if len(r.Result) <= flowapi.MaxDepth { // So short a result exceeds no limit.
		return nil
	}

	what := "the result of " + subjectOf(r)
	return cmp.Or(flowapi.CheckSize(what, r.Result), t.checkDepth(what, r.Result, a.run.key))
}

// applyReport records what a report says: that a step or the function has ended, or that the attempt stops.
func (t *term) applyReport(a *attempt, r flowapi.Report) {
	text := errorText(r.Error)
	tooLarge := t.checkResult(a, r)

	hasFailed := r.Op == flowapi.OpFail || r.Op == flowapi.OpGiveUp || tooLarge != nil
	if r.Step == "" && hasFailed {
		a.run.rec.Message.Step = t.stepThatCaused(a.run.rec, text)
	}

	switch {
	case r.Op == flowapi.OpSuspend:
		a.run.rec.Code = cmp.Or(r.Code, a.run.rec.Code) // the program has found that its code fits the journal
		t.suspend(a)
	case r.Op == flowapi.OpIdle:
		t.suspendIdle(a)
	case r.Op == flowapi.OpSkip:
		t.skipSignal(a, r)
	case r.Op == flowapi.OpGiveUp:
		t.finish(a.run, flowapi.Outcome{State: flowapi.GivenUp, Error: text})
	case r.Step != "" && (a.steps[r.Step] == nil || a.steps[r.Step].began.IsZero()): // the report was repeated
	case tooLarge != nil:
		t.giveUp(a, tooLarge.Error())
	case r.Step == "" && a.endsCancelled(r):
		a.hasReturnedCancelled = true
		t.finish(a.run, cancelledOutcome(r.Error))
	case r.Step == "" && r.Op == flowapi.OpComplete:
		t.finish(a.run, flowapi.Outcome{State: flowapi.Done, Result: r.Result, Call: r.Call})
	case r.Step == "" && r.Permanent:
		t.finish(a.run, flowapi.Outcome{State: flowapi.Failed, Error: text})
	case r.Op == flowapi.OpComplete:
		t.complete(a, Event{Step: r.Step, Value: r.Result, Call: r.Call})
	default:
		t.fail(a, r, text)
	}
}

// stepThatCaused returns the name of the step whose permanent error the function has passed on in the given error. It
// returns "" if the error is the function's own.
func (t *term) stepThatCaused(rec *Record, text string) string {
	events, _ := t.store.journal(rec) // without a journal no step is named
	for _, e := range slices.Backward(events) {
		start := e.Error[:min(len(e.Error), flowapi.MaxError/2)] // wrapping a long error cuts off its end
		if e.Type == EventError && e.Permanent && strings.Contains(text, start) {
			return nameOf(e.Step)
		}
	}
	return ""
}

// giveUp gives a run up on the engine's own decision, and sends the reason to the program.
func (t *term) giveUp(a *attempt, why string) {
	t.finish(a.run, flowapi.Outcome{State: flowapi.GivenUp, Error: why})
	a.worker.postGivenUp(a.run, a.id, why)
}

// endStep records that a step is no longer in progress, and returns how many microseconds it took.
func (a *attempt) endStep(slot, failure string) (took int64) {
	s := a.step(slot)
	m := &a.run.rec.Message
	if !s.began.IsZero() {
		took = max(1, time.Since(s.began).Microseconds())
	}

	s.began = time.Time{}
	s.span.end(failure)
	a.run.rec.closeStep(slot)
	m.Error = failure
	return took
}

// complete records the result of a step, or the end of a wait.
func (t *term) complete(a *attempt, e Event) {
	e.Type = EventCompleted
	e.TookUs = a.endStep(e.Step, "")
	e.Began = a.step(e.Step).stamp
	t.record(a.run, e)
	delete(a.steps, e.Step)

	a.run.queue.lastProgress = time.Now()
	a.run.rec.Crashes = 0
	a.run.crashes = 0

	if t.suspect == a {
		t.suspect = nil
		t.dispatchAll()
	}
}

// fail records the error of a step or of the function, and when it is tried again.
func (t *term) fail(a *attempt, r flowapi.Report, text string) {
	s := a.step(r.Step)
	settings := a.run.queue.settings
	s.failures++

	e := Event{Type: EventError, Step: r.Step, TookUs: a.endStep(r.Step, text), Error: text, Permanent: r.Permanent}
	e.Began = s.stamp
	e.Call = r.Call

	// After its last try, a step normally gets the run given up. With the option RaiseExhausted, its error becomes
	// permanent instead, so that the workflow can handle it.
	last := s.failures >= cmp.Or(r.Attempts, settings.Attempts, defaultAttempts)
	if last && r.RaiseExhausted && r.Step != "" {
		e.Permanent = true
		s.permanentError = flowapi.Outcome{State: flowapi.Failed, Error: text}
	}
	if !e.Permanent && !last {
		s.due = time.Now().UnixMilli() + t.pauseAfter(a.run, r, s.failures)
		e.Until = s.due
	}

	t.record(a.run, e)
	switch {
	case e.Permanent:
		a.hasPermanentError = true
		a.latestStamp = max(a.latestStamp, a.run.rec.Message.Updated)
	case last:
		a.run.rec.Message.Step = nameOf(r.Step) // a parallel step may have begun later
		t.giveUp(a, fmt.Sprintf("%s has failed %d times, the last time with: %s", subjectOf(r), s.failures, text))
	case r.Step == "":
		a.wake = s.due
		t.suspend(a)
	}
}

// maxWaitMs limits a sleep and a back-off to a century, so that no time overflows.
const maxWaitMs = 100 * 365 * 24 * 60 * 60 * 1000

// Endless reports whether a time, in milliseconds since 1970, stands for a wait without a timeout.
func Endless(until int64) bool { return until-time.Now().UnixMilli() > maxWaitMs/2 }

// recordLate records the outcome of a step that was still in progress when its run ended, so that a retry does not
// repeat it. It returns the run if there is something to commit.
func (t *term) recordLate(r flowapi.Report) *run {
	a := t.lateAttempts[r.Attempt]
	if a == nil || a.run.removed || t.checkResult(a, r) != nil {
		return nil
	}

	s := a.step(r.Step)
	e := Event{Type: EventCompleted, Step: r.Step, Value: r.Result, Began: s.stamp, Call: r.Call}
	switch {
	case s.began.IsZero():
		return nil
	case r.Op == flowapi.OpFail && r.Permanent:
		e.Type = EventError
		e.Permanent = true
		e.Error = errorText(r.Error)
	case r.Op != flowapi.OpComplete:
		return nil
	}

	ended, _ := t.openRun(a.run.key)
	if ended == nil {
		return nil
	}

	e.TookUs = max(1, time.Since(s.began).Microseconds())
	s.began = time.Time{}
	ended.rec.closeStep(r.Step)
	t.record(ended, e)
	_ = t.save(ended) // the commit tries again
	return ended
}
