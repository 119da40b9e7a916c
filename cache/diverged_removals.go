package cache

import (
	"strings"

	"github.com/interlok-ha/interlok-ha/cache/internal/oplog"
)

// A former master may also have removed keys that the present master still has. Without a quorum those removals were
// acknowledged, so a slave sends them to its master like diverged entries. Otherwise the keys would return.

// divergedRemovals are the removals that only the local copy has.
type divergedRemovals struct {
	logged   []*divergedEntry // the removals that the log in memory shows
	unlogged keyList          // the keys that the local copy lacks for a reason that its log does not show
}

// findRemovals returns the removals that would be undone if the snapshot replaced the local copy. It calls pause
// between steps, and gives up and returns false if pause does.
func (c *Cache) findRemovals(snapshot *replica, pause func() bool) (found divergedRemovals, ok bool) {
	r := c.local
	fork := c.stream.lastCommonRecord
	if c.cfg.Quorum || r.log.Last() <= fork {
		return found, true
	}

	lastByKey := map[tableKey]*divergedEntry{}
	for read := fork; read < r.log.Last(); {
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
			isWanted := len(lastByKey) < maxDiverged || theirs.peek(rec.KeyString()) != nil
			if isWanted && c.isRemovedUserKey(t, rec.KeyString()) {
				o := removalOf(divergedID{t.spec.Name, string(rec.Key), r.termAt(n)}, n, rec.WrittenAt)
				lastByKey[tableKey{t, o.key}] = o
			}
		})
		if !pause() {
			return found, false
		}
	}

	for _, o := range lastByKey {
		found.logged = append(found.logged, o)
	}
	if r.log.HasAllAfter(fork) {
		return found, true
	}

	found.unlogged, ok = c.findUnloggedRemovals(snapshot, lastByKey, pause)
	return found, ok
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

// isRemovedUserKey reports whether t lacks a key, and the key is not that of a run, a part or a message.
func (c *core) isRemovedUserKey(t *table, key string) bool {
	isRun := c.cfg.RunPrefix != "" && strings.HasPrefix(key, c.cfg.RunPrefix)
	isReserved := isRun || c.cfg.hasPartPrefix(key) || strings.HasSuffix(key, alternateKeySuffix)
	return !isReserved && t.peek(key) == nil && t.peek(alternateKey(key)) == nil
}

// findUnloggedRemovals returns the keys of the snapshot that both copies had at the fork, and that the local copy lacks
// although they cannot have been evicted. It leaves out the keys in logged. An earlier release or other settings may
// have evicted them all the same, so they are only reported.
func (c *Cache) findUnloggedRemovals(
	snapshot *replica, logged map[tableKey]*divergedEntry, pause func() bool,
) (keys keyList, ok bool) {
	for _, theirs := range snapshot.tables {
		own := c.local.tableNamed(theirs.spec.Name)
		if own == nil || !c.settlesChangesOf(theirs) || !theirs.forbidsEviction() {
			continue
		}

		for slot := range theirs.slots.highWaterMark {
			if !pause() {
				return keys, false
			}

			e := theirs.slots.at(slot).entry
			wasShared := e != nil && !e.isMessage && e.recordNumber <= c.stream.lastCommonRecord
			if wasShared && own.peek(e.key()) == nil && logged[tableKey{own, e.key()}] == nil {
				keys.add(theirs.spec.Name, e.key())
			}
		}
	}
	return keys, true
}
