package cache

import (
	"maps"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/cache/internal/oplog"
)

// A former master may also have removed keys that the present master still has. Without a quorum those removals were
// acknowledged, so a slave sends them to its master like diverged entries. Otherwise the keys would return.

// findRemovals returns the removals that would be undone if the snapshot replaced the local copy. It calls pause
// between steps, and gives up and returns false if pause does.
func (c *Cache) findRemovals(snapshot *replica, pause func() bool) (_ []*divergedEntry, ok bool) {
	if c.rule.needsQuorum || c.local.log.Last() <= c.stream.lastCommonRecord {
		return nil, true
	}

	byKey := map[tableKey]*divergedEntry{}
	if !c.findLoggedRemovals(snapshot, byKey, pause) || !c.findUnloggedRemovals(snapshot, byKey, pause) {
		return nil, false
	}
	return slices.Collect(maps.Values(byKey)), true
}

// findLoggedRemovals adds to byKey the removals after the fork that the log in memory shows.
func (c *Cache) findLoggedRemovals(snapshot *replica, byKey map[tableKey]*divergedEntry, pause func() bool) bool {
	r := c.local
	for read := c.stream.lastCommonRecord; read < r.log.Last(); {
		read = r.log.Scan(read, func(rec *oplog.Record, n uint64) {
			if rec.Op != oplog.OpRemove {
				return
			}

			t := r.tablesByIndex[rec.Cache]
			theirs := snapshot.tableNamed(t.spec.Name)
			if !c.settlesChangesOf(theirs) {
				return
			}

			// The removal of a key that the snapshot lacks only matters to a third copy, so a limit applies to those.
			isWanted := len(byKey) < maxDiverged || theirs.peek(rec.KeyString()) != nil
			if isWanted && t.lacks(rec.KeyString()) {
				o := removalOf(divergedID{t.spec.Name, string(rec.Key), r.termAt(n)}, n, rec.WrittenAt)
				byKey[tableKey{t, o.key}] = o
			}
		})
		if !pause() {
			return false
		}
	}
	return true
}

// findUnloggedRemovals adds to byKey the keys of the snapshot that the local copy has had at the fork or since, and
// that it lacks for another reason than its limits.
func (c *Cache) findUnloggedRemovals(snapshot *replica, byKey map[tableKey]*divergedEntry, pause func() bool) bool {
	r := c.local
	fork := c.stream.lastCommonRecord
	for _, theirs := range snapshot.tables {
		own := r.tableNamed(theirs.spec.Name)
		if !c.settlesChangesOf(own) || !c.settlesChangesOf(theirs) {
			continue
		}

		for slot := range theirs.slots.highWaterMark {
			if !pause() {
				return false
			}

			e := theirs.slots.at(slot).entry
			if e == nil || !own.lacks(e.key()) || byKey[tableKey{own, e.key()}] != nil {
				continue
			}

			lastChange, _ := r.removals.lastChange(completionKey(own.cacheIndex, e.key()))
			hadKey := e.recordNumber <= fork || lastChange > fork
			if hadKey && c.hasEnded(theirs, e) {
				id := divergedID{own.spec.Name, strings.Clone(e.key()), r.lastTerm()}
				byKey[tableKey{own, id.key}] = removalOf(id, r.log.Last(), c.now())
			}
		}
	}
	return true
}

// hasEnded reports whether a copy that once had the entry e of t, and now lacks it, proves e to be out of date. Neither
// an entry in flight nor one that is kept can be evicted. A message without a completion may have been, but perhaps
// only after it was done, and its old record would then hide the archived one.
func (c *core) hasEnded(t *table, e *entry) bool {
	switch {
	case e.inFlight:
		return true
	case !t.encodesMessage(e.key(), e.value()):
		return !e.isMessage && t.forbidsEviction()
	}
	return c.cfg.Format.Merge != nil && !c.isCompletion(e.value())
}

// removalOf returns the diverged entry for a removal with the record number n.
func removalOf(id divergedID, n uint64, writtenAt int64) *divergedEntry {
	return &divergedEntry{
		divergedID:     id,
		originalRecord: n,
		writtenAt:      writtenAt,
		isRemoval:      true,
		dropped:        true,
	}
}

// lacks reports whether a key is gone from t. A message that has moved to or from its alternate key is not gone.
func (t *table) lacks(key string) bool {
	id := strings.TrimSuffix(key, alternateKeySuffix)
	return t.peek(id) == nil && (!t.mayHoldMessages() || t.peek(alternateKey(id)) == nil)
}
