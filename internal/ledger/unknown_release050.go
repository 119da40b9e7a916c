package ledger

// mayBeNestedBy050 reports whether the effect at this index may have run inside an earlier one, although it lacks that
// flag. Release 0.5.0 stores no such flag, and its bytes equal those of 0.6.0 for an effect that is not nested.
func (r *Record) mayBeNestedBy050(i int) bool { return i > 0 && !r.Effects[i].Outer }
