package cache

// An entry keeps its capacity when a smaller value replaces a larger one, which saves allocations. So copies with the
// same entries can differ in their memory: one that has followed the log has unused capacity, and one from a snapshot
// has none. Without that capacity no copy is larger than the master's. A copy therefore frees it before it applies a
// limit to the entries that a master has kept, which happens at a load and at a promotion. See PROTOCOL.md §10.7.

// shrinkWhile frees the unused capacity of one entry after another, for as long as isTooLarge returns true.
//
// It frees no more than that, because it has to copy each entry that it shrinks.
func (r *replica) shrinkWhile(isTooLarge func() bool) {
	if !isTooLarge() {
		return
	}

	for _, t := range r.tables {
		if t.isArchive() {
			continue // Its segments have no unused capacity, and its catalog counts their memory too.
		}

		for slot := range t.slots.highWaterMark {
			e := t.slots.at(slot).entry
			if e == nil || e.size == e.capacity {
				continue
			}

			t.amend(e, e.value(), e.recordNumber)
			if !isTooLarge() {
				return
			}
		}
	}
}

// shrinkTo frees unused capacity until the copy takes at most limit bytes. It returns by how many bytes the copy is
// still too large, or 0.
func (r *replica) shrinkTo(limit int64) (excess int64) {
	r.shrinkWhile(func() bool { return r.totals().memory > limit })
	return max(0, r.totals().memory-limit)
}

// largestEntryMemory returns the memory of the largest entry.
func (r *replica) largestEntryMemory() (largest int64) {
	for _, t := range r.tables {
		for slot := range t.slots.highWaterMark {
			if e := t.slots.at(slot).entry; e != nil {
				largest = max(largest, e.memory())
			}
		}
	}
	return largest
}
