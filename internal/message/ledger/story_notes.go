package ledger

import (
	"slices"
	"time"
)

// This file updates the [Story], the history of a message's attempts, during a delivery. It is written only together
// with other changes. A first attempt needs no story until something fails, and stores none until it has ended without
// success.

// producer is the kind of a step that publishes the message.
const producer = "producer"

// noteAttempt adds the next attempt to the message's history, with the effects that it will skip. It is called before
// the record changes for that attempt.
func (r *reservation) noteAttempt() {
	if r.Attempts == 0 {
		return
	}

	r.story = new(r.Story())
	r.earlierProducers = slices.Clone(r.Earlier)
	for _, p := range r.story.Producers {
		r.earlierProducers = append(r.earlierProducers, p.Name)
	}

	r.story.beginAttempt(r.Attempts + 1)
	for _, e := range r.Effects {
		isBookkeeping := e.IsMark() || e.IsCheckpoint()
		if e.State == EffectCompleted && !e.Nested && !isBookkeeping {
			r.story.last().add(Act{Name: e.Name, ID: e.ID, Outcome: Skipped})
		}
	}
	r.EncodedStory = r.story.encode()
}

// noteBegin adds an effect or a step that begins to the message's history, if there is one.
func (r *reservation) noteBegin(act Act) {
	if r.story != nil && !IsMark(act.Name, act.ID) && !r.isRoutine(act) {
		r.story.last().add(act)
		r.storeStory()
	}
}

// noteStep adds a step that begins outside the effects to the message's history. Unlike an effect, a producer runs
// again in each attempt, and is then listed as repeated.
func (r *reservation) noteStep(name, kind string) {
	act := Act{Name: name, IsStep: true}
	if kind == producer {
		hasFailed := slices.Contains(r.Steps, Step{Name: name, Kind: kind, Outcome: Failed})
		act.Repeated = hasFailed || r.Diverged || slices.Contains(r.earlierProducers, name)
		r.ensureStory().noteProducer(act)
	}
	if act.Repeated && len(r.Repeated) < maxRepeated && !slices.Contains(r.Repeated, name) {
		r.Repeated = append(slices.Clip(r.Repeated), name)
	}
	r.noteBegin(act)
}

// noteEnd stores the outcome of an effect or a step in the message's history, and is called before the record changes.
// With the outcome Withdrawn, the entry is removed.
func (r *reservation) noteEnd(act Act, outcome Mode, text string) {
	hasFailed := outcome == Failed || outcome == Permanent
	if (r.story == nil && !hasFailed) || IsMark(act.Name, act.ID) {
		return
	}

	a := r.ensureStory().last()
	i := slices.IndexFunc(a.Acts, func(begun Act) bool { return begun.isSameAs(act) && begun.Outcome == "" })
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
		ended.Error = Cut(text, maxStoryError)
	case outcome == Completed:
		ended.Outcome = outcome
	case outcome == Withdrawn:
		a.Acts = slices.Delete(a.Acts, i, i+1)
	}

	a.trim()
	r.storeStory()
}

// noteStepEnd stores the outcome of a step in the message's history. Only a producer or a failure stays listed there.
func (r *reservation) noteStepEnd(s Step, text string) {
	act := Act{Name: s.Name, Outcome: s.Outcome, IsStep: true}
	if s.Kind != producer && s.Outcome == Completed {
		r.noteEnd(act, Withdrawn, "")
		return
	}
	r.noteEnd(act, s.Outcome, text)
	if r.story != nil && slices.ContainsFunc(r.story.Producers, act.isSameAs) {
		r.story.noteProducer(act)
		r.storeStory()
	}
}

// noteAttemptFailed adds the error with which the attempt ends.
func (r *reservation) noteAttemptFailed() {
	a := r.ensureStory().last()
	a.Ended = time.Now().UnixMilli()
	a.Error = Cut(r.Error, maxStoryError)
	r.EncodedStory = r.story.encode()
}

// ensureStory returns the message's history, which it creates from the record if necessary.
func (r *reservation) ensureStory() *Story {
	if r.story == nil {
		r.story = new(r.Story())
	}
	return r.story
}

// storeStory encodes the history of the attempts into r.EncodedStory. It does nothing during a first attempt, whose
// history is stored only if the attempt fails.
func (r *reservation) storeStory() {
	if r.Attempts > 1 {
		r.EncodedStory = r.story.encode()
	}
}
