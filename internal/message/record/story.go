package record

import (
	"cmp"
	"slices"
	"strings"
)

// The history of a message keeps its first attempt, its longest one, and the last three. These limits bound its size.
const (
	lastAttempts = 3
	// maxActs and maxActBytes limit the effects and steps that an attempt lists, and the size of their texts together.
	maxActs, maxActBytes = 16, 1500
	// MaxStoryError is how many bytes of each error are kept.
	MaxStoryError = 400
)

// Story is the history of a message's attempts. It is for operators, and only the order of retried files depends on it.
// The store drops old stories when memory is short. So a fact that only operators need belongs here, where it takes
// only a small share of the memory.
type Story struct {
	// Attempts has the attempts that are known, the oldest first. Their numbers show which are missing.
	Attempts []Attempt
	// Producers has the last call of each producer outside the effects, also from attempts that are no longer kept.
	Producers []Act
	// Changes has an operator's retries, and the cancels after which the message was opened again.
	Changes []Change
	// Elsewhere has the repeated tries that the master on the other side of a split has made. It has no number.
	Elsewhere Attempt
	// Dropped says that the store has once dropped the story, so it may lack what had happened until then.
	Dropped bool
	// MayLackLongest says that attempts are missing which were not compared with the others.
	MayLackLongest bool
}

// Attempt is one delivery of a message.
type Attempt struct {
	Number   uint32
	Instance string
	// Began and Ended are in ms since 1970, by the clock of Instance. They are 0 if they are not known. An attempt that
	// has succeeded ends with the last change of its record instead.
	Began, Ended int64
	// Error is empty if the attempt has succeeded, is in progress, or was interrupted.
	Error string
	// Acts has the effects and steps in the order of their start, and Omitted counts those for which there was no room.
	Acts    []Act
	Omitted int
}

// Act is an entry in the history of an attempt: a try of an effect, a call of a producer, or another step that has not
// completed.
type Act struct {
	Name, ID string
	// Outcome is Completed, Failed, Permanent or Skipped. It is empty if the act runs, or its outcome is unknown.
	Outcome Outcome
	Error   string
	// IsStep says that the act is not an effect. Repeated says that it may have happened before.
	IsStep, Repeated bool
	// Cancelled says that the act has failed because its context was cancelled.
	Cancelled bool
}

var effectOutcomes = [...]Outcome{EffectFailed: Failed, EffectCompleted: Completed, EffectPermanent: Permanent}

// CompleteStory returns the history of the message's attempts, given the stored one. If that lacks the last attempt, it
// is inferred from the rest of the record.
func (r *Record) CompleteStory(s Story) Story {
	if r.Attempts == 0 {
		return s
	}

	if len(s.Attempts) == 0 || s.Last().Number != r.Attempts {
		s.MayLackLongest = s.MayLackLongest || len(s.Attempts) < int(r.Attempts)-1
		s.BeginAttempt(r.Attempts)
		s.inferLastAttempt(r)
	}

	last := s.Last()
	last.Instance = r.Instance
	last.Began = r.Began
	if !r.Open && r.Stage() != StageCancelled && last.Ended == 0 {
		last.Error = cmp.Or(last.Error, Cut(r.Error, MaxStoryError))
	}
	return s
}

// inferLastAttempt fills the last attempt with the steps of a record. It adds the effects only to a first attempt,
// because otherwise it is not known to which attempt they belong.
func (s *Story) inferLastAttempt(r *Record) {
	var acts []Act
	for _, e := range r.Effects {
		if r.Attempts == 1 {
			acts = append(acts, ActOf(&e))
		}
	}

	// The order of steps and effects is not stored, but the effects that still run have usually begun last.
	at := len(acts)
	for at > 0 && acts[at-1].Outcome == "" {
		at--
	}

	if r.Kind != Delivery {
		for _, step := range r.Report.Steps {
			if step.Attempt == r.Attempts {
				acts = append(acts, Act{Name: step.Name, Outcome: step.Outcome, IsStep: true})
			}
		}
	}

	for i, step := range r.Steps {
		act := Act{Name: step.Name, Outcome: step.Outcome, IsStep: true}
		acts = slices.Insert(acts, at+i, act)
		if step.Kind == Producer {
			s.NoteProducer(act)
		}
	}

	for _, act := range acts {
		s.Last().Add(act)
	}
}

// ActOf returns the entry for an effect in the history of an attempt.
func ActOf(e *Effect) Act {
	act := Act{Name: e.Name, ID: e.ID, Outcome: effectOutcomes[e.State], Repeated: e.Tries > 1}
	if e.State == EffectPermanent {
		act.Error = Cut(string(e.Result), MaxStoryError)
	}
	return act
}

// OmitsAttempts reports whether an attempt before the last one is missing.
func (s *Story) OmitsAttempts() bool {
	return len(s.Attempts) > 0 && len(s.Attempts) < int(s.Last().Number)
}

// Last returns the latest attempt.
func (s *Story) Last() *Attempt { return &s.Attempts[len(s.Attempts)-1] }

// BeginAttempt appends an attempt. Of those between the first and the last three, it keeps only one that is the longest
// of all.
func (s *Story) BeginAttempt(number uint32) {
	s.Attempts = append(s.Attempts, Attempt{Number: number})
	if len(s.Attempts) <= 1+lastAttempts {
		return
	}

	first := s.Attempts[0].Number
	longest := slices.MaxFunc(s.Attempts, func(a, b Attempt) int { return cmp.Compare(a.tookMs(), b.tookMs()) }).Number
	recent := s.Attempts[len(s.Attempts)-lastAttempts].Number
	s.Attempts = slices.DeleteFunc(s.Attempts, func(a Attempt) bool {
		return a.Number != first && a.Number != longest && a.Number < recent
	})
}

// tookMs returns the duration of the attempt, or 0 if that is not known.
func (a *Attempt) tookMs() int64 {
	if a.Began == 0 || a.Ended == 0 {
		return 0
	}
	return a.Ended - a.Began
}

// NoteProducer stores the outcome of the latest call of a producer, unless too many other producers are listed.
func (s *Story) NoteProducer(call Act) {
	if i := slices.IndexFunc(s.Producers, call.IsSameAs); i >= 0 {
		s.Producers[i].Outcome = call.Outcome
	} else if len(s.Producers) < MaxRepeated {
		s.Producers = append(s.Producers, Act{Name: call.Name, Outcome: call.Outcome, IsStep: true})
	}
}

// Add appends an effect or a step, within the limits of an attempt.
func (a *Attempt) Add(act Act) {
	a.Acts = append(a.Acts, act)
	a.Trim()
}

// Trim omits effects and steps until the attempt is within its limits. It drops the least informative one first, and
// among equals the oldest.
func (a *Attempt) Trim() {
	for {
		size := 0
		least := 0
		for i, act := range a.Acts {
			size += len(act.Name) + len(act.ID) + len(act.Error)
			if act.importance() < a.Acts[least].importance() {
				least = i
			}
		}

		if len(a.Acts) <= maxActs && size <= maxActBytes {
			return
		}
		a.Acts = slices.Delete(a.Acts, least, least+1)
		a.Omitted++
	}
}

// IsSameAs reports whether both are tries of one effect or step.
func (a Act) IsSameAs(b Act) bool { return a.Name == b.Name && a.ID == b.ID && a.IsStep == b.IsStep }

// importance ranks an effect or a step by how much it explains about its attempt; a higher number explains more. The
// error of a cancelled context ranks low, because in an errgroup it is only the consequence of another error.
func (a Act) importance() int {
	switch {
	case a.Outcome == Skipped:
		return 0
	case a.Outcome == Completed && !a.Repeated:
		return 1
	case a.Outcome == Completed, a.Cancelled:
		return 2
	case a.Outcome == "":
		return 3
	}
	return 4
}

// Cause returns the effect or step whose error has made the last attempt fail. Its name is empty if there is none.
// story is the history of the message.
func (r *Record) Cause(story Story) (cause Act) {
	hasFailed := r.Stage().IsPending() || r.Stage().IsFinal()
	if !hasFailed || r.Open || r.Error == "" {
		return Act{}
	}

	best := 0
	// If no error text matches, a failure may still be the cause: an HTTP handler returns no error, and a handler that
	// calls undos has had some reason. Any other handler may have ignored a failure, so then only the step in r.Step
	// counts.
	hidesCause := r.Origin() == FromRequest || r.HasUndo()
	for _, act := range r.unresolvedFailures(story) {
		if strings.Contains(r.Error, act.Error) {
			return act
		}

		rank := act.importance()
		if r.IsUndo(act.Name, act.ID) {
			rank = 1 // a failed undo ranks below the other failures
		}
		if rank >= best && (hidesCause || act.Name == r.Step) {
			cause = act
			best = rank
		}
	}
	return cause
}

// unresolvedFailures returns the effects that have failed permanently, and the effects and steps that have failed in
// the last attempt and were not tried again in it.
func (r *Record) unresolvedFailures(s Story) (all []Act) {
	for _, e := range r.Effects {
		if e.State == EffectPermanent {
			all = append(all, ActOf(&e))
		}
	}
	if len(s.Attempts) > 0 {
		for _, act := range s.Last().Acts {
			all = slices.DeleteFunc(all, act.IsSameAs)
			if act.Error != "" {
				all = append(all, act)
			}
		}
	}
	return all
}
