package cache

import (
	"bytes"

	"github.com/interlok-ha/interlok-ha/cache/internal/oplog"
)

// Without a quorum, a former master may have acknowledged changes that the present master lacks. The master settles
// each by one rule: it applies the change unless it has changed the same key since the two logs diverged. If it has,
// Format.Merge decides, and what that does not keep is lost. See PROTOCOL.md §10.4.

// settlesChangesOf reports whether the master settles the diverged changes in t, which may be nil. The copies of a
// partly replicated cache are allowed to differ.
func (c *core) settlesChangesOf(t *table) bool {
	if c.rule.needsQuorum || t == nil {
		return false
	}

	isReplicated := t.declaredInLog && !t.partlyReplicated
	return isReplicated && !t.isArchive() && !c.isInternal(t.spec.Name)
}

// keySinceFork says what a master has done with a key since another log has left its own.
type keySinceFork uint8

const (
	keyChanged      keySinceFork = iota // it has written or removed the key, or the fork is unknown
	keyUnchanged                        // it has done neither
	keyMayBeRemoved                     // it lacks the key, and no longer knows all its removals since the fork
)

// settleDiverged applies a former master's change, or marks it as lost. It returns true if it has logged o, and false
// if o has to be listed as a diverged entry.
func (c *divergedAdopter) settleDiverged(t *table, o *divergedEntry) bool {
	switch {
	case o.isRemoval && !c.settlesChangesOf(t), c.isSuperseded(o):
	case !c.settlesChangesOf(t), o.workCompleted:
		return false
	case o.inFlight && c.cfg.Format.hasPartPrefix(o.key) && c.wasCompleted(t, o):
		o.inFlight = false // It stays listed, because the other version of its run can only be compared with it.
		return false
	case o.inFlight:
		c.settleInFlight(t, o)
		return false
	default:
		if mustList := c.settleFinished(t, o); mustList && !o.isRemoval {
			return false
		}
	}

	// The change is logged before its tombstone, because a successor that has the tombstone never receives o again.
	c.appendTombstone(t, o)
	return true
}

// settleInFlight applies one of the user's entries in flight, if the rule allows that. The entry stays listed until its
// work is finished. For a message, a run, or a key that this master has changed, reviveDiverged decides.
func (c *divergedAdopter) settleInFlight(t *table, o *divergedEntry) {
	if merged, _ := c.mergedEntry(t, o); merged != nil {
		return
	}

	isMessage := t.encodesMessage(o.key, o.value)
	history := c.historyOf(t, o)
	if history != keyChanged && !isMessage && c.mayAdopt(t.growthBy(o.key, o.value)) {
		c.writeForDiverged(t, o.key, o.value, o.writtenAt, true)
		o.appliedAsRecord = t.peek(o.key).recordNumber
		o.isDoubtful = history == keyMayBeRemoved
		return
	}

	// If this master has the key in flight too, its version stays. The owner of a message or a run has already judged
	// whether that loses anything.
	current := t.peek(t.keyOfDiverged(o))
	isInFlightHere := current != nil && current.inFlight
	if !isMessage && isInFlightHere && !bytes.Equal(current.value(), o.value) {
		o.isLost = !o.isUnacknowledged
	}
}

// settleFinished settles a removal or a finished entry. It returns true if an operator may need o.
func (c *divergedAdopter) settleFinished(t *table, o *divergedEntry) (mustList bool) {
	current := t.peek(t.keyOfDiverged(o))
	isMessage := t.encodesMessage(o.key, o.value)
	isPart := c.cfg.Format.hasPartPrefix(o.key)

	// If both sides have written a part, the other version of the run can only be compared with o. A part stays in
	// flight for as long as its run needs it, and that run may be this master's version.
	history := c.historyOf(t, o)
	isContested := current != nil && (history == keyChanged || current.inFlight)
	if isPart && isContested {
		return history == keyChanged
	}
	if isMessage && current == nil && c.wouldBeForgotten(t, o) {
		return false
	}

	if history == keyUnchanged && c.hasRoomFor(t, o) {
		c.applyDiverged(t, o)
		return false
	}
	if !t.differsFrom(o) || (!o.isRemoval && c.mergeDiverged(t, o)) {
		return false
	}
	if history == keyMayBeRemoved && c.hasRoomFor(t, o) {
		c.applyDiverged(t, o)
		o.isDoubtful = true
		return true
	}

	// This master's version stays. That loses nothing if it has ended the message itself, or still works on it.
	hasEndedMessage := isMessage && current == nil
	keepsMessage := o.isRemoval && t.encodesMessage(o.key, current.value())
	if hasEndedMessage || keepsMessage || isPart {
		return false
	}
	o.isLost = !o.isUnacknowledged
	return true
}

// historyOf returns what this master has done with the key of o since the log of o left its own.
func (c *divergedAdopter) historyOf(t *table, o *divergedEntry) keySinceFork {
	fork := c.local.forks[o.term]
	if !fork.has(o) || o.originalRecord <= fork.lastCommonRecord {
		return keyChanged // The fork is unknown, or a slave only passes on what an earlier master has listed.
	}

	isMessage := t.encodesMessage(o.key, o.value)
	var lastChange, unknownUpTo uint64
	switch e := t.peek(t.keyOfDiverged(o)); {
	case e == nil && isMessage: // A removed message that returns does no harm, because it is finished.
		lastChange, _ = c.local.removals.lastChange(completionKey(t.cacheIndex, o.key))
		archived, _ := c.archivedSinceFork(o)
		lastChange = max(lastChange, archived)
	case e == nil:
		lastChange, unknownUpTo = c.lastChangeOfMissingKey(t, o.key, fork.lastCommonRecord)
	case o.isRemoval || isMessage == t.encodesMessage(e.key(), e.value()):
		lastChange = e.recordNumber
	default:
		return keyChanged // A message and one of the user's entries never replace each other.
	}

	// Several former masters may return one after the other. A change that o has replaced is no conflict.
	isReplacedByO := func(applied *divergedEntry) bool {
		return applied.appliedAsRecord == lastChange && c.local.precedes(applied, o)
	}
	switch {
	case lastChange > fork.lastCommonRecord && !c.hasApplied(o, isReplacedByO):
		return keyChanged
	case unknownUpTo > max(lastChange, fork.lastCommonRecord):
		return keyMayBeRemoved
	}
	return keyUnchanged
}

// lastChangeOfMissingKey is like recentRemovals.lastChange. If that leaves a doubt about the records after fork, it
// also searches the log in memory.
func (c *divergedAdopter) lastChangeOfMissingKey(t *table, key string, fork uint64) (n, unknownUpTo uint64) {
	hash := completionKey(t.cacheIndex, key)
	for _, key := range [...]uint64{hash, divergedRemovalKey(hash)} {
		known, unknown := c.local.removals.lastChange(key)
		n = max(n, known)
		unknownUpTo = max(unknownUpTo, unknown)
	}
	if unknownUpTo <= max(n, fork) {
		return n, unknownUpTo
	}

	n = max(n, c.lastCompletion(t, key).number, c.completionIndex.removals[hash])
	return n, min(unknownUpTo, c.completionIndex.completeAfter)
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
	isEvictable := !t.forbidsEviction() || o.wasInFlight || t.encodesMessage(o.key, o.value)
	if o.isRemoval || isEvictable {
		return true
	}
	return c.whyEntryDoesNotFit(t, t.peek(o.key), o.key, len(o.value)) == "" && c.mayAdopt(t.growthBy(o.key, o.value))
}

// applyDiverged makes a former master's removal, or its write of a finished entry, the current state of the key.
func (c *divergedAdopter) applyDiverged(t *table, o *divergedEntry) {
	key := t.keyOfDiverged(o)
	current := t.peek(key)
	if !o.isRemoval {
		rec := oplog.Record{Op: oplog.OpPut, Cache: t.cacheIndex, Key: bytesOf(key), Value: o.value}
		rec.WrittenAt = min(o.writtenAt, c.now()) // The other log's clock may be ahead, which would delay the expiry.
		rec.Flags = boolByte(o.wasInFlight || t.wasInFlight(current)) * oplog.FlagWasInFlight
		if current != nil {
			rec.Op = oplog.OpUpdate
		}
		o.appliedAsRecord = c.local.log.Append(&rec)
		c.local.applyWrite(t, &rec, o.appliedAsRecord)
	} else if current != nil {
		c.removeAndLog(t, current, oplog.OpRemove, 0)
	}

	c.dropDivergedInFlight(t, o.key)
	if o.isRemoval { // The tombstone, which is the next record, is the last change of a removed key.
		o.appliedAsRecord = c.local.log.Last() + 1
	}
	c.roomFreed.broadcast()
	c.appliedDiverged++
}

// appendTombstone logs that o is settled, so that no slave sends it again.
func (c *divergedAdopter) appendTombstone(t *table, o *divergedEntry) {
	tombstone := *o
	tombstone.dropped = true
	tombstone.value = nil
	c.appendDiverged(t, &tombstone)
}

// reportSettled emits the events about the diverged changes that were settled since the last call.
func (c *divergedAdopter) reportSettled() {
	if c.appliedDiverged > 0 {
		const detail = "a former master's changes are applied, because this master has not changed their keys"
		c.emit(Event{Type: EventOrphans, Count: c.appliedDiverged, Detail: detail})
		c.appliedDiverged = 0
	}
	c.reportLosses()
}
