package record

import (
	"slices"
	"time"
)

// An effect that has failed with an ordinary error, or was interrupted, may have happened. This file finds such
// effects.

// EffectsInDoubt returns the effects that may or may not have happened, because they were interrupted or have failed
// with an ordinary error. It omits those that an undo with the same id has reversed. If the message is done, it returns
// only those of [Record.Unknown], because the handler has ignored the other failures on purpose.
func (r *Record) EffectsInDoubt() (all []Effect) {
	if r.Stage() == StageDone {
		return r.Unknown()
	}

	covered := r.CoveredIDs()
	for _, e := range r.Effects {
		isOpen := !e.IsSettled() && !e.Retried
		if isOpen && !covered[e.ID] {
			all = append(all, e)
		}
	}
	return all
}

// NeedsCheck reports whether an operator should find out from the receiving systems what has happened for this message.
// That is so if the message has not succeeded, and either has an effect with an unknown outcome or has lost its id to
// another message. An operator's acknowledgement ends that need.
func (r *Record) NeedsCheck() bool {
	if r.Stage() == StageDone || r.Acknowledged {
		return false
	}
	return r.IsReplaced() || len(r.EffectsInDoubt()) > 0
}

// HasOverruledCancel reports whether an operator has cancelled the message, but the attempt in progress has completed
// it anyway. It returns false once an operator has acknowledged that.
func (r *Record) HasOverruledCancel() bool { return r.OverruledCancel != 0 && !r.Acknowledged }

// Doubt describes a message that an operator should check: an effect may have happened although the message has not
// succeeded, or the message is done despite a cancel. See [Record.NeedsCheck] and [Record.HasOverruledCancel].
type Doubt struct {
	Key, Workflow string
	At            time.Time
	// Effect and EffectKey are the name and the idempotency key of an effect that may have happened, for the advice to
	// the operator. They may be empty.
	Effect, EffectKey string
	// Replaced is the result of [Record.IsReplaced], and Overruled that of [Record.HasOverruledCancel].
	Replaced, Overruled bool
	// PartlyDone says that no effect needs a check, and that the message is listed for [Record.IsPartlyDone].
	PartlyDone bool
	// Stage decides whether the message can still run.
	Stage Stage
}

// Doubt returns what the advice to the operator says about this record. at is when the message last changed. If several
// effects may have happened, it prefers one that was interrupted to one that has failed.
func (r *Record) Doubt(at time.Time) Doubt {
	d := Doubt{Key: r.Key, Workflow: r.Workflow, At: at, Replaced: r.IsReplaced(), Overruled: r.HasOverruledCancel()}
	d.Stage = r.Stage()
	d.PartlyDone = r.IsPartlyDone() && !r.NeedsCheck()
	if advanced := time.UnixMilli(r.Advanced); d.PartlyDone && advanced.After(at) {
		d.At = advanced // a completed inner delivery does not count as a change
	}

	effects := withoutEnclosingParts(r.EffectsInDoubt())
	if len(effects) > 0 {
		interrupted := slices.IndexFunc(effects, func(e Effect) bool { return e.State == EffectBegun })
		first := effects[max(0, interrupted)]
		d.Effect = first.Name
		d.EffectKey = r.KeyOf(first)
	}
	return d
}

// withoutEnclosingParts removes the parts inside which another of the effects has run. The receiver has got the key of
// that effect, and not the part's.
func withoutEnclosingParts(effects []Effect) []Effect {
	enclosing := map[Part]bool{}
	for _, e := range effects {
		if !e.IsPart {
			enclosing[e.Part] = true
		}
	}
	return slices.DeleteFunc(effects, func(e Effect) bool { return e.IsPart && enclosing[e.Part] })
}

// Unknown returns the effects whose outcome was still unknown when the last delivery ended.
func (r *Record) Unknown() (all []Effect) {
	for _, e := range r.Effects {
		if e.Unknown {
			all = append(all, e)
		}
	}
	return all
}

// FirstUnknown chooses the effect that the advice to the operator names, among those with an unknown outcome. It
// prefers an effect that was interrupted to one that has failed. The result has no name if there is none.
func (r *Record) FirstUnknown() Effect {
	all := r.Unknown()
	if len(all) == 0 {
		return Effect{}
	}
	return all[max(0, slices.IndexFunc(all, func(e Effect) bool { return e.State == EffectBegun }))]
}

// IsHalfDone reports whether the message has not succeeded, although something may have happened for it.
func (r *Record) IsHalfDone() bool {
	return r.NeedsCheck() || (r.Stage().IsPending() && r.HasProgress())
}

// IsReplaced reports whether another message has taken the id of this one.
func (r *Record) IsReplaced() bool { return r.Stage() == StageReplaced }
