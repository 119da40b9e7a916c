package ledger

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// reservation is a delivery in progress, with the present state of its record.
type reservation struct {
	record.Record
	// report is nil unless the message is reported.
	report *reporting

	term        uint64
	remember    time.Duration // for how long the workflow's ended messages are to be recognised, or 0
	onInterrupt func(why error)
	unsaved     bool  // whether the record has changed since it was saved
	saveErr     error // why the last save has failed
	// unsavedEffect names the first effect with a final outcome that the store lacks, or is empty.
	unsavedEffect string

	index       map[effectName]int // the position of each effect in Record.Effects; nil while there are few
	running     []record.Effect    // the effects in progress, as they were before they began
	resultBytes int                // the size of all results, in bytes
	followed    bool               // whether Effect.Followed is set for all permanent errors so far
	failures    []stepFailure      // the last failures of this attempt

	// checkpoints is like Record.Checkpoints, but also has the calls of profiler.Each that have not begun a part.
	checkpoints []*record.Checkpoint
	// maxFailures is Begin.Attempts.
	maxFailures uint32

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
	failedInner record.Inner
	// hasInnerAside says that an inner delivery of this attempt is set aside.
	hasInnerAside bool
	// unfinishedInner lists the inner deliveries of this attempt that have left their messages unfinished.
	unfinishedInner []record.Inner
	// skipsIncomplete says that an effect of an earlier attempt has completed without an inner message.
	skipsIncomplete bool

	// deposed says what deposed masters have begun of the message. It is nil if none had it, or if that is unknown.
	deposed *deposedWork

	// story is the history of the attempts. It is nil as long as the record itself fully describes the first attempt.
	story *record.Story
	// earlierProducers names the producers that earlier attempts have called.
	earlierProducers []string

	// timed has the steps and effects in progress, and timedCalls counts their starts and ends.
	timed      []timedStep
	timedCalls uint32
	// inSteps is for how long at least one of the steps that have ended was running.
	inSteps time.Duration
	// counted is what the profile has of the attempt, which may go on after its expiry.
	counted counted
}

type effectName struct{ name, id string }

func (n effectName) matches(e record.Effect) bool { return e.ID == n.id && e.Name == n.name }

// indexOf returns the index of an effect in a list, or -1. Unlike slices.IndexFunc, it copies no element.
func indexOf(list []record.Effect, n effectName) int {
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
	kept := r.failures[max(0, len(r.failures)+1-maxSteps):]
	r.failures = append(kept, stepFailure{step, record.Cut(text, MaxError/2)})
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

// maxSteps limits the steps other than effects that a record lists.
const maxSteps = 100

// fewEffects is the number of effects up to which a search is faster than an index.
const fewEffects = 8

// reserve begins the next attempt of a message, and returns its reservation. It counts what earlier attempts have left
// in the record. The caller sets the stage, and saves the record.
func reserve(rec record.Record, c *call.Begin, term uint64) *reservation {
	r := &reservation{Record: rec, term: term, remember: c.Remember, grace: c.Grace, onInterrupt: c.Interrupt}
	r.checkpoints = slices.Clone(r.Checkpoints)
	r.maxFailures = c.Attempts
	r.isResumed = c.Resume
	r.noteAttempt()
	r.Acknowledged = false
	r.Conflict = false
	r.Silent = false
	r.RefusedInner = nil

	r.skipsIncomplete = r.HasIncompleteEffect()
	if !r.skipsIncomplete {
		r.FailedInner = record.Inner{}
	}

	if r.Open {
		r.Crashes++
	}
	if !c.Resume {
		r.Source = c.Source
		r.Stamp = c.Stamp
	}
	if c.Fingerprint != "" {
		r.Fingerprint = c.Fingerprint
		r.IsBroker = c.IsBroker
	}

	r.MarkAttempt(record.AttemptBegun)
	r.Kind = record.Delivery
	r.Steps = nil
	r.Step = cmp.Or(r.Step, r.Workflow)
	r.BeganAt = time.Now()
	r.Since = cmp.Or(r.Since, r.BeganAt.UnixMilli())
	r.Attempts++

	// Rebuild what the reservation tracks about the effects of earlier attempts.
	if len(r.Effects) > 0 {
		r.unreached = map[effectName]bool{}
	}
	for i := range r.Effects {
		if e := &r.Effects[i]; !e.IsSettled() {
			r.unreached[effectName{e.Name, e.ID}] = true
		} else {
			r.resultBytes += len(e.Result)
		}
	}
	for _, undo := range r.UndoEffects() {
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
func (r *reservation) beginEffect(c *call.Effect) (state AnswerState) {
	n := effectName{c.Name, c.ID}
	i := r.effectIndex(n)
	next := r.newEffect(c.Name, c.ID)
	switch {
	case i >= 0 && indexOf(r.running, n) >= 0:
		return Busy
	case i >= 0 && r.Effects[i].State == record.EffectPermanent && r.IsUndo(n.name, n.id):
		// It was a plain effect when it failed.
		r.Effects[i].State = record.EffectFailed
		r.Effects[i].Result = nil
	case i >= 0 && r.Effects[i].IsSettled():
		return AnswerCompleted
	case i < 0 && !r.hasRoomFor(n) && !r.hasReserveFor(&next):
		return Full
	case i < 0:
		i = len(r.Effects)
		next.Order = r.NextOrder()
		r.Effects = append(r.Effects, next)
	}

	e := &r.Effects[i]
	r.running = append(r.running, *e)
	e.Part = next.Part
	e.IsPart = next.IsPart
	e.Outer = !c.Nested
	e.Unknown = false
	e.Retried = false
	if e.Tries == 0 && r.mayHaveRunElsewhere(n) {
		e.Tries++
	}

	e.Tries++
	e.State = record.EffectBegun
	e.Nested = c.Nested
	r.Step = c.Name
	r.noteBegin(record.ActOf(e))
	r.flagFollowed(e.Part)
	return ""
}

// flagFollowed is called when an undo or an effect begins, with the part of that effect. If an effect has failed
// permanently before, the handler has now relied on that failure. The flag keeps an operator's retry from running the
// failed effect again.
func (r *reservation) flagFollowed(begun record.Part) {
	if len(r.checkpoints) > 0 {
		r.flagFollowedAmongParts(begun)
	} else if !r.followed {
		for i := range r.Effects {
			r.Effects[i].Followed = r.Effects[i].State == record.EffectPermanent
		}
		r.followed = true
	}
}

// endEffect records the outcome of an effect. It returns false, and changes nothing, if the effect was not running.
func (r *reservation) endEffect(c *call.EffectEnd) bool {
	n := effectName{c.Name, c.ID}
	at := indexOf(r.running, n)
	if at < 0 {
		return false
	}

	before := r.running[at]
	r.running = slices.Delete(r.running, at, at+1)
	i := r.effectIndex(n)
	e := &r.Effects[i]
	r.noteEnd(record.ActOf(e), c.Outcome, c.Error)
	if c.NotCalled {
		e.Tries = before.Tries
	}

	// settle stores the final outcome, if the result fits. Undos do not count towards MaxResults.
	settle := func(state record.EffectState, result []byte) {
		if r.IsUndo(n.name, n.id) && len(result) <= maxUndoResult {
			e.State = state
			e.Result = result
		} else if r.resultBytes+len(result) <= MaxResults { // otherwise it stays in doubt
			e.State = state
			e.Result = result
			r.resultBytes += len(result)
		}
	}

	if c.Outcome == call.Failed || c.Outcome == call.Permanent {
		r.noteFailure(c.Name, c.Error)
	}
	if c.Outcome != call.Withdrawn {
		delete(r.unreached, n)
	}

	switch c.Outcome {
	case call.Completed:
		e.Incomplete = c.Incomplete
		result := c.Result
		if len(result) == 0 {
			result = json.RawMessage("null")
		}
		settle(record.EffectCompleted, result)
	case call.Permanent:
		settle(record.EffectPermanent, []byte(cmp.Or(record.Cut(c.Error, MaxError), string(call.Failed))))
		r.followed = false
	case call.Failed:
		e.State = record.EffectFailed
	case call.Withdrawn: // the effect has not run, so restore its earlier entry, or remove a new one
		*e = before
		if e.Tries == 0 {
			r.Effects = slices.Delete(r.Effects, i, i+1)
			r.index = nil
		}
	}
	return true
}

// beginStep notes the start of a step that is not an effect. If the record lists too many steps, the oldest one that
// has ended is dropped.
func (r *reservation) beginStep(c *call.Step) {
	if len(r.running) == 0 { // a running effect is more informative than the steps inside it
		r.Step = c.Name
	}

	if len(r.Steps) == maxSteps {
		i := slices.IndexFunc(r.Steps, func(s record.Step) bool { return s.Outcome != "" })
		if i < 0 {
			return
		}
		r.Steps = slices.Delete(r.Steps, i, i+1)
	}

	if len(r.running) == 0 {
		r.noteStep(c.Name, c.Kind)
	}
	r.Steps = append(r.Steps, record.Step{Name: c.Name, Kind: c.Kind, Run: c.Run})
}

// endStep notes the end of a step that is not an effect. The step stays in r.Steps only if it is a producer or has
// failed, and if no equal entry is there already.
func (r *reservation) endStep(c *call.StepEnd) {
	i := slices.IndexFunc(r.Steps, func(s record.Step) bool { return s.Run == c.Run && s.Outcome == "" })
	if i < 0 {
		return
	}

	ended := record.Step{Name: r.Steps[i].Name, Kind: r.Steps[i].Kind, Outcome: record.Failed}
	if c.Outcome == call.Completed {
		ended.Outcome = record.Completed
	} else if len(r.running) == 0 {
		r.noteFailure(ended.Name, c.Error)
	}

	r.noteStepEnd(ended, c.Error)
	if (ended.Outcome == record.Completed && ended.Kind != record.Producer) || slices.Contains(r.Steps, ended) {
		r.Steps = slices.Delete(r.Steps, i, i+1)
	} else {
		r.Steps[i] = ended
	}
}

// dropRunningSteps forgets the steps that outlive their delivery, because their ends are not reported.
func (r *reservation) dropRunningSteps() {
	r.Steps = slices.DeleteFunc(r.Steps, func(s record.Step) bool { return s.Outcome == "" })
}

// current returns the record with the present steps of a reported message. Whoever stores the record calls it first.
func (r *reservation) current() *record.Record {
	if r.report != nil {
		r.report.update(&r.Record)
	}
	return &r.Record
}
