package workflows

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/instance/internal/messages/kinds"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/workflow/runs"
)

// eventWoke is the type of the event that ends a sleep. The journal stores it as a completed step.
const eventWoke = "woke"

// runTimeline converts the journal of a run to the events that `messages show` lists. Without a journal it returns only
// how the run has ended. goesOn says whether an attempt is in progress.
func runTimeline(rec *runs.Record, events []runs.Event, goesOn bool) []admin.MessageEvent {
	all := []admin.MessageEvent{}
	var attempt uint32
	var instance string
	if len(events) == 0 && rec.State != admin.MessageRunning {
		attempt = rec.Message.Attempts
		instance = rec.Message.Instance
		events = []runs.Event{{Type: rec.State, At: rec.Message.Updated, Error: rec.Message.Error}}
	}

	sleeps := map[string]bool{}
	labels := map[string]string{}
	seen := repeatFinder{tried: map[string]bool{}}
	completed := 0
	wasCutOff := false
	ignored := runs.IgnoredSignals(events)

	for i, e := range events {
		if e.Type == runs.EventAttempt {
			attempt++
			instance = e.Instance
		}
		if len(e.Awaits) > 0 {
			labels[e.Step] = "wait for " + strings.Join(runs.Awaited([]runs.Event{e}), ", ")
		}

		row := admin.MessageEvent{
			Type:     e.Type,
			Attempt:  attempt,
			Instance: cmp.Or(e.Instance, instance),
			Step:     e.Step,
			Label:    labels[e.Step],
			Time:     kinds.TimeOf(e.At - e.TookUs/1000),
			TookUs:   e.TookUs,
			Until:    kinds.TimeOf(e.Until),
			Error:    e.Error,
			Value:    e.Value,
			Repeated: seen.noteEvent(&e),
		}
		if runs.Endless(e.Until) {
			row.Until = nil
		}

		switch {
		case e.Type == runs.EventSleep:
			sleeps[e.Step] = true
		case e.Type == runs.EventCompleted && sleeps[e.Step]:
			row.Type = eventWoke
			row.Signal = e.Signal
		case e.Type == runs.EventCompleted && !isLibraryStep(e.Step):
			completed++
		case e.Type == runs.EventAttempt && wasCutOff:
			row.Skipped = completed
			wasCutOff = false
		case e.Type == runs.EventSignal: // it belongs to no attempt
			row.Instance = e.Instance
			row.Ignored = ignored[i]
		case e.Type == runs.EventChild:
			row.Child = e.Key
		case e.Type == admin.MessageDone:
			row.Value = rec.Result
		case e.Type == admin.MessageCancelled: // a stored cancel may lack the name of its master
			row.Instance = e.Instance
			row.Error = ""
		case e.Type == runs.EventInterrupted: // it may have been recorded much later, and on another machine
			row.Time = kinds.TimeOf(e.Ended)
			wasCutOff = true
		case e.Type == runs.EventInDoubt:
			try, _ := e.StepTry() // Each step in doubt has a name.
			row.Time = kinds.TimeOf(e.Began)
			row.TookUs = try.TookUs
			all = insertStep(all, row)
			continue
		}
		all = append(all, row)
	}

	// Add the steps that have begun and not ended.
	for _, e := range rec.OpenSteps() {
		try, _ := e.StepTry() // Each open step has a name.
		row := admin.MessageEvent{Type: runs.EventInDoubt, Attempt: attempt, Instance: instance, Step: e.Step}
		row.Repeated = seen.noteTry(e.Step)
		row.Time = kinds.TimeOf(e.Began)
		row.TookUs = try.TookUs
		if goesOn {
			row.Type = admin.EventInProgress
		}
		if goesOn && row.Time != nil {
			row.TookUs = max(1, time.Since(row.Time.Time).Microseconds())
		}
		all = insertStep(all, row)
	}

	if rec.Open && !goesOn { // the next attempt will record this interruption
		row := admin.MessageEvent{Type: runs.EventInterrupted, Attempt: attempt, Instance: instance}
		row.Time = kinds.TimeOf(rec.Ended)
		all = append(all, row)
	}
	return append(all, triesElsewhere(rec)...)
}

// triesElsewhere returns the rows of the steps that the master on the other side of a split has run too.
func triesElsewhere(rec *runs.Record) (all []admin.MessageEvent) {
	for _, e := range rec.Elsewhere {
		all = append(all, admin.MessageEvent{
			Type:     e.Type,
			Instance: e.Instance,
			Step:     e.Step,
			Time:     kinds.TimeOf(e.At - e.TookUs/1000),
			TookUs:   e.TookUs,
			Error:    e.Error,
			Repeated: true,
		})
	}
	return all
}

// insertStep adds the row of a step that has not ended to a timeline. The row goes to the end, but before any final
// rows that say that the attempt or the run has ended, or was retried.
func insertStep(all []admin.MessageEvent, row admin.MessageEvent) []admin.MessageEvent {
	follows := append(admin.MessageStates(), runs.EventSuspended, runs.EventInterrupted, runs.EventRetried)
	at := len(all)
	for at > 0 && slices.Contains(follows, all[at-1].Type) {
		at--
	}
	return slices.Insert(all, at, row)
}

// attemptInProgress reports whether an attempt of a run is in progress. An attempt that an earlier master began is not
// in progress, although the record says so until a program resumes the run.
func (k Runs) attemptInProgress(rec *runs.Record, source *admin.CacheCopy) bool {
	if source != nil && source.Of != rec.Message.Instance {
		return false
	}
	return rec.Open && rec.Ended == 0 && rec.Message.Epoch >= k.Cache.Pos().Epoch
}
