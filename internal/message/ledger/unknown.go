package ledger

import "slices"

// This file decides which effects have no known outcome when a delivery ends. Only their receivers can say whether they
// have happened.

// Unknown returns the effects whose outcome was still unknown when the last delivery ended.
func (r *Record) Unknown() (all []Effect) {
	for _, e := range r.Effects {
		if e.Unknown {
			all = append(all, e)
		}
	}
	return all
}

// flagUnknown decides at the end of a delivery which effects have an unknown outcome, and sets Effect.Unknown for them.
// An effect that has failed with an ordinary error counts only if the handler has abandoned it, by calling an undo or
// by not trying it again in a later delivery. Otherwise the handler may have ignored the failure of an optional effect.
func (r *reservation) flagUnknown(end *Call) {
	if !r.Has(EffectBegun) && !r.Has(EffectFailed) {
		return
	}

	isDeclined := end.Mode == Permanent && r.Has(EffectPermanent)
	covered := r.coveredIDs()
	followsRefusal := false
	for i := range r.Effects {
		e := &r.Effects[i]
		unreached := r.unreached[effectName{e.Name, e.ID}]
		switch {
		case e.isSettled(), e.IsMark(), covered[e.ID]:
			e.Unknown = false
		// A nested effect is normally covered by the outcome of its outer effect. The exception is an outer effect that
		// has failed permanently, in a message that has an undo.
		case e.Nested:
			e.Unknown = followsRefusal && (unreached || e.State == EffectFailed)
		case e.State == EffectBegun: // if it has run in this delivery, the handler has got a result that is not stored
			e.Unknown = unreached
		case r.marks > 0: // an undo abandons the effect
			e.Unknown = true
		case isDeclined: // scripts retry the messages that may be half done, and this one has to stay failed
			e.Unknown = false
		case isLateStatus(end): // the flag of the delivery before stays
		default:
			e.Unknown = unreached && !r.mayBeNestedWithoutFlag(i)
		}
		if r.marks > 0 && e.State == EffectPermanent && !e.Nested {
			followsRefusal = true
		}
	}
}

// isLateStatus reports whether a delivery seems to have only stored an HTTP status. A web framework may write the
// status after a delivery has ended, and package httphook then stores it with a second delivery. That one runs no
// handler, so it calls no effect. The adapter does not label such a delivery, so it is recognised by its mode and
// its cut reply.
func isLateStatus(end *Call) bool { return end.Mode == Permanent && end.Reply.Cut }

// coveredIDs returns the ids of the effects that an undo has reversed. That needs an undo that has succeeded with the
// same id, and exactly one other effect with that id.
func (r *Record) coveredIDs() map[string]bool {
	undos := r.Undos()
	if len(undos) == 0 {
		return nil
	}

	isUndo := map[effectName]bool{}
	for _, undo := range undos {
		isUndo[effectName{undo.Name, undo.ID}] = true
	}
	effects := map[string]int{}
	for _, e := range r.Effects {
		if !e.IsMark() && !isUndo[effectName{e.Name, e.ID}] {
			effects[e.ID]++
		}
	}

	covered := map[string]bool{}
	for _, undo := range undos {
		if undo.ID != "" && undo.State == EffectCompleted {
			covered[undo.ID] = effects[undo.ID] == 1
		}
	}
	return covered
}

// firstUnknown chooses the effect that the advice to the operator names, among those with an unknown outcome. It
// prefers an effect that was interrupted to one that has failed. The result has no name if there is none.
func (r *Record) firstUnknown() Effect {
	all := r.Unknown()
	if len(all) == 0 {
		return Effect{}
	}
	return all[max(0, slices.IndexFunc(all, func(e Effect) bool { return e.State == EffectBegun }))]
}
