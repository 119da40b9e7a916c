package cache

import "bytes"

// After a network partition, both masters may have written the same key. Work that either of them has completed has to
// stay completed, whichever remains master. The times of two writes do not show whether an entry in flight repeats
// completed work by mistake or on purpose, but its value may. So Format.Merge decides about the values that it can
// decode, before the rules of diverged_revive.go apply. See PROTOCOL.md §10.4.

// mergedEntry merges a diverged entry with the current entry of its key in t, by Format.Merge. The value is nil if the
// ordinary rules apply. It may share the memory of either entry.
func (c *core) mergedEntry(t *table, o *divergedEntry) (value []byte, inFlight bool) {
	if t.isArchive() {
		return c.mergedArchiveEntry(t, o), false
	}

	if !c.mayMerge(t, o) {
		return nil, false
	}

	e := t.peek(t.keyOfDiverged(o))
	var current []byte
	if e != nil {
		current = e.value()
		if current == nil {
			current = []byte{} // nil stands for a missing entry
		}
	} else if c.wouldBeForgotten(t, o) {
		return nil, false
	}

	value, inFlight = c.cfg.Format.Merge(current, o.value)
	isInFlightAlready := o.inFlight || (e != nil && e.inFlight)
	if inFlight && !isInFlightAlready {
		return nil, false // Neither side has the entry in flight, so the merge must not put it in flight.
	}
	return value, inFlight
}

// isCompletion reports whether Format.Merge finds completed work in a record, or in an outcome of the archive.
func (c *core) isCompletion(value []byte) bool {
	if c.cfg.Format.Merge == nil {
		return false
	}

	completed, _ := c.cfg.Format.Merge(nil, value)
	return completed != nil
}

// mayMerge reports whether the master may pass a diverged entry of the table t to Format.Merge. The table has to be the
// default cache, with replicated puts and updates. Three kinds of entries are never merged: those of a program's map,
// a write that needed a quorum and is not known to be committed, and a run in a cluster with a quorum.
func (c *core) mayMerge(t *table, o *divergedEntry) bool {
	hasLocalWrites := t.spec.LocalPuts || t.spec.LocalUpdates
	if c.cfg.Format.Merge == nil || t.spec.Name != DefaultName || hasLocalWrites {
		return false
	}

	if c.rule.needsQuorum && c.cfg.Format.belongsToRun(o.key) {
		return false
	}

	isMapEntry := t.isMap() && !t.isMessage(o.key, o.value)
	return !isMapEntry && !c.wasNeverAcknowledged(t, o)
}

// mergeDiverged merges a diverged entry with the current entry of its key, and stores the result. It returns false if
// mergedEntry has no result, so that the rules of diverged_revive.go apply.
func (c *divergedAdopter) mergeDiverged(t *table, o *divergedEntry) bool {
	value, inFlight := c.mergedEntry(t, o)
	if value == nil {
		return false
	}

	key := t.keyOfDiverged(o)
	if e := t.peek(key); e == nil {
		c.writeForDiverged(t, key, value, o.writtenAt, inFlight)
	} else if e.inFlight != inFlight || !bytes.Equal(e.value(), value) {
		c.writeForDiverged(t, key, bytes.Clone(value), max(o.writtenAt, e.writtenAt), inFlight)
	}

	if !inFlight {
		c.dropDivergedInFlight(t, o.key)
		c.roomFreed.broadcast()
	}
	return true
}
