package ledger

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"
	"time"
)

// reservation is a delivery in progress, with the present state of its record.
type reservation struct {
	Record
	// report is nil unless the message is reported.
	report *reporting

	term        uint64
	remember    time.Duration // for how long the workflow's ended messages are to be recognised, or 0
	onInterrupt func(why error)
	unsaved     bool  // whether the record has changed since it was saved
	saveErr     error // why the last save has failed

	index       map[effectName]int // the position of each effect in Record.Effects; nil while there are few
	running     []Effect           // the effects in progress, as they were before they began
	resultBytes int                // the size of all results, in bytes
	followed    bool               // whether Effect.Followed is set for all permanent errors so far
	failures    []stepFailure      // the last failures of this attempt

	// checkpoints has the progress of each call of profiler.Each.
	checkpoints []*Checkpoint
	// changed lists the checkpoints whose entries among the effects are out of date.
	changed []*Checkpoint
	// maxFailures is Call.Attempts.
	maxFailures uint32

	// marks counts the entries of Effects that only store the decision for an undo.
	marks int
	// unreached contains the effects that earlier deliveries have left without an outcome, and that this one has not
	// run.
	unreached map[effectName]bool
	// isResumed says that Resume makes this delivery.
	isResumed bool
	// grace is for how long the delivery has asked to go on in a planned stop.
	grace time.Duration
	// cancelledAt is when an operator has cancelled the message during this delivery, in ms since 1970, or 0.
	cancelledAt int64
	// failedInner is the last inner delivery of this attempt that has returned a permanent error.
	failedInner Inner
	// hasInnerAside says that an inner delivery of this attempt is set aside.
	hasInnerAside bool
	// unfinishedInner lists the inner deliveries of this attempt that have left their messages unfinished.
	unfinishedInner []Inner
	// skipsIncomplete says that an effect of an earlier attempt has completed without an inner message.
	skipsIncomplete bool

	// deposed says what deposed masters have begun of the message. It is nil if none had it, or if that is unknown.
	deposed *deposedWork

	// story is the history of the attempts. It is nil as long as the record itself fully describes the first attempt.
	story *Story
	// earlierProducers names the producers that earlier attempts have called.
	earlierProducers []string
}

type effectName struct{ name, id string }

func (n effectName) matches(e Effect) bool { return e.ID == n.id && e.Name == n.name }

// indexOf returns the index of an effect in a list, or -1. Unlike slices.IndexFunc, it copies no element.
func indexOf(list []Effect, n effectName) int {
	for i := range list {
		if list[i].ID == n.id && list[i].Name == n.name {
			return i
		}
	}
	return -1
}

type stepFailure struct{ step, text string }

// noteFailure remembers why an effect or a step has failed.
func (r *reservation) noteFailure(step, text string) {
	r.failures = append(r.failures[max(0, len(r.failures)+1-maxSteps):], stepFailure{step, Cut(text, MaxError/2)})
}

// setFailedStep sets r.Step to the effect or step that has made the handler fail. That is the first one whose error
// text is contained in the handler's error. It need not be the last one that ran, because a handler may clean up after
// an error.
func (r *reservation) setFailedStep() {
	isCause := func(f stepFailure) bool { return strings.Contains(r.Error, f.text) }
	if i := slices.IndexFunc(r.failures, isCause); i >= 0 {
		r.Step = r.failures[i].step
	}
}

// fewEffects is the number of effects up to which a search is faster than an index.
const fewEffects = 8

// reserve begins the next attempt of a message, and returns its reservation. It counts what earlier attempts have left
// in the record. The caller sets the stage, and saves the record.
func reserve(rec Record, c *Call, term uint64) *reservation {
	r := &reservation{Record: rec, term: term, remember: c.Remember, grace: c.Grace, onInterrupt: c.Interrupt}
	r.checkpoints = r.Checkpoints()
	r.maxFailures = c.Attempts
	r.isResumed = c.Mode == Resume
	r.noteAttempt()
	r.Acknowledged = false
	r.Conflict = false
	r.Silent = false
	r.RefusedInner = nil

	r.skipsIncomplete = r.hasIncompleteEffect()
	if !r.skipsIncomplete {
		r.FailedInner = Inner{}
	}

	if r.Open {
		r.Crashes++
	}
	if c.Mode != Resume {
		r.Source = c.Mode
		r.Stamp = c.Stamp
	}

	r.markAttempt(attemptBegun)
	r.Delivered = true
	r.Steps = nil
	r.Step = cmp.Or(r.Step, r.Workflow)
	r.Fingerprint = cmp.Or(c.Fingerprint, r.Fingerprint)
	r.Since = cmp.Or(r.Since, time.Now().UnixMilli())
	r.Attempts++

	// Rebuild what the reservation tracks about the effects of earlier attempts.
	if len(r.Effects) > 0 {
		r.unreached = map[effectName]bool{}
	}
	for i := range r.Effects {
		if e := &r.Effects[i]; e.IsMark() {
			r.marks++
		} else if !e.isSettled() {
			r.unreached[effectName{e.Name, e.ID}] = true
		} else if !e.IsCheckpoint() {
			r.resultBytes += len(e.Result)
		}
	}
	for _, undo := range r.Undos() {
		r.resultBytes -= len(undo.Result) // undos do not count towards the limit of results
	}
	return r
}

func (r *reservation) interrupt(why error) {
	if r.onInterrupt != nil {
		r.onInterrupt(why)
	}
}

// effectIndex returns the index of an effect in r.Effects, or -1.
func (r *reservation) effectIndex(n effectName) int {
	if len(r.Effects) <= fewEffects || len(r.checkpoints) > 0 { // each part that completes would spoil the index
		return indexOf(r.Effects, n)
	}

	if r.index == nil {
		r.index = map[effectName]int{}
	}
	for i := len(r.index); i < len(r.Effects); i++ {
		r.index[effectName{r.Effects[i].Name, r.Effects[i].ID}] = i
	}
	if i, ok := r.index[n]; ok {
		return i
	}
	return -1
}

// beginEffect records the start of an effect. If the effect must not run, it returns the state for the answer.
func (r *reservation) beginEffect(c *Call) (state AnswerState) {
	n := effectName{c.Effect, c.EffectID}
	i := r.effectIndex(n)
	switch {
	case i >= 0 && indexOf(r.running, n) >= 0:
		return Busy
	case i >= 0 && r.Effects[i].State == EffectPermanent && r.isUndo(n): // it was a plain effect when it failed
		r.Effects[i].State = EffectFailed
		r.Effects[i].Result = nil
	case i >= 0 && r.Effects[i].isSettled():
		return AnswerCompleted
	case i < 0 && !r.hasRoomFor(n) && !r.hasReserveFor(n):
		return Full
	case i < 0:
		i = len(r.Effects)
		r.Effects = append(r.Effects, Effect{Name: c.Effect, ID: c.EffectID})
		if IsMark(c.Effect, c.EffectID) {
			r.marks++
		}
	}

	e := &r.Effects[i]
	r.running = append(r.running, *e)
	e.Outer = c.Mode != Nested
	e.Unknown = false
	e.Retried = false
	if e.Tries == 0 && r.mayHaveRunElsewhere(n) {
		e.Tries++
	}

	e.Tries++
	e.State = EffectBegun
	e.Nested = c.Mode == Nested
	if !e.IsMark() {
		r.Step = c.Effect
	}
	r.noteBegin(actOf(e))

	// If an effect has failed permanently before this one, the handler has now relied on that failure. The flag keeps
	// an operator's retry from running the failed effect again.
	if len(r.checkpoints) > 0 {
		r.flagFollowedAmongParts(c.EffectID)
	} else if !r.followed {
		for i := range r.Effects {
			r.Effects[i].Followed = r.Effects[i].State == EffectPermanent
		}
		r.followed = true
	}
	return ""
}

// endEffect records the outcome of an effect. It returns false, and changes nothing, if the effect was not running.
func (r *reservation) endEffect(c *Call) bool {
	n := effectName{c.Effect, c.EffectID}
	at := indexOf(r.running, n)
	if at < 0 {
		return false
	}

	before := r.running[at]
	r.running = slices.Delete(r.running, at, at+1)
	i := r.effectIndex(n)
	e := &r.Effects[i]
	r.noteEnd(actOf(e), c.Mode, c.Error)
	if c.NotCalled {
		e.Tries = before.Tries
	}

	// settle stores the final outcome, if the result fits. Undos and their marks do not count towards MaxResults.
	settle := func(state EffectState, result []byte) {
		if r.isUndoOrMark(n) && len(result) <= maxMark {
			e.State = state
			e.Result = result
		} else if r.resultBytes+len(result) <= MaxResults { // otherwise it stays in doubt
			e.State = state
			e.Result = result
			r.resultBytes += len(result)
		}
	}

	if c.Mode == Failed || c.Mode == Permanent {
		r.noteFailure(c.Effect, c.Error)
	}
	if c.Mode != Withdrawn {
		delete(r.unreached, n)
	}

	switch c.Mode {
	case Completed:
		e.Incomplete = c.Incomplete
		if len(c.Result) == 0 {
			c.Result = json.RawMessage("null")
		}
		settle(EffectCompleted, c.Result)
	case Permanent:
		settle(EffectPermanent, []byte(cmp.Or(Cut(c.Error, MaxError), string(Failed))))
		r.followed = false
	case Failed:
		e.State = EffectFailed
	case Withdrawn: // the effect has not run, so restore its earlier entry, or remove a new one
		*e = before
		if e.Tries == 0 {
			if e.IsMark() {
				r.marks--
			}
			r.Effects = slices.Delete(r.Effects, i, i+1)
			r.index = nil
		}
	}
	return true
}

// beginStep notes the start of a step that is not an effect. If the record lists too many steps, the oldest one that
// has ended is dropped.
func (r *reservation) beginStep(c *Call) {
	if len(r.running) == 0 { // a running effect is more informative than the steps inside it
		r.Step = c.Step
	}

	if len(r.Steps) == maxSteps {
		i := slices.IndexFunc(r.Steps, func(s Step) bool { return s.Outcome != "" })
		if i < 0 {
			return
		}
		r.Steps = slices.Delete(r.Steps, i, i+1)
	}

	if len(r.running) == 0 {
		r.noteStep(c.Step, string(c.Mode))
	}
	r.Steps = append(r.Steps, Step{Name: c.Step, Kind: string(c.Mode), run: c.Run})
}

// endStep notes the end of a step that is not an effect. The step stays in r.Steps only if it is a producer or has
// failed, and if no equal entry is there already.
func (r *reservation) endStep(c *Call) {
	i := slices.IndexFunc(r.Steps, func(s Step) bool { return s.run == c.Run && s.Outcome == "" })
	if i < 0 {
		return
	}

	ended := Step{Name: r.Steps[i].Name, Kind: r.Steps[i].Kind, Outcome: Failed}
	if c.Mode == Completed {
		ended.Outcome = Completed
	} else if len(r.running) == 0 {
		r.noteFailure(ended.Name, c.Error)
	}

	r.noteStepEnd(ended, c.Error)
	if (ended.Outcome == Completed && ended.Kind != producer) || slices.Contains(r.Steps, ended) {
		r.Steps = slices.Delete(r.Steps, i, i+1)
	} else {
		r.Steps[i] = ended
	}
}

// dropRunningSteps forgets the steps that outlive their delivery, because their ends are not reported.
func (r *reservation) dropRunningSteps() {
	r.Steps = slices.DeleteFunc(r.Steps, func(s Step) bool { return s.Outcome == "" })
}

// Cut returns at most n bytes of a text, as valid UTF-8.
func Cut(text string, n int) string { return strings.ToValidUTF8(text[:min(len(text), n)], "?") }
