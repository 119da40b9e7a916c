package cache

import (
	"fmt"

	"github.com/interlok-ha/interlok-ha/cache/internal/oplog"
)

// Without a quorum, a former master may have acknowledged changes that the present master lacks. The master settles
// each such change of the user's entries. It applies the change if it can show that it has neither written nor removed
// the key since the two logs diverged, and otherwise reports the key. See PROTOCOL.md §10.4.

// isSettledByMaster reports whether the master has to apply or report a diverged entry of t, which may be nil. Messages
// and runs have rules of their own, and the copies of a partly replicated cache are allowed to differ.
func (c *core) isSettledByMaster(t *table, o *divergedEntry) bool {
	return c.settlesChangesOf(t) && !t.encodesMessage(o.key, o.value)
}

// settlesChangesOf reports whether the master settles the diverged changes of the user's entries in t, which may be
// nil.
func (c *core) settlesChangesOf(t *table) bool {
	if c.cfg.Quorum || t == nil {
		return false
	}

	isReplicated := t.declaredInLog && !t.partlyReplicated
	return isReplicated && !t.isArchive() && !c.isInternal(t.spec.Name)
}

// settleDiverged applies a former master's change of one of the user's entries, or notes the conflict. It returns true
// if it has logged o, and false if o has to be listed as a diverged entry.
func (c *divergedAdopter) settleDiverged(t *table, o *divergedEntry) bool {
	current := t.peek(o.key)
	isMessage := current != nil && t.encodesMessage(o.key, current.value())
	if o.isRemoval && (isMessage || !c.settlesChangesOf(t)) {
		c.appendTombstone(t, o)
		return true
	}
	if !c.isSettledByMaster(t, o) || o.workCompleted {
		return false
	}
	if merged, _ := c.mergedEntry(t, o); merged != nil {
		return false
	}

	mayApply := !isMessage && c.isUnchangedSinceFork(t, o)
	switch {
	case c.isSuperseded(o):
		c.appendTombstone(t, o)
		return true
	case o.inFlight:
		// The entry stays listed until its work is finished. If it cannot be applied, reviveDiverged decides.
		if mayApply {
			c.writeForDiverged(t, o.key, o.value, o.writtenAt, true)
			o.appliedAsRecord = t.peek(o.key).recordNumber
		}
		return false
	case mayApply && c.hasRoomFor(t, o):
		c.applyDiverged(t, o)
		return true
	case !t.differsFrom(o):
		c.appendTombstone(t, o)
		return true
	}

	c.conflicts.add(o.table, o.key)
	if o.isRemoval {
		c.appendTombstone(t, o)
	}
	return o.isRemoval
}

// isUnchangedSinceFork reports whether this master can show that it has neither written nor removed the key of o since
// the log of o left its own. An entry shows that by its record number. For a missing key only the log in memory can.
func (c *divergedAdopter) isUnchangedSinceFork(t *table, o *divergedEntry) bool {
	fork := c.local.forks[o.term]
	if !fork.has(o) || o.originalRecord <= fork.lastCommonRecord {
		return false // The fork is unknown, or a slave only passes on what an earlier master has listed.
	}

	var lastChange uint64
	if e := t.peek(o.key); e != nil {
		lastChange = e.recordNumber
	} else {
		lastChange = c.lastCompletion(t, o.key).number
		lastChange = max(lastChange, c.completionIndex.removals[completionKey(t.cacheIndex, o.key)])
		if c.completionIndex.completeAfter > fork.lastCommonRecord {
			return false
		}
	}

	// Several former masters may return one after the other. A change that o has replaced is no conflict.
	return lastChange <= fork.lastCommonRecord || c.hasApplied(o, func(applied *divergedEntry) bool {
		return applied.appliedAsRecord == lastChange && c.local.precedes(applied, o)
	})
}

// isSuperseded reports whether this master has already applied a change that had replaced o.
func (c *divergedAdopter) isSuperseded(o *divergedEntry) bool {
	return c.hasApplied(o, func(applied *divergedEntry) bool { return c.local.precedes(o, applied) })
}

// hasApplied reports whether this master has applied a diverged change of the key of o for which matches is true.
func (c *divergedAdopter) hasApplied(o *divergedEntry, matches func(applied *divergedEntry) bool) bool {
	for term := range c.local.forks {
		other := c.local.diverged[divergedID{o.table, o.key, term}]
		if other != nil && other.appliedAsRecord != 0 && matches(other) {
			return true
		}
	}
	return false
}

// hasRoomFor reports whether the limits of t allow the finished diverged entry o to become a current one.
func (c *divergedAdopter) hasRoomFor(t *table, o *divergedEntry) bool {
	isEvictable := !t.forbidsEviction() || o.wasInFlight
	return o.isRemoval || isEvictable || c.whyEntryDoesNotFit(t, t.peek(o.key), o.key, len(o.value)) == ""
}

// applyDiverged makes a former master's removal, or its write of a finished entry, the current state of the key. It
// logs the change before its tombstone, because a successor that has the tombstone never receives o again.
func (c *divergedAdopter) applyDiverged(t *table, o *divergedEntry) {
	current := t.peek(o.key)
	if !o.isRemoval {
		rec := oplog.Record{Op: oplog.OpPut, Cache: t.cacheIndex, Key: bytesOf(o.key), Value: o.value}
		rec.WrittenAt = min(o.writtenAt, c.now()) // The other log's clock may be ahead, which would delay the expiry.
		rec.Flags = boolByte(o.wasInFlight || t.wasInFlight(current)) * oplog.FlagWasInFlight
		if current != nil {
			rec.Op = oplog.OpUpdate
		}
		c.local.applyWrite(t, &rec, c.local.log.Append(&rec))
	} else if current != nil {
		c.removeAndLog(t, current, oplog.OpRemove, 0)
	}

	// The number has to equal what isUnchangedSinceFork finds as the key's last change.
	appliedAs := c.appendTombstone(t, o)
	if e := t.peek(o.key); e != nil {
		appliedAs = e.recordNumber
	}
	c.local.diverged[o.divergedID].appliedAsRecord = appliedAs

	c.dropDivergedInFlight(t, o.key)
	c.roomFreed.broadcast()
	c.appliedDiverged++
}

// appendTombstone logs that o is settled, so that no slave sends it again. It returns the number of the record.
func (c *divergedAdopter) appendTombstone(t *table, o *divergedEntry) uint64 {
	tombstone := *o
	tombstone.dropped = true
	tombstone.value = nil
	return c.appendDiverged(t, &tombstone)
}

// reportSettled emits the events about the diverged changes that were settled since the last call.
func (c *divergedAdopter) reportSettled() {
	if c.appliedDiverged > 0 {
		const detail = "a former master's changes are applied, because this master has not changed their keys"
		c.emit(Event{Type: EventOrphans, Count: c.appliedDiverged, Detail: detail})
		c.appliedDiverged = 0
	}
	c.reportLostKeys(&c.conflicts, InstanceID{}, "the cluster went on without the last changes of a former master")
}

// reportLostKeys emits EventMaybeLost with the keys and the detail, unless the list is empty. It empties the list.
func (c *core) reportLostKeys(keys *keyList, peer InstanceID, detail string) {
	if keys.count > 0 {
		c.emit(Event{Type: EventMaybeLost, Peer: peer, Detail: fmt.Sprintf("for %v, %s", keys, detail)})
		*keys = keyList{}
	}
}
