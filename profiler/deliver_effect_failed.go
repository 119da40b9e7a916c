package profiler

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/notices"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// The response of a handler can hide a failure: GraphQL answers 200 in any case, and some handlers answer each error
// with 400. So the attempt of a request remembers which effects are left with an ordinary error or a panic. They keep
// the request from ending, unless other work has succeeded after the first of them. That work may be a fallback, such
// as a charge at a second bank, and a repetition would then charge at the first bank too.

// failedEffect is the last try of an effect or an inner delivery, which has failed.
type failedEffect struct {
	subtask
	err error
	// at is the value of failedEffects.clock at the failure.
	at int
}

// failedEffects has the effects and inner deliveries of a request whose last try has failed. The attempt's mutex guards
// it.
type failedEffects struct {
	// left has at most ledger.MaxEffects entries, although the parts of Each can have any number of effects.
	left map[subtask]failedEffect
	// clock counts the calls that have ended.
	clock int
	// lastEffect and lastInner are the values of clock at the latest success of an effect and of an inner delivery.
	lastEffect, lastInner int
}

// now returns the value of the clock.
func (f *failedEffects) now() int { return f.clock }

// note records the end of a call. failed.err is nil unless the call needs another try. An effect that is skipped
// succeeds too, so that a fallback from an earlier delivery still counts.
func (f *failedEffects) note(failed failedEffect, succeeded bool) {
	f.clock++
	delete(f.left, failed.subtask)

	switch {
	case succeeded && failed.isMessage:
		f.lastInner = f.clock
	case succeeded:
		f.lastEffect = f.clock
	case failed.err != nil && len(f.left) < ledger.MaxEffects:
		if f.left == nil {
			f.left = map[subtask]failedEffect{}
		}
		f.left[failed.subtask] = failed
	}
}

// list returns the effects, or else the inner deliveries, in the order of their failures.
func (f *failedEffects) list(inner bool) (list []failedEffect) {
	for _, failed := range f.left {
		if failed.isMessage == inner {
			list = append(list, failed)
		}
	}

	slices.SortFunc(list, func(a, b failedEffect) int { return a.at - b.at })
	return list
}

// unanswered returns the failure that keeps the request from ending, if there is one. Inner deliveries are considered
// only for a request that would fail permanently. They are usually the independent items of a list, so the success of
// one is no fallback for another.
func (f *failedEffects) unanswered(isPermanent bool) (_ failedEffect, ok bool) {
	if effects := f.list(false); len(effects) > 0 {
		return effects[0], effects[0].at >= max(f.lastEffect, f.lastInner)
	}
	if inner := f.list(true); len(inner) > 0 && isPermanent {
		return inner[0], inner[0].at >= f.lastEffect
	}
	return failedEffect{}, false
}

// noteFailure records that the call with ctx has not succeeded. err is its error, or nil during a panic.
func (e *effect) noteFailure(ctx context.Context, err error) {
	if !IsPermanent(err) {
		e.failure = cmp.Or(err, errNoReturn)
		e.isCalledOff = e.attempt.cancelledByHandler(ctx)
	}
}

// noteInvalidCall records a call of Effect that is rejected with err, such as a second one with the same name and id.
// A call that comes too late has a report of its own.
func noteInvalidCall(ctx context.Context, n effectName, err error) {
	a, _ := ctx.Value(attemptKey{}).(*attempt)
	isLate := errors.Is(err, errHandlerReturned) || errors.Is(err, errPartReturned)
	if a == nil || isLate || !a.infersOutcome() {
		return
	}

	p := subtask{name: record.Cut(n.name, ledger.MaxName), id: n.id}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.failedEffects.note(failedEffect{p, err, a.failedEffects.now() + 1}, false)
}

// noteEffectEnd records the end of Effect, Undo or Each, if the adapter needs that. The caller holds a.mu.
func (a *attempt) noteEffectEnd(e *effect, succeeded bool) {
	if !a.infersOutcome() {
		return
	}

	// A handler may race two receivers, and cancel the slower one. The winner is then the fallback, although it has
	// ended first.
	at := a.failedEffects.now() + 1
	if e.isCalledOff {
		at = e.enteredAt
	}

	failed := failedEffect{subtask{name: e.name, id: e.id}, e.failure, at}
	a.failedEffects.note(failed, succeeded && e.failure == nil) // Each leaves as a success in any case.
}

// noteInnerEnd records that an inner delivery with ctx has returned err, if the adapter needs that.
func (a *attempt) noteInnerEnd(ctx context.Context, p subtask, err error) {
	if !a.infersOutcome() {
		return
	}

	succeeded := err == nil
	if IsPermanent(err) || a.cancelledByHandler(ctx) {
		err = nil
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	a.failedEffects.note(failedEffect{p, err, a.failedEffects.now() + 1}, succeeded)
}

// unlessEffectFailed returns the error with which a request ends, given the one that its response stands for. A failed
// effect turns a success or a permanent error into an ordinary error.
func (a *attempt) unlessEffectFailed(err error) error {
	if !a.infersOutcome() {
		return err
	}

	// After an ordinary error too, the adapter needs the verdict, because a framework may still write a final status.
	a.mu.Lock()
	failed, hasFailed := a.failedEffects.unanswered(err != nil)
	a.mu.Unlock()

	a.exchange.HasFailedEffect = hasFailed
	if !hasFailed || outcomeOf(err) == call.Failed {
		return err
	}

	// The error is not wrapped, because the adapter would take that of an inner delivery for the request's own.
	if failed.isMessage {
		return fmt.Errorf("the message %.64q of %.64q has failed: %s", failed.id, failed.name, textOf(failed.err))
	}
	return fmt.Errorf("the effect %.64q has failed: %s; repeat the request, "+
		"or let an optional effect return profiler.Permanent", failed.name, textOf(failed.err))
}

// reportFailedEffects reports the failed effects of a request that is done to the log and to the instance.
func (a *attempt) reportFailedEffects() {
	a.mu.Lock()
	failed := a.failedEffects.list(false)
	a.mu.Unlock()
	if len(failed) == 0 {
		return
	}

	s := a.workflow
	for _, f := range failed {
		if omitted, isDue := s.profiler.deliveries.failureLog.admit(s.name, f.name); isDue {
			slog.Warn("profiler: an effect has failed and will not be repeated, because its request is done; "+
				"unless the effect is optional, answer with a status from 500 or an error of gRPC, "+
				"or let httphook.Options.Failed return true for the response",
				"workflow", s.name, "id", a.id, "effect", f.name, "error", failureText(f.err), "omitted", omitted)
		}
	}

	// The instance gets each request, because an operator may just have cleared the advice.
	for _, name := range latestNames(failed) {
		a.reportMistake(call.FailedEffect, name, "")
	}
}

// latestNames returns the names of the most recently failed effects, without duplicates, and at most
// notices.MaxMistakeNames of them. The most recent name comes last, because the caller reports the names in this order.
func latestNames(failed []failedEffect) (names []string) {
	for _, f := range slices.Backward(failed) {
		if len(names) < notices.MaxMistakeNames && !slices.Contains(names, f.name) {
			names = append(names, f.name)
		}
	}

	slices.Reverse(names)
	return names
}

// In each failureLogInterval, a workflow logs one line for each of up to maxLoggedEffects names. So an optional effect
// that fails all the time does not hide another one.
const (
	failureLogInterval = time.Minute
	maxLoggedEffects   = 10
)

// failureLog limits the rate of the lines about failed effects.
type failureLog struct {
	// mu guards byWorkflow and its values.
	mu         sync.Mutex
	byWorkflow map[string]*loggedFailures
}

// loggedFailures describes the latest lines of a workflow.
type loggedFailures struct {
	// names lists the effects that were logged in the interval that began at since.
	names []string
	since time.Time
	// omitted counts the failures after the latest line.
	omitted int
}

// admit reports whether a line is due. If so, it also returns how many the workflow has omitted since its last one.
func (l *failureLog) admit(workflow, effect string) (omitted int, isDue bool) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.byWorkflow == nil {
		l.byWorkflow = map[string]*loggedFailures{}
	}
	if l.byWorkflow[workflow] == nil {
		l.byWorkflow[workflow] = new(loggedFailures)
	}

	logged := l.byWorkflow[workflow]
	if time.Since(logged.since) >= failureLogInterval {
		logged.since = time.Now()
		logged.names = nil
	}
	if len(logged.names) == maxLoggedEffects || slices.Contains(logged.names, effect) {
		logged.omitted++
		return 0, false
	}

	logged.names = append(logged.names, effect)
	omitted = logged.omitted
	logged.omitted = 0
	return omitted, true
}
