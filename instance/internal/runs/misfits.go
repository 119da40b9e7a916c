package runs

import (
	"slices"
	"strconv"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/flowapi"
)

// A program in Go gives its run up if the value of a signal does not fit its type. Either the code or the signal is
// wrong, and only an operator knows which. So after a retry the program receives the signal again, together with the
// later ones that could replace it. A signal with a key is never skipped, because it stands for an event that its
// sender will not repeat.

// offerReplacements adds to a task the replacements for each signal that has not fitted before a retry.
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

// replacementsFor returns the later signals of a name that a wait can reach by skipping only those without a key.
func (in *inbox) replacementsFor(signal string) (later []flowapi.Outcome) {
	name, number := flowapi.SplitSignal(signal)
	for ; in.signals[signal].keyless && number < in.count[name]; number++ {
		signal = name + "#" + strconv.Itoa(number+1)
		later = append(later, in.signals[signal].Outcome)
	}
	return later
}

// skipSignal ends a wait again, with the replacement that the program has chosen. If a step has followed the wait, then
// earlier code has acted on the signal, and the run is given up instead.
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

// isKeyless reports whether the sender of a signal has left the choice of its key to the command line.
func (e *Event) isKeyless() bool {
	return strings.HasPrefix(e.Key, flowapi.KeylessPrefix) || (!e.Keyed && looksKeylessIn070(e.Key))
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
