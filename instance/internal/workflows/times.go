package workflows

import (
	"time"

	"github.com/interlok-ha/interlok-ha/instance/internal/messages/kinds"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/internal/workflow/runs"
)

// ReadTimes collects the time of a run, and the times of its steps from its journal.
func (k Runs) ReadTimes(m *kinds.Entry, t *kinds.Times) {
	whole, created := tryOfRun(m)
	t.BeganMs = created
	t.IsRun = true

	journal := runs.PeekJournal(&m.Envelope, k.Entries.Blocks)
	t.Lacks.Steps = len(journal) == 0
	t.Lacks.Failures = t.Lacks.Steps

	// Each end but the last was followed by a retry or a cancel.
	lastEnd := -1
	for e := range journal.Outcomes {
		if try, ok := e.StepTry(); ok {
			t.Tries = append(t.Tries, try)
			t.Lacks.Steps = t.Lacks.Steps || (try.Ending == record.TryInterrupted && try.TookUs == 0)
		} else if e.EndsRun() {
			lastEnd = len(t.Tries)
			t.Tries = append(t.Tries, runs.RunTry(e.Type, created, e.At))
			t.Tries[lastEnd].Ending = record.TryRetried
		}
	}

	if whole.Ending == record.TryFailed && lastEnd >= 0 {
		t.Tries[lastEnd] = whole
	} else if whole.TookUs > 0 {
		t.Tries = append(t.Tries, whole)
	}

	if len(m.Steps) > 0 {
		k.addOpenSteps(m, t)
	}
}

// addOpenSteps adds the steps of a run that are running, or whose interruption is not in the journal yet.
func (k Runs) addOpenSteps(m *kinds.Entry, t *kinds.Times) {
	rec := k.Engine.PeekRecord(&m.Envelope)
	goesOn := k.attemptInProgress(rec, nil)
	if goesOn {
		rec.Ended = time.Now().UnixMilli()
	}

	for _, e := range rec.OpenSteps() {
		try, _ := e.StepTry() // Each open step has a name.
		try.IsUnsettled = true
		if goesOn {
			try.Ending = record.TryRunning
		}
		t.Tries = append(t.Tries, try)
	}
}

// tryOfRun returns the time from the start of a run to its end or until now, and that start. Both are zero if the run
// is damaged.
func tryOfRun(m *kinds.Entry) (_ record.Try, created int64) {
	state, created, ok := runs.PeekHeader(&m.Envelope)
	switch {
	case !ok:
		return record.Try{}, 0
	case state == admin.MessageRunning:
		return runs.RunTry(state, created, time.Now().UnixMilli()), created
	}
	return runs.RunTry(state, created, runs.PeekEnd(&m.Envelope, state)), created
}
