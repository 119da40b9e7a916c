package messages

import (
	"fmt"
	"math"

	"github.com/interlok-ha/interlok-ha/instance/internal/messages/kinds"
	"github.com/interlok-ha/interlok-ha/instance/internal/stuck"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// eventMissing stands for attempts or steps that are not stored.
const eventMissing = "missing"

// droppedLabel explains why the list of a delivery's attempts is incomplete.
const droppedLabel = "details were dropped to save memory; raise failover.cache.max.bytes to keep them"

// actTypes maps the outcome of a step or effect ([record.Act]) to the type of the event that shows it. The empty
// outcome means that none was recorded.
var actTypes = map[record.Outcome]string{
	"":               admin.EventInDoubt,
	record.Completed: admin.EventCompleted,
	record.Failed:    admin.EventError,
	record.Permanent: "failed-for-good",
	record.Skipped:   "skipped",
}

// changeTypes has the type of the event for each change by an operator.
var changeTypes = map[record.ChangeKind]string{
	record.ChangeCancel: admin.MessageCancelled,
	record.ChangeRetry:  admin.EventRetried,
}

// storyOf returns the attempts of a message with their effects and steps, and how it has ended.
func (a *API) storyOf(e *kinds.Entry, m *stuck.Message, d *admin.Message) (all []admin.MessageEvent) {
	story := a.endedStory(e, &m.Record, m.Runs)
	if story.Dropped {
		all = append(all, admin.MessageEvent{Type: eventMissing, Label: droppedLabel})
	}

	// The record may have been rewritten for housekeeping. m.Rested is the time from the last real change to that
	// write.
	changed := &admin.Time{Time: d.Updated.Add(-m.Rested)}

	var before uint32
	for _, attempt := range story.Attempts {
		all = appendChanges(all, story.Changes, before, attempt.Number)
		all = appendMissing(all, int(attempt.Number)-int(before)-1)
		before = attempt.Number
		isLast := attempt.Number == m.Attempts
		all = appendAttempt(all, &attempt, m.Trace.Timings, isLast && m.Runs)

		end := admin.MessageEvent{Type: admin.EventInterrupted, Attempt: attempt.Number, Instance: attempt.Instance}
		end.Time = kinds.TimeOf(attempt.Ended)
		switch {
		case isLast && m.Runs:
			continue
		case isLast && m.Stage() == record.StageDone:
			if m.OverruledCancel != 0 {
				at := kinds.TimeOf(m.OverruledCancel)
				all = append(all, admin.MessageEvent{Type: admin.MessageCancelled, Time: at})
			}
			end.Type = admin.MessageDone
			end.Time = changed
		case attempt.Error != "":
			end.Type = admin.MessageFailed
			end.Error = attempt.Error
		}
		all = append(all, end)
	}

	if m.Stage() == record.StageCancelled {
		dropRedeliveryAdvice(all)
	}

	count := len(all)
	all = appendChanges(all, story.Changes, before, math.MaxUint32)
	hasRetry := len(all) > count

	// An operator's retry resets m.Since to 0, which shows it even if the story lacks it.
	isJustRetried := m.Kind == record.Delivery && m.InFlight && m.Since == 0
	switch {
	case m.Stage() == record.StageCancelled:
		all = append(all, admin.MessageEvent{Type: admin.MessageCancelled, Time: changed})
	case isJustRetried && !hasRetry:
		all = append(all, admin.MessageEvent{Type: admin.EventRetried, Time: changed})
	}

	// The tries of another master follow without a row for their attempt, which has no number here.
	return append(all, appendAttempt(nil, &story.Elsewhere, nil, false)[1:]...)
}

// appendChanges appends an operator's changes between the starts of the attempts with the numbers from and to.
func appendChanges(all []admin.MessageEvent, changes []record.Change, from, to uint32) []admin.MessageEvent {
	for _, c := range changes {
		if name, isKnown := changeTypes[c.Kind]; isKnown && c.After >= from && c.After < to {
			all = append(all, admin.MessageEvent{Type: name, Time: kinds.TimeOf(c.At)})
		}
	}
	return all
}

// dropRedeliveryAdvice removes the request for another delivery from the errors of a message that does not run again.
func dropRedeliveryAdvice(all []admin.MessageEvent) {
	for i := range all {
		all[i].Error = codec.WithoutRedeliveryAdvice(all[i].Error)
	}
}

// appendAttempt appends the start of a delivery's attempt, and its steps and effects. goesOn says whether the attempt
// is in progress.
func appendAttempt(
	all []admin.MessageEvent, a *record.Attempt, timings []record.Timing, goesOn bool,
) []admin.MessageEvent {
	all = append(all, admin.MessageEvent{
		Type:     admin.EventAttempt,
		Attempt:  a.Number,
		Instance: a.Instance,
		Time:     kinds.TimeOf(a.Began),
	})

	acts, isWhole := timedActs(a, timings)
	if a.Omitted > 0 && !isWhole { // there may be more, because a message that is done keeps only some of its effects
		all = append(all, admin.MessageEvent{Type: eventMissing, Label: "some steps are missing"})
	}

	for _, act := range acts {
		row := admin.MessageEvent{
			Type:     actTypes[act.Outcome],
			Attempt:  a.Number,
			Instance: a.Instance,
			Step:     act.Name,
			Time:     act.began(),
			TookUs:   act.timing.Took,
			Error:    act.Error,
			Repeated: act.Repeated,
		}
		if act.ID != "" {
			row.Label = act.Name + " " + act.ID
		}
		if act.Outcome == "" && goesOn {
			row.Type = admin.EventInProgress
		}
		all = append(all, row)
	}
	return all
}

// appendMissing appends an event for n attempts of a delivery that are not stored, if there are any.
func appendMissing(all []admin.MessageEvent, n int) []admin.MessageEvent {
	if n <= 0 {
		return all
	}
	label := fmt.Sprintf("%d attempts are missing", n)
	if n == 1 {
		label = "1 attempt is missing"
	}
	return append(all, admin.MessageEvent{Type: eventMissing, Label: label, Size: n})
}
