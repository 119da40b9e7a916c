package runs

import (
	"slices"
	"strconv"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

// A program in Go gives its run up if the value of a signal does not fit its type. Either the code or the signal is
// wrong, and only an operator knows which. So after a retry the program receives the signal again, together with the
// later ones that could replace it. A signal with a key is never skipped, because it stands for an event that its
// sender will not repeat.

// offerReplacements adds to a task the later signals that may replace a signal whose value did not fit its type. It
// does so only if the run was given up for that signal, and then retried.
func (a *attempt) offerReplacements(task *flowapi.Task, events []Event) {
	a.replacements = map[string][]flowapi.Outcome{}
	for _, signal := range retriedMisfits(events) {
		if later := a.inbox.replacementsFor(signal); len(later) > 0 {
			a.replacements[signal] = later
		}
	}
	if len(a.replacements) == 0 {
		return
	}
	task.Replacements = a.replacements

	a.followed = map[string]bool{}
	last := lastCompleted(events)
	for slot := range task.Steps {
		a.followed[slot] = !last[slot]
	}
}

// retriedMisfits returns the signals for whose values a run was given up, and then retried.
func retriedMisfits(events []Event) (signals []string) {
	var misfit string
	for _, e := range events {
		switch {
		case e.Type == flowapi.GivenUp:
			misfit = flowapi.MisfitIn(e.Error)
		case e.Type == EventRetried && misfit != "":
			signals = append(signals, misfit)
		}
	}
	return signals
}

// replacementsFor returns the later signals of the same name that may replace the given one. The list ends at the first
// signal with an idempotency key, because that must not be skipped.
func (in *inbox) replacementsFor(signal string) (later []flowapi.Outcome) {
	name, number := flowapi.SplitSignal(signal)
	for ; in.signals[signal].keyless && number < in.count[name]; number++ {
		signal = name + "#" + strconv.Itoa(number+1)
		later = append(later, in.signals[signal].Outcome)
	}
	return later
}

// skipSignal completes a wait again, with the signal that the program has chosen in place of one whose value does not
// fit its type. If a step has followed the wait, then earlier code has acted on the first signal, and the run is given
// up instead.
func (t *term) skipSignal(a *attempt, r flowapi.Report) {
	misfit := r.Signals[0]
	replacement := r.Signals[1]
	offered := a.replacements[misfit]
	chosen := slices.IndexFunc(offered, func(o flowapi.Outcome) bool { return o.Signal == replacement })
	if chosen < 0 || a.followed[r.Step] {
		t.giveUp(a, errorText(r.Error))
		return
	}

	skipped := []string{misfit}
	for _, o := range offered[:chosen] {
		skipped = append(skipped, o.Signal)
	}
	t.complete(a, Event{Step: r.Step, Signal: replacement, Skipped: skipped})
}

// isKeyless reports whether a signal was sent without an idempotency key, so that the command line has generated one.
func (e *Event) isKeyless() bool {
	return strings.HasPrefix(e.Key, flowapi.KeylessPrefix) || (!e.Keyed && looksLikeUnmarkedKey(e.Key))
}

// The reasons for which a run ignores a signal.
const (
	IgnoredDuplicate = "duplicate" // an earlier signal has the same name and key
	IgnoredMisfit    = "misfit"    // a wait has skipped it, because its value does not fit
)

// IgnoredSignals returns the reason for each signal that a run has ignored, by the index of its event.
func IgnoredSignals(events []Event) map[int]string {
	var in inbox
	indexOf := map[string]int{}
	reasons := map[int]string{}

	for i, e := range events {
		switch e.Type {
		case EventSignal:
			if signal := in.add(e); signal != "" {
				indexOf[signal] = i
			} else {
				reasons[i] = IgnoredDuplicate
			}
		case EventRecalled:
			in.recall(e.Step)
		case EventCompleted:
			for _, signal := range e.Skipped {
				reasons[indexOf[signal]] = IgnoredMisfit
			}
		}
	}
	return reasons
}
