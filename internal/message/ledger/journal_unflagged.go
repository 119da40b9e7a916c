package ledger

// mayBeNestedWithoutFlag reports whether the effect at this index may have run inside an earlier one, although it lacks
// that flag. A journal that release 0.5.0 has stored has no such flag, and its bytes equal those of 0.6.0 for an effect
// that is not nested.
func (r *Record) mayBeNestedWithoutFlag(i int) bool { return i > 0 && !r.Effects[i].Outer }
