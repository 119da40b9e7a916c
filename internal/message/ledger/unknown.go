package ledger

import (
	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// This file decides which effects have no known outcome when a delivery ends. Only their receivers can say whether they
// have happened.

// flagUnknown decides at the end of a delivery which effects have an unknown outcome, and sets Effect.Unknown for them.
// An effect that has failed with an ordinary error counts only if the handler has abandoned it, by calling an undo or
// by not trying it again in a later delivery. Otherwise the handler may have ignored the failure of an optional effect.
func (r *reservation) flagUnknown(end *call.End) {
	if !r.Has(record.EffectBegun) && !r.Has(record.EffectFailed) {
		return
	}

	isDeclined := end.Outcome == call.Permanent && r.Has(record.EffectPermanent)
	covered := r.CoveredIDs()
	followsRefusal := false
	for i := range r.Effects {
		e := &r.Effects[i]
		unreached := r.unreached[effectName{e.Name, e.ID}]
		switch {
		case e.IsSettled(), covered[e.ID]:
			e.Unknown = false
		// A nested effect is normally covered by the outcome of its outer effect. The exception is an outer effect that
		// has failed permanently, in a message that has an undo.
		case e.Nested:
			e.Unknown = followsRefusal && (unreached || e.State == record.EffectFailed)
		// If it has run in this delivery, the handler has got a result that is not stored.
		case e.State == record.EffectBegun:
			e.Unknown = unreached
		case len(r.Undos) > 0: // an undo abandons the effect
			e.Unknown = true
		case isDeclined: // scripts retry the messages that may be half done, and this one has to stay failed
			e.Unknown = false
		case isLateStatus(end): // the flag of the delivery before stays
		default:
			e.Unknown = unreached && !e.MayBeNested()
		}
		if len(r.Undos) > 0 && e.State == record.EffectPermanent && !e.Nested {
			followsRefusal = true
		}
	}
}

// isLateStatus reports whether a delivery seems to have only stored an HTTP status. A web framework may write the
// status after a delivery has ended, and package httphook then stores it with a second delivery. That one runs no
// handler, so it calls no effect. The adapter does not label such a delivery, so it is recognised by its outcome and
// its cut reply.
func isLateStatus(end *call.End) bool { return end.Outcome == call.Permanent && end.Reply.Cut }
