package ledger

import "slices"

// hasLooseEndOfDecline reports whether the message has a loose end that release 0.7.0 has stored although nothing is
// half done. In that case one effect has failed permanently after another had an ordinary error, and the message has no
// undo.
func (r *Record) hasLooseEndOfDecline() bool {
	isDeclined := r.Stage().IsFinal() && r.Has(EffectPermanent)
	if !isDeclined || r.failedLastEffect() != "" || slices.ContainsFunc(r.Effects, Effect.IsMark) {
		return false
	}

	first := r.firstUnknown()
	return first.State == EffectFailed && first.Name == r.Loose.Effect
}
