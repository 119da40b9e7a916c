package ledger

import "slices"

// isDeclinedBy070 reports whether the record has Loose only because release 0.7.0 has stored it. That release sets the
// field if one effect has failed permanently after another had an ordinary error, even without an undo.
func (r *Record) isDeclinedBy070() bool {
	isDeclined := r.isFinal() && r.Has(EffectPermanent)
	if !isDeclined || r.failedLastEffect() != "" || slices.ContainsFunc(r.Effects, Effect.IsMark) {
		return false
	}

	first := r.firstUnknown()
	return first.State == EffectFailed && first.Name == r.Loose.Effect
}
