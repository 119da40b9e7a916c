package ledger

import (
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// This file updates the [record.Story], the history of a message's attempts, during a delivery. It is written only
// together with other changes. A first attempt needs no story until something fails, and stores none unless it ends
// without success, expires, or ignores the error of an effect.

// noteAttempt adds the next attempt to the message's history, with the effects that it will skip. It is called before
// the record changes for that attempt.
func (r *reservation) noteAttempt() {
	if r.Attempts == 0 {
		return
	}

	r.story = new(codec.StoryOf(&r.Record))
	r.Trace.CutOffAll(r.story)
	r.earlierProducers = slices.Clone(r.Earlier)
	for _, p := range r.story.Producers {
		r.earlierProducers = append(r.earlierProducers, p.Name)
	}

	r.story.BeginAttempt(r.Attempts + 1)
	for _, e := range r.Effects {
		if e.State == record.EffectCompleted && !e.Nested {
			r.story.Last().Add(record.Act{Name: e.Name, ID: e.ID, Outcome: record.Skipped})
		}
	}
	r.EncodedStory = codec.EncodeStory(r.story)
}

// noteBegin adds an effect or a step that begins to the message's history, if there is one.
func (r *reservation) noteBegin(act record.Act) {
	if r.story != nil && !r.isRoutine(act) {
		r.story.Last().Add(act)
		r.storeStory()
	}
}

// noteStep adds a step that begins outside the effects to the message's history. Unlike an effect, a producer runs
// again in each attempt, and is then listed as repeated.
func (r *reservation) noteStep(name, kind string) {
	act := record.Act{Name: name, IsStep: true}
	if kind == record.Producer {
		hasFailed := slices.Contains(r.Steps, record.Step{Name: name, Kind: kind, Outcome: record.Failed})
		act.Repeated = hasFailed || r.Diverged || slices.Contains(r.earlierProducers, name)
		r.ensureStory().NoteProducer(act)
	}
	if act.Repeated && len(r.Repeated) < record.MaxRepeated && !slices.Contains(r.Repeated, name) {
		r.Repeated = append(slices.Clip(r.Repeated), name)
	}
	r.noteBegin(act)
}

// noteEnd stores the outcome of an effect or a step in the message's history, and is called before the record changes.
// With the outcome Withdrawn, the entry is removed.
func (r *reservation) noteEnd(act record.Act, outcome call.Outcome, text string) {
	hasFailed := outcome == call.Failed || outcome == call.Permanent
	if r.story == nil && !hasFailed {
		return
	}

	a := r.ensureStory().Last()
	i := slices.IndexFunc(a.Acts, func(begun record.Act) bool { return begun.IsSameAs(act) && begun.Outcome == "" })
	if i < 0 {
		if act.IsStep { // the step has run inside an effect
			return
		}

		if !r.isRoutine(act) { // the entry was dropped for lack of room while the effect ran
			a.Omitted = max(0, a.Omitted-1)
		} else if !hasFailed {
			return
		}
		i = len(a.Acts)
		a.Acts = append(a.Acts, act)
	}

	ended := &a.Acts[i]
	switch {
	case hasFailed:
		ended.Outcome = outcome
		codec.SetError(ended, record.Cut(text, record.MaxStoryError))
	case outcome == call.Completed:
		ended.Outcome = outcome
	case outcome == call.Withdrawn:
		a.Acts = slices.Delete(a.Acts, i, i+1)
	}

	a.Trim()
	r.storeStory()
}

// noteStepEnd stores the outcome of a step in the message's history. Only a producer or a failure stays listed there.
func (r *reservation) noteStepEnd(s record.Step, text string) {
	act := record.Act{Name: s.Name, Outcome: s.Outcome, IsStep: true}
	if s.Kind != record.Producer && s.Outcome == record.Completed {
		r.noteEnd(act, call.Withdrawn, "")
		return
	}
	r.noteEnd(act, s.Outcome, text)
	if r.story != nil && slices.ContainsFunc(r.story.Producers, act.IsSameAs) {
		r.story.NoteProducer(act)
		r.storeStory()
	}
}

// noteAttemptFailed adds the error with which the attempt ends.
func (r *reservation) noteAttemptFailed() { r.noteAttemptEnd(time.Now().UnixMilli(), r.Error) }

// noteAttemptEnd sets when and why the attempt has ended, in ms since 1970. With zero values, the attempt goes on.
func (r *reservation) noteAttemptEnd(ended int64, why string) {
	a := r.ensureStory().Last()
	a.Ended = ended
	a.Error = record.Cut(why, record.MaxStoryError)
	r.EncodedStory = codec.EncodeStory(r.story)
}

// keepIgnoredErrors stores the history of an attempt that succeeds although an effect has failed. The effect may be
// optional, but an operator has to be able to find its error, which a done record has nowhere else.
func (r *reservation) keepIgnoredErrors() {
	if r.Has(record.EffectFailed) || r.Has(record.EffectPermanent) {
		r.EncodedStory = codec.EncodeStory(r.ensureStory())
	}
}

// ensureStory returns the message's history, which it creates from the record if necessary.
func (r *reservation) ensureStory() *record.Story {
	if r.story == nil {
		r.story = new(codec.StoryOf(&r.Record))
	}
	return r.story
}

// storeStory encodes the history of the attempts into r.EncodedStory. It does nothing during a first attempt whose
// history has not been needed so far.
func (r *reservation) storeStory() {
	if r.Attempts > 1 || r.EncodedStory != nil {
		r.EncodedStory = codec.EncodeStory(r.story)
	}
}
