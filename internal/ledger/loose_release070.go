package ledger

import "slices"

// isDeclinedBy070 reports whether the record has a loose end only because release 0.7.0 has stored it. That release
// gives one to a message that an effect has declined after another effect had failed, even without an undo.
func (r *Record) isDeclinedBy070() bool {
	isDeclined := r.isFinal() && r.Has(EffectPermanent)
	if !isDeclined || r.failedLastEffect() != "" || slices.ContainsFunc(r.Effects, Effect.IsMark) {
		return false
	}

	first := r.firstUnknown()
	return first.State == EffectFailed && first.Name == r.Loose.Effect
}
