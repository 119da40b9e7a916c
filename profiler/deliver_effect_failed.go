package profiler

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/delivery"
	"github.com/interlok-ha/interlok-ha/internal/ledger"
)

// An HTTP handler returns no error, and its status can hide a failure: GraphQL and event streams answer 200 in any
// case. So the attempt remembers which effects have failed with an ordinary error or a panic. It reports them if the
// request is done, or keeps the request from being done; see delivery.OnFailedEffect.

// failedEffect is the last try of an effect, which has failed.
type failedEffect struct {
	name string
	err  error
	// order is the number of tries in the attempt that have failed before this one.
	order int
}

// failedEffects has the effects of an attempt whose last try has failed. The attempt's mutex guards it.
type failedEffects struct {
	// byName has at most ledger.MaxEffects entries, although the parts of Each can have any number of effects.
	byName map[effectName]*failedEffect
	// last is the effect that has ended last, or nil if that one has not failed.
	last *failedEffect
	// count is the number of tries that have failed.
	count int
}

// note records the end of a call. err is nil unless the effect needs another try. An effect that is skipped ends too,
// so that a fallback from an earlier delivery still counts.
func (f *failedEffects) note(n effectName, err error) {
	f.last = nil
	delete(f.byName, n)
	if err == nil {
		return
	}

	f.last = &failedEffect{name: n.name, err: err, order: f.count}
	f.count++

	if len(f.byName) < ledger.MaxEffects {
		f.byName[n] = f.last
	}
}

// list returns the effects in the order of their failures.
func (f *failedEffects) list() []*failedEffect {
	if f == nil {
		return nil
	}
	return slices.SortedFunc(maps.Values(f.byName), func(a, b *failedEffect) int { return a.order - b.order })
}

// onFailedEffect returns what the adapter of the message has declared.
func (a *attempt) onFailedEffect() delivery.OnFailedEffect {
	if a.exchange == nil {
		return delivery.TrustHandler
	}
	return a.exchange.OnFailedEffect
}

// noteFailure records that the call has not succeeded. err is its error, or nil during a panic.
func (e *effect) noteFailure(err error) {
	if !IsPermanent(err) {
		e.failure = cmp.Or(err, errNoReturn)
	}
}

// noteInvalidCall records a call of Effect that is rejected with err, such as a second one with the same name and id.
// A call that comes too late has a report of its own.
func noteInvalidCall(ctx context.Context, n effectName, err error) {
	a, _ := ctx.Value(attemptKey{}).(*attempt)
	isLate := errors.Is(err, errHandlerReturned) || errors.Is(err, errPartReturned)
	if a == nil || isLate {
		return
	}

	n.name = ledger.Cut(n.name, ledger.MaxName)
	a.mu.Lock()
	defer a.mu.Unlock()
	a.noteCallEnd(n, err)
}

// noteCallEnd records the end of Effect, Undo or Each, if the adapter needs that. The caller holds a.mu.
func (a *attempt) noteCallEnd(n effectName, err error) {
	if err != nil && a.failedEffects == nil && a.onFailedEffect() != delivery.TrustHandler {
		a.failedEffects = &failedEffects{byName: map[effectName]*failedEffect{}}
	}
	if a.failedEffects != nil {
		a.failedEffects.note(n, err)
	}
}

// lastEffectError returns the error with which a request ends although its response says that it has succeeded, or nil.
func (a *attempt) lastEffectError() error {
	if a.onFailedEffect() != delivery.RetryFailedEffect {
		return nil
	}

	var last *failedEffect
	a.mu.Lock()
	if a.failedEffects != nil {
		last = a.failedEffects.last
	}
	a.mu.Unlock()

	if last == nil {
		return nil
	}

	// The error is not wrapped, because the adapter would take that of an inner delivery for the request's own.
	return fmt.Errorf("the effect %.64q has failed: %s", last.name, textOf(last.err))
}

// reportFailedEffects reports the failed effects of a request that is done to the log and to the instance.
func (a *attempt) reportFailedEffects() {
	a.mu.Lock()
	failed := a.failedEffects.list()
	a.mu.Unlock()
	if len(failed) == 0 {
		return
	}

	s := a.workflow
	for _, f := range failed {
		if omitted, isDue := s.profiler.deliveries.failureLog.admit(s.name, f.name); isDue {
			slog.Warn("httphook: an effect has failed and will not be repeated, because its request is done; "+
				"unless the effect is optional, answer with a status from 500, "+
				"or let httphook.Options.Failed return true for the response",
				"workflow", s.name, "id", a.id, "effect", f.name, "error", failureText(f.err), "omitted", omitted)
		}
	}

	marker := ""
	if a.onFailedEffect() == delivery.RetryFailedEffect {
		marker = ledger.RetriesMarker
	}

	// The instance gets each request, because an operator may just have cleared the advice.
	for _, name := range latestNames(failed) {
		a.reportMistake(ledger.FailedEffect, name, marker)
	}
}

// latestNames returns the names of the most recently failed effects, without duplicates, and at most
// ledger.MaxMistakeNames of them. The most recent name comes last, because the caller reports the names in this order.
func latestNames(failed []*failedEffect) (names []string) {
	for _, f := range slices.Backward(failed) {
		if len(names) < ledger.MaxMistakeNames && !slices.Contains(names, f.name) {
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
