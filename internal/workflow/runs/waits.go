package runs

import (
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

// All waits have the same name, so only its position identifies a wait in the journal. A release that adds a wait can
// therefore put it at the position of one that has begun. This file keeps the added wait from inheriting the deadline
// of the other one, or its timeout.

// timeoutOf returns the timeout of a wait, or the length of a sleep, in milliseconds.
func timeoutOf(r flowapi.Report) int64 { return min(max(0, r.Ms), maxWaitMs) }

// noteSleep records the beginning of the sleep or wait in an event. signals is how many signals the run had received by
// then.
func (s *step) noteSleep(e Event, signals int) {
	s.due = e.Until
	s.earlierSignals = signals

	s.wait = flowapi.Wait{Signals: e.Awaits, Ms: e.Until - e.At}
	if len(e.Awaits) > maxAwaited {
		s.wait.Signals = nil
	}
}

// beginSleep records the beginning of a sleep or wait, unless that has begun before.
func (t *term) beginSleep(a *attempt, r flowapi.Report) {
	s := a.step(r.Step)
	reported := flowapi.Wait{Signals: r.Signals, Ms: timeoutOf(r)}
	if reported.Replaces(s.wait) {
		t.cfg.Log.Info().Str("run", a.run.key).Str("step", r.Step).
			Strs("before", s.wait.Signals).Strs("now", truncateSignals(r.Signals)).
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

// describeTimeouts sets [flowapi.Task.Timeouts]. timedOut has the waits that have timed out, by slot.
func (a *attempt) describeTimeouts(task *flowapi.Task, timedOut map[string]*step, events []Event) {
	if len(timedOut) == 0 {
		return
	}

	a.lastTimeouts = map[string]*step{}
	task.Timeouts = map[string]flowapi.Wait{}
	for slot := range lastCompleted(events) {
		if s := timedOut[slot]; s != nil && task.Steps[slot].State == flowapi.Done {
			a.lastTimeouts[slot] = s
			task.Timeouts[slot] = s.wait
		}
	}
}

// reopenWaits withdraws the timeouts that a program names when it begins a step. In the journal, that step would
// otherwise seem to follow from them.
func (t *term) reopenWaits(a *attempt, slots []string) {
	for _, slot := range slots {
		if s := a.lastTimeouts[slot]; s != nil {
			t.record(a.run, Event{Type: EventReopened, Step: slot})
			a.steps[slot] = s
			delete(a.lastTimeouts, slot)
		}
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
