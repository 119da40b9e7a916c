package record

import "slices"

// This file finds the effects that both sides of a split have run. A record does not say which of its outcomes are from
// before the split, but the histories of the two versions show which attempts they share.

// lastAct is the last try of an effect or a producer in one version of a message.
type lastAct struct {
	Act
	attempt  uint32
	instance string
}

// lastActs returns the last try of each effect and producer. An effect that both the story and the trace lack counts as
// one of the first attempt.
func (r *Record) lastActs(s *Story) (all []lastAct) {
	for _, e := range r.Effects {
		last := lastAct{ActOf(&e), 1, r.Instance}
		for _, t := range r.Trace.Timings {
			if t.Name == e.Name && t.ID == e.ID {
				last.attempt = t.Attempt
			}
		}
		if e.Tries > 0 {
			all = append(all, last)
		}
	}

	for _, a := range s.Attempts {
		for _, act := range a.Acts {
			isProducer := slices.ContainsFunc(s.Producers, act.IsSameAs) || slices.Contains(r.publishes(), act.Name)
			if act.Outcome != Skipped && (!act.IsStep || isProducer) {
				all = slices.DeleteFunc(all, func(earlier lastAct) bool { return earlier.IsSameAs(act) })
				all = append(all, lastAct{act, a.Number, a.Instance})
			}
		}
	}
	return all
}

// firstUnshared returns the number of the first attempt that the two versions surely do not have in common.
func firstUnshared(own, other *Story) uint32 {
	for _, a := range own.Attempts {
		differs := func(b Attempt) bool {
			areKnown := a.Began != 0 && b.Began != 0
			isSameStart := a.Began == b.Began && a.Instance == b.Instance
			return a.Number == b.Number && areKnown && !isSameStart
		}
		if slices.ContainsFunc(other.Attempts, differs) {
			return a.Number
		}
	}
	return min(own.Last().Number, other.Last().Number) + 1
}

// AddRepeatsOf marks the effects and producers of r as repeated that other has run too, and adds those tries to the
// story of r. It reports whether there are any.
func (r *Record) AddRepeatsOf(other *Record, story, otherStory *Story) (hasAdded bool) {
	if r.Attempts == 0 || other.Attempts == 0 {
		return false
	}

	unshared := firstUnshared(story, otherStory)
	own := r.lastActs(story)
	for _, theirs := range other.lastActs(otherStory) {
		i := slices.IndexFunc(own, func(ours lastAct) bool { return ours.IsSameAs(theirs.Act) })
		if i < 0 {
			continue
		}

		// A shared attempt can have gone on after the fork, so r may not know of a try in it.
		isUnknownHere := own[i].attempt >= unshared && !own[i].Repeated
		isRepeatedOnlyThere := theirs.Repeated && !slices.Contains(r.Repeated, theirs.Name)
		if theirs.attempt >= unshared || isUnknownHere || isRepeatedOnlyThere {
			r.addRepeat(theirs, story)
			hasAdded = true
		}
	}
	return hasAdded
}

// addRepeat adds the try of another master.
func (r *Record) addRepeat(try lastAct, story *Story) {
	r.Repeated = WithName(r.Repeated, try.Name, MaxRepeated)
	if i := slices.IndexFunc(r.Effects, func(e Effect) bool { return ActOf(&e).IsSameAs(try.Act) }); i >= 0 {
		r.Effects[i].Tries++
	}

	try.Repeated = true
	story.Elsewhere.Instance = try.instance
	story.Elsewhere.Add(try.Act)
}
