package messages

import (
	"cmp"
	"time"

	"github.com/interlok-ha/interlok-ha/instance/internal/messages/kinds"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// ReadTimes collects the times of a message from its story and its trace.
func (k reportedKind) ReadTimes(m *kinds.Entry, t *kinds.Times) {
	t.BeganMs = m.Started
	if m.Archived { // The archive keeps no times.
		return
	}

	r := &t.Scratch
	m.ReadRecord(r)
	timings := r.Trace.Timings

	namesStep := m.Step != "" && m.Step != m.Workflow
	hasSteps := len(r.Effects) > 0 || len(m.Steps) > 0 || namesStep
	t.OmitsSteps = r.Trace.Omits != record.OmitsNothing
	t.Lacks.Steps = (hasSteps && len(timings) == 0) || r.Trace.Omits == record.OmitsExtremes

	// The last attempt may be in progress. It is unsettled if it has not failed, although it may have cut off steps.
	goesOn := false
	isUnsettled := true
	if m.Attempts == 1 && m.HasSucceededAtOnce() { // This spares nearly all messages the work for a story.
		only := record.Attempt{Number: 1, Began: m.Started, Ended: m.Updated - r.Rested.Milliseconds()}
		r.Trace.CutOff(&only)
		t.Tries = append(t.Tries, only.Try(timings, true))
	} else {
		goesOn = k.isProcessing(m, r)
		isUnsettled = k.readAttempts(m, r, t, goesOn)
	}

	for i := range timings {
		s := &timings[i]
		try := s.Try()
		isLeftOpen := s.Outcome == "" && s.Attempt == m.Attempts
		try.IsUnsettled = isLeftOpen && isUnsettled

		switch {
		case isLeftOpen && goesOn:
			try = runningTry(s.Name, s.Began)
		case s.Outcome == "" && s.Took == 0: // The end of its attempt is not stored.
			t.Lacks.Steps = true
		}
		t.Tries = append(t.Tries, try)
	}
}

// readAttempts adds the attempts in the story of a message, and reports whether the last one is unsettled.
func (a *API) readAttempts(m *kinds.Entry, r *record.Record, t *kinds.Times, goesOn bool) (isUnsettled bool) {
	story := a.endedStory(m, r, goesOn)

	t.OmittedAttempts = int(m.Attempts) - len(story.Attempts)
	t.Lacks.Attempts = t.OmittedAttempts > 0 && story.MayLackLongest
	t.Lacks.Steps = t.Lacks.Steps || story.Dropped
	t.BeganMs = 0

	for _, attempt := range story.Attempts {
		isLast := attempt.Number == m.Attempts
		isUnsettled = isLast && r.Open && attempt.Error == ""
		if attempt.Number == 1 {
			t.BeganMs = attempt.Began
		}

		switch {
		case isLast && goesOn:
			t.Tries = append(t.Tries, runningTry("", attempt.Began*1000))
		case attempt.Began != 0 && attempt.Ended != 0:
			t.Tries = append(t.Tries, attempt.Try(r.Trace.Timings, isLast && r.Stage() == record.StageDone))
		default:
			t.Lacks.Attempts = true
		}

		if r.Trace.Omits != record.OmitsOrdinary { // Otherwise the trace has the failures that matter.
			cutOff := record.Try{EndedMs: cmp.Or(attempt.Ended, m.Updated), Ending: record.TryInterrupted}
			cutOff.IsUnsettled = isUnsettled
			if isLast && goesOn {
				cutOff.Ending = record.TryRunning
			}
			addUntimedFailures(t, &attempt, r.Trace.Timings, cutOff)
		}
	}

	t.Lacks.Failures = t.Lacks.Steps && (t.OmittedAttempts > 0 || story.Dropped)
	return isUnsettled
}

// runningTry returns a try that has begun at this time in µs since 1970, and goes on.
func runningTry(step string, beganUs int64) record.Try {
	now := time.Now()
	took := max(1, now.UnixMicro()-beganUs)
	return record.Try{Step: step, EndedMs: now.UnixMilli(), TookUs: took, Ending: record.TryRunning}
}

// addUntimedFailures adds the steps of an attempt that only the story has, if they have failed or were cut off. cutOff
// describes a step without an outcome, and the others get its time.
func addUntimedFailures(t *kinds.Times, a *record.Attempt, timings []record.Timing, cutOff record.Try) {
	acts, _ := timedActs(a, timings)
	for _, act := range acts {
		try := cutOff
		try.Step = act.Name
		switch {
		case act.timing.Attempt != 0, act.Outcome == record.Skipped:
			continue
		case act.Outcome == record.Completed:
			t.Lacks.Steps = true
			continue
		case act.Outcome != "":
			try.Ending = record.TryFailed
		}

		t.Tries = append(t.Tries, try)
		t.Lacks.Steps = t.Lacks.Steps || try.Ending != record.TryRunning
	}
}

// timesOf returns the stored times of a message or a run.
func (a *API) timesOf(m *kinds.Entry) *kinds.Times { return m.Times(a.kindOf(m)) }
