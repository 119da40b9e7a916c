package messages

import (
	"cmp"

	"github.com/interlok-ha/interlok-ha/instance/internal/messages/kinds"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// ReadTimes collects the times of a message from its story and its trace.
func (reportedKind) ReadTimes(m *kinds.Entry, t *kinds.Times) {
	if m.Archived { // The archive keeps no times.
		return
	}

	r := &t.Scratch
	m.ReadRecord(r)
	timings := r.Trace.Timings
	for i := range timings {
		if s := &timings[i]; s.Outcome != "" {
			ended := (s.Began + s.Took) / 1000
			t.Tries = append(t.Tries, kinds.Try{
				Step: s.Name, EndedMs: ended, TookUs: s.Took, HasFailed: isFailure(s.Outcome),
			})
		}
	}

	namesStep := m.Step != "" && m.Step != m.Workflow
	hasSteps := len(r.Effects) > 0 || len(m.Steps) > 0 || namesStep
	lacksFirstAttempt := len(timings) == 0 || timings[0].Attempt > 1
	t.Lacks.Steps = (hasSteps && lacksFirstAttempt) || len(timings) == record.MaxTimings

	changed := m.Updated - r.Rested.Milliseconds()
	if m.Attempts == 1 && m.HasSucceededAtOnce() { // This spares nearly all messages the work for a story.
		t.Tries = append(t.Tries, tryOfAttempt(&record.Attempt{Number: 1, Began: m.Started, Ended: changed}, timings))
		return
	}

	story := codec.StoryOf(r)
	if len(story.Attempts) > 0 && endsWithLastChange(r) {
		story.Last().Ended = changed
	}
	t.Lacks.Attempts = len(story.Attempts) < int(m.Attempts)
	t.Lacks.Failures = t.Lacks.Steps && (t.Lacks.Attempts || story.Dropped)

	for _, a := range story.Attempts {
		mayGoOn := a.Number == m.Attempts && r.Open && a.Ended == 0
		addUntimedFailures(t, &a, timings, cmp.Or(a.Ended, changed), mayGoOn)

		if a.Began != 0 && a.Ended != 0 {
			t.Tries = append(t.Tries, tryOfAttempt(&a, timings))
		} else if !mayGoOn {
			t.Lacks.Attempts = true
		}
	}
}

func isFailure(o record.Outcome) bool { return o == record.Failed || o == record.Permanent }

// endsWithLastChange reports whether the last change of a message was the end of its last attempt. The story has the
// end of an attempt only if that is a delivery's, and has failed.
func endsWithLastChange(r *record.Record) bool {
	isReportedFailure := r.Kind != record.Delivery && r.Stage() == record.StageFailed && !r.WasDropped()
	return r.Stage() == record.StageDone || isReportedFailure
}

// tryOfAttempt converts an attempt that has ended. It lasts at least as long as its steps, because a program may have
// reported all of them at the end.
func tryOfAttempt(a *record.Attempt, timings []record.Timing) kinds.Try {
	took := max(1, (a.Ended-a.Began)*1000)
	var first *record.Timing
	for i := range timings {
		if s := &timings[i]; s.Attempt == a.Number {
			first = cmp.Or(first, s)
			took = max(took, s.Began+s.Took-first.Began)
		}
	}
	return kinds.Try{EndedMs: a.Ended, TookUs: took, HasFailed: a.Error != ""}
}

// addUntimedFailures adds the failed steps of an attempt that only the story has, and the steps that its end has cut
// off. They get the time ended.
func addUntimedFailures(t *kinds.Times, a *record.Attempt, timings []record.Timing, ended int64, mayGoOn bool) {
	acts, _ := timedActs(a, timings)
	for _, act := range acts {
		isCutOff := act.Outcome == "" && !mayGoOn
		if act.timing.Outcome == "" && (isFailure(act.Outcome) || isCutOff) {
			t.Tries = append(t.Tries, kinds.Try{Step: act.Name, EndedMs: ended, HasFailed: true})
			t.Lacks.Steps = true
		}
	}
}

// timesOf returns the stored times of a message or a run.
func (a *API) timesOf(m *kinds.Entry) *kinds.Times { return m.Times(a.kindOf(m)) }
