package cache

import (
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/cache/internal/oplog"
)

// A former master may have begun work that its successor never learned of, which leaves a diverged entry in flight. The
// present master revives that entry: it writes it as a current entry, so that the work is resumed. It does not do so if
// the write needed a quorum and was never acknowledged, or if the work may have been completed since. Such a diverged
// entry is only listed for the user, or dropped if the work is known to be complete. See PROTOCOL.md §10.4.

// wasNeverAcknowledged reports whether the write of a diverged entry needed a quorum, and is not known to have been
// committed. Writers wait for the quorum in a synchronous cache, and in any cache for the runs of workflows and their
// parts.
func (c *core) wasNeverAcknowledged(t *table, o *divergedEntry) bool {
	waited := t.spec.Synchronous || c.cfg.Format.belongsToRun(o.key)
	return c.rule.needsQuorum && waited && !o.committed
}

// wasCompleted reports whether this log has finished or removed the key of o, and the writer of o did not know that.
func (c *divergedAdopter) wasCompleted(t *table, o *divergedEntry) bool {
	var last completionRecord
	switch e := t.peek(t.keyOfDiverged(o)); {
	case e == nil:
		last = c.lastCompletion(t, o.key)
		if last == (completionRecord{}) {
			last.number, _ = c.local.removals.lastChange(completionKey(t.cacheIndex, o.key))
		}
	case !e.inFlight:
		last = completionRecord{e.recordNumber, e.writtenAt}
	}

	// A later time shows that too. Equal times are not enough, because the diverged entry may then be the later write.
	first, isKnown := c.local.firstRecordUnknownTo(o)
	isBehindFork := isKnown && last.number >= first
	return last != completionRecord{} && (last.writtenAt > o.writtenAt || isBehindFork)
}

// firstRecordUnknownTo returns the record from which the writer of o has surely lacked this log. That is the one behind
// the fork. Neither times nor epochs show it, because the master of the older term may have stayed. Only if the fork is
// unknown does the first newer term stand for it.
func (r *replica) firstRecordUnknownTo(o *divergedEntry) (n uint64, isKnown bool) {
	if fork := r.forks[o.term]; fork.has(o) && o.originalRecord > fork.lastCommonRecord {
		return fork.lastCommonRecord + 1, true
	}

	next := slices.IndexFunc(r.terms, func(s termSpan) bool { return s.term.Outranks(o.term) })
	if next < 0 {
		return 0, false
	}
	return r.terms[next].firstRecord, true
}

// mayHaveCompleted reports whether the cluster may have completed the work of the diverged entry o, although nothing
// shows that any more. This is possible if the key has no entry, the log in memory lacks some records since the fork,
// and eviction may have removed a finished entry that is as new as o.
func (c *divergedAdopter) mayHaveCompleted(t *table, o *divergedEntry) bool {
	if t.peek(t.keyOfDiverged(o)) != nil {
		return false
	}
	if first, isKnown := c.local.firstRecordUnknownTo(o); isKnown && c.local.log.HasAllAfter(first-1) {
		return false
	}

	// The archive would have the id of completed work. It keeps nothing of a run that another one waits for.
	isAwaited := c.cfg.Format.isAwaited(o.key)
	if !c.rule.needsQuorum && !isAwaited {
		if forLast, _ := c.wouldArchive(o); forLast {
			archived, _ := c.archivedSinceFork(o)
			return archived > 0
		}
	}

	if t.hasEvictedMessage {
		return t.newestEvictedFinishedAt >= o.writtenAt
	}
	// A full table may have evicted entries before this process started.
	return t.spec.MaxEntries > 0 && t.replicatedEntries >= uint64(t.spec.MaxEntries)
}

// lacksRoomToRevive reports whether reviveDiverged would put the key of o in flight, and take more memory than it may.
// With a quorum there is no limit, because the former master has only been ahead by its last writes.
func (c *divergedAdopter) lacksRoomToRevive(t *table, o *divergedEntry) bool {
	key := t.keyOfDiverged(o)
	current := t.peek(key)
	isInFlightHere := current != nil && current.inFlight
	if !c.settlesChangesOf(t) || isInFlightHere || c.mayAdopt(t.growthBy(key, o.value)) {
		return false
	}

	merged, inFlight := c.mergedEntry(t, o)
	return merged == nil || inFlight
}

// reviveDiverged stores a diverged entry in flight as a current entry, so that the work is not lost. If the key was
// finished or removed later, it drops the diverged entry instead.
//
// The diverged entry also stays listed until the work is finished. This warns users that two masters may have processed
// the entry.
func (c *divergedAdopter) reviveDiverged(t *table, o *divergedEntry) {
	if !o.inFlight || t.spec.LocalPuts || t.spec.LocalUpdates {
		return
	}

	key := t.keyOfDiverged(o)
	current := t.peek(key)
	if !o.isEmptied && c.mergeDiverged(t, o) {
		return
	}
	if current != nil && current.inFlight {
		return
	}

	if o.isEmptied || c.wasCompleted(t, o) {
		c.dropDivergedInFlight(t, o.key)
		return
	}
	if !c.wasNeverAcknowledged(t, o) {
		c.writeForDiverged(t, key, o.value, o.writtenAt, true)
	}
}

// writeForDiverged logs and stores the current entry that results from restoring or merging a diverged entry. It
// ignores all limits.
func (c *divergedAdopter) writeForDiverged(t *table, key string, value []byte, writtenAt int64, inFlight bool) {
	e := t.peek(key)
	r := oplog.Record{Op: oplog.OpPut, Cache: t.cacheIndex, WrittenAt: writtenAt, Key: bytesOf(key), Value: value}
	if e != nil {
		r.Op = oplog.OpUpdate
	}
	if inFlight {
		r.Flags = oplog.FlagInFlight
	}

	t.set(e, key, value, c.local.log.Append(&r), writtenAt, inFlight)
}

// reviveAllDiverged calls reviveDiverged for the newest diverged entry of each key, so that unfinished work is resumed.
// A master normally does that when it logs a diverged entry, but a copy that was stored before release 0.1.0 has
// diverged entries that were never revived. It releases the lock periodically.
func (c *divergedAdopter) reviveAllDiverged() {
	term := c.local.lastTerm()
	visited := uint32(0)
	for _, t := range c.local.tables {
		for _, ofKey := range t.diverged {
			visited++
			c.yieldLock(visited)
			if !c.writable || c.local.lastTerm() != term {
				return
			}
			if t.declaredInLog && len(ofKey) > 0 {
				c.reviveDiverged(t, ofKey[len(ofKey)-1])
			}
		}
	}

	c.revivedAllDiverged = true
	c.wakeReaders()
}

// dropDivergedInFlight drops the diverged entries of a key that are in flight, and keeps the others for users to
// inspect.
func (c *divergedAdopter) dropDivergedInFlight(t *table, key string) {
	if slices.ContainsFunc(t.diverged[key], func(o *divergedEntry) bool { return o.inFlight }) {
		c.clearDivergedExcept(t, key, func(o *divergedEntry) bool { return !o.inFlight })
	}
}

// isLostMessage reports whether o is a lost version of a message or a run. An operator still needs that when the
// master has finished its own version.
func (t *table) isLostMessage(o *divergedEntry) bool {
	return o.isLost && !o.isEmptied && t.encodesMessage(o.key, o.value)
}

// clearDivergedExcept drops the diverged entries of a key, and keeps as finished ones those for which stays is true.
// The log has no operation for that, so it drops them all and then adds those again.
func (c *master) clearDivergedExcept(t *table, key string, stays func(*divergedEntry) bool) {
	var stay []*oplog.Record
	for _, o := range t.diverged[key] {
		if stays(o) {
			finished := *o
			finished.inFlight = false
			stay = append(stay, finished.record(t.cacheIndex))
		}
	}

	c.clearDiverged(t, key)
	for _, rec := range stay {
		_ = c.local.addDiverged(t, rec, c.local.log.Append(rec)) // cannot fail, because rec was encoded above
	}
}

// If a table lacks a key, the entry may have been removed, evicted, or never written. Only the log in memory shows
// which. So before a diverged entry is restored as a current one, both the slave that has it and the master search
// their logs.

// completionRecord is a record that has finished or removed an entry.
type completionRecord struct {
	number    uint64
	writtenAt int64 // in ms on the log's clock
}

// completionIndex finds the last record in memory that has finished or removed a key. It exists only while diverged
// entries arrive.
type completionIndex struct {
	replica     *replica // the copy whose log is indexed
	indexedUpTo uint64   // number of the last record in the index
	// The index has all records after completeAfter, up to lastVisited, even if the log has dropped some since.
	completeAfter, lastVisited uint64

	lastByKey map[uint64]completionRecord // by completionKey
	removals  map[uint64]uint64           // number of the last record with a diverged removal, by completionKey
	usedAt    time.Duration
}

// completionIndexLifetime is how long a completionIndex is kept after its last use.
const completionIndexLifetime = 5 * time.Second

// indexCompletions adds the next segment of the log to c.completionIndex, and reports whether the index now covers the
// whole log.
func (c *divergedAdopter) indexCompletions() (done bool) {
	completions := &c.completionIndex
	if completions.replica != c.local {
		*completions = completionIndex{replica: c.local, lastByKey: map[uint64]completionRecord{}}
		completions.removals = map[uint64]uint64{}
	}

	completions.usedAt = c.uptime()
	completions.indexedUpTo = c.local.log.Scan(completions.indexedUpTo, func(rec *oplog.Record, n uint64) {
		if n != completions.lastVisited+1 {
			completions.completeAfter = n - 1
		}
		completions.lastVisited = n

		if rec.CompletesEntry() {
			completions.lastByKey[completionKey(rec.Cache, rec.KeyString())] = completionRecord{n, rec.WrittenAt}
		} else if rec.Op == oplog.OpDivergedDropped && rec.Value[divergedHeaderSize-1]&flagRemoval != 0 {
			completions.removals[completionKey(rec.Cache, rec.KeyString())] = n
		}
	})
	return completions.indexedUpTo == c.local.log.Last()
}

// lastCompletion returns the last record in memory that has finished or removed a key, or zero.
func (c *divergedAdopter) lastCompletion(t *table, key string) completionRecord {
	for done := false; !done; {
		done = c.indexCompletions()
	}
	return c.completionIndex.lastByKey[completionKey(t.cacheIndex, key)]
}
