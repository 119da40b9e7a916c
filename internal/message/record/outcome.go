package record

import (
	"slices"

	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
)

// This file has the transitions that change more than the stage.

// Complete marks the message as done, and drops what only a further attempt would need. A few effects stay without
// their results, so that an operator can find their keys.
func (r *Record) Complete() {
	r.Repeated = r.AllRepeated()
	r.MoveTo(StageDone, OnSuccess)
	r.Failure = Failure{}
	r.Steps = nil
	r.Earlier = nil
	r.Since = 0
	r.HasInner = false

	if r.Entries() > MaxKeptEffects {
		r.dropSurplus()
	}
	for i := range r.Effects {
		r.Effects[i].Result = nil
	}
}

// dropSurplus keeps MaxKeptEffects of the effects, undos and checkpoints. It prefers the first of those that an
// operator should check, then the first of the repeated ones, and then the last of the others.
func (r *Record) dropSurplus() {
	var toCheck, repeated, others []int
	for _, p := range r.Checkpoints {
		toCheck = append(toCheck, p.Order)
	}
	for _, u := range r.Undos {
		if u.Tries > 1 {
			repeated = append(repeated, u.Order)
		} else {
			others = append(others, u.Order)
		}
	}
	for _, e := range r.Effects {
		switch {
		case e.Unknown || e.Incomplete:
			toCheck = append(toCheck, e.Order)
		case e.Tries > 1:
			repeated = append(repeated, e.Order)
		default:
			others = append(others, e.Order)
		}
	}

	slices.Sort(toCheck)
	slices.Sort(repeated)
	slices.Sort(others)
	slices.Reverse(others)
	kept := slices.Concat(toCheck, repeated, others)[:MaxKeptEffects]
	isSurplus := func(order int) bool { return !slices.Contains(kept, order) }

	r.Effects = slices.DeleteFunc(r.Effects, func(e Effect) bool { return isSurplus(e.Order) })
	r.Undos = slices.DeleteFunc(r.Undos, func(u Undo) bool { return isSurplus(u.Order) })
	r.Checkpoints = slices.DeleteFunc(r.Checkpoints, func(p *Checkpoint) bool { return isSurplus(p.Order) })
}

// Reopen lets a message run again that was cancelled or has failed permanently. Effects that have failed permanently
// may run again too. The exception is an effect after whose failure the handler began another one: it keeps its error,
// because the handler must take the same branch again. An effect that has completed without an inner message runs again
// too, because nothing else delivers that message.
func (r *Record) Reopen() {
	if r.Stage() == StageActive {
		r.MoveTo(StageActive, OnCorrection)
	} else {
		r.MoveTo(StageActive, OnRetry)
	}

	r.Failures = 0
	r.MarkAttempt(AttemptWrittenOff)
	r.Crashes = 0
	r.Since = 0
	r.Reply = delivery.Reply{}
	r.Failure = Failure{}

	for i := range r.Effects {
		e := &r.Effects[i]
		isReliedOn := e.Followed && !e.IsPart // A stored journal may have Followed for parts too.
		if e.Incomplete || (e.State == EffectPermanent && !isReliedOn) {
			e.Incomplete = false
			e.State = EffectFailed
			e.Result = nil
			e.Retried = true
		}
	}
}
