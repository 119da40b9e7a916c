package ledger

import "slices"

// isDeclinedBy070 reports whether release 0.7.0 has marked the message as half done (Loose) in a case in which this
// release does not. In that case one effect has failed permanently after another had an ordinary error, and the message
// has no undo.
func (r *Record) isDeclinedBy070() bool {
	isDeclined := r.Stage().IsFinal() && r.Has(EffectPermanent)
	if !isDeclined || r.failedLastEffect() != "" || slices.ContainsFunc(r.Effects, Effect.IsMark) {
		return false
	}

	first := r.firstUnknown()
	return first.State == EffectFailed && first.Name == r.Loose.Effect
}
