package runs

import (
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/flowapi"
)

// All waits have the same name, so only its position identifies a wait in the journal. A release that adds a wait can
// therefore put it at the position of one that has begun. This file keeps the added wait from inheriting the deadline
// of the other one, or its timeout.

// timeoutToleranceMs is by how much the timeout of a wait may differ from the stored one, and still count as equal. The
// stored timeout is inexact, because it is computed from the deadline and the time at which that was recorded.
const timeoutToleranceMs = 1000

// timeoutOf returns the timeout of a wait, or the length of a sleep, in milliseconds.
func timeoutOf(r flowapi.Report) int64 { return min(max(0, r.Ms), maxWaitMs) }

// noteSleep records the beginning of the sleep or wait in an event. signals is how many signals the run had received by
// then.
func (s *step) noteSleep(e Event, signals int) {
	s.due = e.Until
	s.earlierSignals = signals
	s.timeoutMs = e.Until - e.At

	s.awaited = e.Awaits
	if len(e.Awaits) > maxAwaited {
		s.awaited = nil
	}
}

// isReplacedBy reports whether changed code has put a different wait at the position of the wait s, which has begun.
// The wait in the report r counts as different if it shares no signal with s, and has a longer timeout.
func (s *step) isReplacedBy(r flowapi.Report) bool {
	if len(s.awaited) == 0 || timeoutOf(r) <= s.timeoutMs+timeoutToleranceMs {
		return false
	}

	for _, awaited := range s.awaited {
		hasItsName := func(signal string) bool { return nameOf(signal) == nameOf(awaited) }
		if slices.ContainsFunc(r.Signals, hasItsName) {
			return false
		}
	}
	return true
}

// beginSleep records the beginning of a sleep or wait, unless that has begun before.
func (t *term) beginSleep(a *attempt, r flowapi.Report) {
	s := a.step(r.Step)
	if s.isReplacedBy(r) {
		t.cfg.Log.Info().Str("run", a.run.key).Str("step", r.Step).
			Strs("before", s.awaited).Strs("now", truncateSignals(r.Signals)).
			Msg("A run waits for other signals than before, so the wait begins anew with its own timeout")
	} else if s.due != 0 {
		return // the sleep or wait has begun before, and keeps its deadline
	}

	now := time.Now().UnixMilli()
	sleep := Event{
		Type:   EventSleep,
		At:     now,
		Step:   r.Step,
		Until:  now + 1 + timeoutOf(r), // now is rounded down, and the sleep must not end early
		Began:  a.stamp(),
		Awaits: truncateSignals(r.Signals),
	}
	s.noteSleep(sleep, a.inbox.total)
	t.record(a.run, sleep)
	_ = t.save(a.run) // the next commit tries again
}

// heldTimeout is a wait that has timed out, and that no later step of its branch has followed. The engine withholds
// this outcome from the program, so that the program reports the wait again, and the engine can see whether its code
// still has the same wait there.
type heldTimeout struct {
	slot      string
	wait      *step
	confirmed bool // whether the program has received the timeout in this attempt
}

// holdTimeouts removes from a task the outcome of each wait that has timed out and that no step has followed; see
// heldTimeout. timedOut has the waits that have timed out, by slot.
func (a *attempt) holdTimeouts(task *flowapi.Task, timedOut map[string]*step, events []Event) {
	if len(timedOut) == 0 {
		return
	}

	a.heldTimeouts = map[string]*heldTimeout{}
	for slot := range lastCompleted(events) {
		if wait := timedOut[slot]; wait != nil {
			a.heldTimeouts[flowapi.PathOf(slot)] = &heldTimeout{slot: slot, wait: wait}
			delete(task.Steps, slot)
		}
	}
}

// confirmTimeout reports whether r repeats a wait that timed out in an earlier attempt, so that the stored timeout
// still counts. If so, it marks that timeout as delivered.
func (a *attempt) confirmTimeout(r flowapi.Report) bool {
	held := a.heldTimeouts[flowapi.PathOf(r.Step)]
	if held == nil || held.slot != r.Step || held.wait.isReplacedBy(r) {
		return false
	}

	held.confirmed = true
	return true
}

// reopenWaits is called when the program reaches a step. A wait may have timed out in an earlier attempt, and yet the
// program has not passed that wait on its way here. Then the code has changed: the step now comes before the wait, or
// replaces it. reopenWaits withdraws the stored timeouts of such waits, because in the journal the step would otherwise
// seem to follow from them.
func (t *term) reopenWaits(a *attempt, slot string) {
	reopen := func(branch string) {
		if held := a.heldTimeouts[branch]; held != nil && !held.confirmed {
			t.record(a.run, Event{Type: EventReopened, Step: held.slot})
			a.steps[held.slot] = held.wait
			delete(a.heldTimeouts, branch)
		}
	}

	path := flowapi.PathOf(slot)
	reopen(path)
	for branch := range scopesAround(path) {
		reopen(branch)
	}
}

// lastCompleted returns the completed steps and waits that no later step of their branch has followed.
func lastCompleted(events []Event) map[string]bool {
	last := map[string]bool{}
	later := laterSteps{}
	for _, e := range slices.Backward(events) {
		if !e.isOfStep() {
			continue
		}
		if e.Type == EventCompleted && !later.follow(e.Step) {
			last[e.Step] = true
		}
		later.add(e.Step)
	}
	return last
}

// laterSteps summarises the steps in the rest of a journal, so that a run with many branches need not compare each step
// with every other. It maps the path of each branch that has such steps to the path of the one scope that contains them
// all, or else to severalPlaces.
type laterSteps map[string]string

// severalPlaces is the value in laterSteps for a branch that has steps of its own, or steps in several scopes.
const severalPlaces = "*"

// add includes a step in the summary.
func (l laterSteps) add(slot string) {
	path := flowapi.PathOf(slot)
	l[path] = severalPlaces

	for branch, scope := range scopesAround(path) {
		if l[branch] == "" {
			l[branch] = scope
		} else if l[branch] != scope {
			l[branch] = severalPlaces
		}
	}
}

// follow reports whether any step in l comes after the given step, and is not parallel to it; see [flowapi.Parallel].
func (l laterSteps) follow(slot string) bool {
	path := flowapi.PathOf(slot)
	for branch, scope := range scopesAround(path) {
		if l[branch] != "" && l[branch] != scope {
			return true
		}
	}
	return l[path] != ""
}

// scopesAround yields the path of each branch above the given one, with the path of its scope that leads there. For
// "2.7.1.3." those are "" with "2.", and "2.7." with "2.7.1.".
func scopesAround(path string) iter.Seq2[string, string] {
	return func(yield func(branch, scope string) bool) {
		branch := ""
		rest := path
		for rest != "" {
			scope, afterScope, _ := strings.Cut(rest, ".")
			if !yield(branch, branch+scope+".") {
				return
			}
			_, rest, _ = strings.Cut(afterScope, ".")
			branch = path[:len(path)-len(rest)]
		}
	}
}
