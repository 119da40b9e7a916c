package cache

import (
	"fmt"

	"github.com/interlok-ha/interlok-ha/cache/internal/frame"
	"github.com/interlok-ha/interlok-ha/cache/internal/oplog"
	"github.com/interlok-ha/interlok-ha/cache/internal/secure"
	"github.com/interlok-ha/interlok-ha/internal/message/archive"
)

// A diverged entry is one that a former master wrote and its successor never received. A slave sends its diverged
// entries to its master, each as a cache name and a log record. The master appends them to its log, so that all slaves
// receive them. This is called adopting them. A change of the user's own entries may also become current; see
// diverged_settle.go.

// divergedAdopter is the part of a Cache that brings diverged entries into the present master's log.
type divergedAdopter struct {
	*master

	// pendingDiverged has the diverged entries that are not in the log of the present master yet.
	pendingDiverged map[divergedID]*divergedEntry

	adoptionEvents     [2]Event        // events to emit: one for the adopted entries, and one for the refused ones
	appliedDiverged    int             // number of diverged changes that were applied, and are still to be reported
	conflicts          keyList         // keys whose diverged changes could not be applied, and are still to be reported
	completionIndex    completionIndex // finds the records that have finished or removed a key
	revivedAllDiverged bool            // reviveAllDiverged has finished in this term
}

// addPendingDiverged queues diverged entries for delivery to the current master. Before each one it calls pause, which
// may release c.mu. If pause returns false, addPendingDiverged stops and returns false.
func (c *divergedAdopter) addPendingDiverged(all []*divergedEntry, pause func() bool) bool {
	for _, o := range all {
		if !pause() {
			return false
		}
		if old := c.pendingDiverged[o.divergedID]; old == nil || old.originalRecord < o.originalRecord {
			c.pendingDiverged[o.divergedID] = o
		}
	}
	return true
}

// sendDiverged sends diverged entries to the current master. They stay in pendingDiverged until the master has
// replicated them back to this slave.
func sendDiverged(conn *secure.Conn, all []*divergedEntry) error {
	var b []byte
	for _, o := range archiveNotesFirst(all) {
		next := o.append(nil)
		if len(b) > 0 && len(b)+len(next) > oplog.SegmentSize {
			if err := sendFrame(conn, frame.Orphans, b); err != nil {
				return err
			}
			b = b[:0]
		}
		b = append(b, next...)
	}
	return sendFrame(conn, frame.Orphans, b)
}

// adoptDiverged decodes diverged entries, which a slave has sent, and appends them to the replication log.
// While writing is stopped by [Cache.Seal], it queues up to maxDiverged of them instead.
func (c *divergedAdopter) adoptDiverged(body []byte) error {
	var all []*divergedEntry
	var rec oplog.Record
	for len(body) > 0 {
		size := 1 + int(body[0])
		if len(body) < size {
			return errMalformed
		}

		rest, err := rec.Parse(body[size:])
		if err != nil {
			return err
		}
		o, err := parseDiverged(string(body[1:size]), &rec)
		if err != nil {
			return err
		}
		all = append(all, o)
		body = rest
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if c.writable || len(c.pendingDiverged)+len(all) <= maxDiverged {
		c.addPendingDiverged(all, func() bool { return true })
		c.adoptPendingDiverged()
	}
	return nil
}

// logDiverged appends diverged entries to the replication log, and merges or restores each as a current entry if the
// rules allow that. It skips duplicates, and counts the adopted and the refused entries in c.adoptionEvents.
func (c *divergedAdopter) logDiverged(all []*divergedEntry) {
	adopted := &c.adoptionEvents[0]
	refused := &c.adoptionEvents[1]
	refuse := func(format string, a ...any) {
		*refused = Event{Type: EventOrphans, Count: refused.Count + 1, Detail: "refused: " + fmt.Sprintf(format, a...)}
	}

	reported := false
	for _, o := range all {
		if o.table == archive.Name {
			_ = c.declareArchive() // without the cache, the diverged entry is refused below
		}

		t := c.local.tableNamed(o.table)
		if t == nil || !t.declaredInLog {
			refuse("there is no cache %q here", o.table)
			continue
		}
		if c.local.hasDiverged(t, o) || c.settleDiverged(t, o) {
			continue
		}

		needsRoom := t.divergedCount >= maxDiverged && c.local.diverged[o.divergedID] == nil
		if needsRoom && !c.evictDiverged() {
			refuse("there are already %d entries of deposed masters in flight; drop those whose work is done",
				maxDiverged)
			continue
		}

		// An entry in flight is not resumed if its write was never acknowledged, or if its work may have been completed
		// since. It is then logged as finished. The second case may lose work, so it causes one warning for each call.
		isUnfinished := o.inFlight && !c.wasCompleted(t, o)
		if isUnfinished && (c.wasNeverAcknowledged(t, o) || c.mayHaveCompleted(t, o)) {
			if !c.wasNeverAcknowledged(t, o) && !reported {
				reported = true
				const detail = "finished ids were evicted, so work that may be done is not resumed from an instance"
				c.emit(Event{Type: EventMaybeLost, Peer: o.term.Instance, Detail: detail})
			}
			listed := *o
			// As a finished entry it can be evicted, and no master resumes its work.
			listed.inFlight = false
			o = &listed
		}

		if !o.inFlight {
			// Log the merge before the diverged entry, because this master may die between the two records. A successor
			// that has the diverged entry does not merge it again.
			c.mergeDiverged(t, o)
		}

		c.appendDiverged(t, o)
		c.local.diverged[o.divergedID].appliedAsRecord = o.appliedAsRecord
		if t.isArchive() {
			c.clearDiverged(t, o.key) // The archive has merged the entry, so an operator need not see it as diverged.
			continue
		}

		c.reviveDiverged(t, o)
		if adopted.Count == 0 {
			detail := "the entries are now in this master's log; the key of the first one is " + o.key
			*adopted = Event{Type: EventOrphans, Peer: o.term.Instance, From: o.term.Epoch, Detail: detail}
		}
		adopted.Count++
	}
}

// appendDiverged appends a diverged entry to the log, and adds it to the copy. It returns the number of the record.
func (c *divergedAdopter) appendDiverged(t *table, o *divergedEntry) uint64 {
	rec := o.record(t.cacheIndex)
	rec.Flags = oplog.FlagSettled
	n := c.local.log.Append(rec)
	_ = c.local.addDiverged(t, rec, n) // cannot fail, because rec was encoded above
	return n
}

// hasDiverged reports whether the master need not receive a diverged entry of t, because this copy has seen it or has
// its value. The removal of a missing key is still needed, because it keeps another slave from bringing the key back.
func (r *replica) hasDiverged(t *table, o *divergedEntry) bool {
	return r.knowsDiverged(o) || (!o.isRemoval && !t.differsFrom(o))
}

// prunePendingDiverged removes the diverged entries from pendingDiverged that the current master already has. The
// callback pause may release the lock. If it returns false, prunePendingDiverged stops and returns false.
func (c *divergedAdopter) prunePendingDiverged(pause func() bool) bool {
	for id, o := range c.pendingDiverged {
		if !pause() {
			return false
		}
		t := c.local.tableNamed(o.table)
		if t != nil && c.local.hasDiverged(t, o) {
			delete(c.pendingDiverged, id)
		}
	}
	return true
}

// adoptPendingDiverged moves the entries in pendingDiverged to the replication log, if this instance is the master. It
// releases the lock between batches, so code that must keep the lock, such as Promote, cannot call it.
func (c *divergedAdopter) adoptPendingDiverged() {
	if c.writable && !c.revivedAllDiverged {
		c.reviveAllDiverged()
	}

	if c.uptime()-c.completionIndex.usedAt > completionIndexLifetime {
		c.completionIndex = completionIndex{}
	}

	c.adoptArchiveNotes()
	for c.writable && len(c.pendingDiverged) > 0 {
		// Each diverged entry is checked against the log's later completions. Index those first, one segment at a time,
		// so that writers are not blocked for long.
		if !c.indexCompletions() {
			c.yieldLock(0)
			continue
		}

		var some []*divergedEntry
		size := 0
		for id, o := range c.pendingDiverged {
			delete(c.pendingDiverged, id)
			some = append(some, o)
			size += len(o.value)
			if len(some) == evictionBatchSize || size > oplog.SegmentSize {
				break
			}
		}

		c.logDiverged(some)
		if len(c.pendingDiverged) == 0 {
			for _, e := range c.adoptionEvents {
				if e.Count > 0 {
					c.emit(e)
				}
			}
			c.adoptionEvents = [2]Event{}
			c.reportSettled()
		}

		c.evictToLimits(c.local.tables[0])
		c.wakeReaders()
		c.yieldLock(0)
	}
}
