package cache

import (
	"cmp"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/interlok-ha/interlok-ha/cache/internal/frame"
	"github.com/interlok-ha/interlok-ha/cache/internal/oplog"
	"github.com/interlok-ha/interlok-ha/cache/internal/secure"
	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
	"github.com/interlok-ha/interlok-ha/internal/message/archive"
)

// A diverged entry is one that a former master wrote and its successor never received. A slave sends its diverged
// entries to its master, each as a cache name and a log record. The master appends them to its log, so that all slaves
// receive them. This is called adopting them. Without a quorum a change may also become current; see
// diverged_settle.go.

// divergedAdopter is the part of a Cache that brings diverged entries into the present master's log.
type divergedAdopter struct {
	*master

	// pendingDiverged has the diverged entries that are not in the log of the present master yet.
	pendingDiverged map[divergedID]*divergedEntry

	owners      map[bool]cachetypes.Owner // The key is true for the owner of the runs, and false for that of messages.
	contested   map[string]*divergedEntry // These pending entries wait for their owners; see diverged_owner.go.
	idleKey     string                    // The owner of this key is idle, because it has called settleIdle.
	hasContests atomic.Bool               // This is true while a call of settleContested is due.

	adoptionEvents     [2]Event        // events to emit: one for the adopted entries, and one for the refused ones
	appliedDiverged    int             // number of diverged changes that were applied, and are still to be reported
	losses             lossReport      // the marked entries that this instance has settled or offered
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

// sortedPendingDiverged returns the pending diverged entries in the order of their records, so that the oldest are
// evicted first. The notes of the archive come before all others. Without a quorum the parts of runs come next, because
// a run is compared with its parts, and those of a finished run are written after it. It releases the mutex while it
// sorts.
func (c *divergedAdopter) sortedPendingDiverged() []*divergedEntry {
	type ranked struct {
		group int
		entry *divergedEntry
	}

	all := make([]ranked, 0, len(c.pendingDiverged))
	for _, o := range c.pendingDiverged {
		switch {
		case o.isArchiveNote():
			all = append(all, ranked{0, o})
		case !c.rule.needsQuorum && c.cfg.Format.hasPartPrefix(o.key):
			all = append(all, ranked{1, o})
		default:
			all = append(all, ranked{2, o})
		}
		c.yieldLock(uint32(len(all)))
	}

	c.mu.Unlock()
	defer c.mu.Lock()
	slices.SortFunc(all, func(a, b ranked) int {
		return cmp.Or(cmp.Compare(a.group, b.group), cmp.Compare(a.entry.originalRecord, b.entry.originalRecord))
	})

	sorted := make([]*divergedEntry, len(all))
	for i, r := range all {
		sorted[i] = r.entry
	}
	return sorted
}

// takeBatch splits off as many diverged entries as a master adopts without releasing its lock.
func takeBatch(all []*divergedEntry) (batch, rest []*divergedEntry) {
	count := 0
	for size := 0; count < min(len(all), evictionBatchSize) && size <= oplog.SegmentSize; count++ {
		size += len(all[count].value)
	}
	return all[:count], all[count:]
}

// divergedOffer is the progress of a slave in sending its diverged entries on one stream. It sends one batch at a time,
// so that it goes on receiving and acknowledging the log, and the master's commits do not wait behind the entries.
type divergedOffer struct {
	hasBegun bool
	unsent   []*divergedEntry
	lastSent []*divergedEntry
	sentAt   time.Duration
	// owesEnd says that the master pauses until an empty batch marks the end of the offer; see diverged_pause.go.
	owesEnd bool
}

// takeEndOfOffer reports whether this slave now has to mark the end of its diverged entries on the stream conn. It is
// called after each frame, and so after nextDivergedBatch.
func (c *Cache) takeEndOfOffer(conn *secure.Conn) bool {
	s := &c.stream
	offer := &s.divergedOffer
	hasSentAll := s.conn == conn && s.state != stateSnapshot && len(offer.unsent) == 0
	if !offer.owesEnd || !hasSentAll {
		return false
	}

	offer.owesEnd = false
	return true
}

// nextDivergedBatch returns the diverged entries that this slave has to send now. The callback pause may release the
// lock. If it returns false, nextDivergedBatch gives up and returns false.
func (c *Cache) nextDivergedBatch(pause func() bool) (batch []*divergedEntry, ok bool) {
	offer := &c.stream.divergedOffer
	if !offer.hasBegun {
		offer.hasBegun = true
		if !c.prunePendingDiverged(pause) {
			return nil, false
		}

		sorted := c.sortedPendingDiverged()
		if !pause() {
			return nil, false
		}
		offer.unsent = sorted
	}

	if len(offer.unsent) == 0 {
		return nil, true
	}

	// The master logs nothing for an entry that it refuses or contests. So any entry that comes back counts as its
	// answer, and the wait for that is limited.
	hasComeBack := func(o *divergedEntry) bool { return c.pendingDiverged[o.divergedID] == nil }
	isAnswered := offer.lastSent == nil || slices.ContainsFunc(offer.lastSent, hasComeBack)
	if !isAnswered && c.uptime()-offer.sentAt < min(c.idleTimeout(), c.cfg.DivergedWait)/2 {
		return nil, true
	}

	batch, offer.unsent = takeBatch(offer.unsent)
	offer.lastSent = batch
	offer.sentAt = c.uptime()
	if len(offer.unsent) == 0 {
		offer.unsent = nil // This frees the entries.
		offer.lastSent = nil
	}
	return batch, true
}

// sendDiverged sends diverged entries to the current master. They stay in pendingDiverged until the master has
// replicated them back to this slave.
func sendDiverged(conn *secure.Conn, all []*divergedEntry) error {
	var b []byte
	for _, o := range all {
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
// While writing is stopped by [Cache.Seal], it queues up to maxDiverged of them instead. An empty body marks the end
// of that slave's entries.
func (c *divergedAdopter) adoptDiverged(from InstanceID, body []byte) error {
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
	if len(all) == 0 {
		defer c.endPausesFor(from)
	}

	c.extendPausesFor(from)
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

	for _, offered := range all {
		// An earlier master may have marked the entry, and other goroutines may still be encoding it.
		o := new(*offered)
		o.isLost = false
		o.isDoubtful = false
		o.appliedAsRecord = 0

		if o.table == archive.Name {
			_ = c.declareArchive() // without the cache, the diverged entry is refused below
		}

		t := c.local.tableNamed(o.table)
		if t == nil || !t.declaredInLog {
			refuse("there is no cache %q here", o.table)
			continue
		}
		if c.local.knowsDiverged(o) {
			continue
		}
		if c.local.hasDiverged(t, o) {
			c.appendTombstone(t, o) // The slave waits for an answer.
			continue
		}
		if c.settleByOwner(t, o, offered) || c.settleDiverged(t, o) {
			continue
		}

		needsRoom := t.divergedCount >= maxDiverged && c.local.diverged[o.divergedID] == nil
		if needsRoom && !c.evictDiverged() {
			refuse("there are already %d entries of deposed masters in flight; drop those whose work is done",
				maxDiverged)
			if o.isLost || o.isDoubtful {
				c.appendTombstone(t, o)
			}
			continue
		}

		// An entry in flight is not resumed if its write was never acknowledged, if its work may have been completed
		// since, or if it does not fit. It is then logged as finished, so that it can be evicted. The last two cases
		// may lose work, unless the archive shows that the work is done.
		isUnfinished := o.inFlight && !c.wasCompleted(t, o)
		mustNotResume := isUnfinished && (c.wasNeverAcknowledged(t, o) || c.mayHaveCompleted(t, o))
		if mustNotResume || (isUnfinished && c.lacksRoomToRevive(t, o)) {
			o.inFlight = false
			_, outcome := c.archivedSinceFork(o)
			o.isLost = !c.wasNeverAcknowledged(t, o) && !o.isUnacknowledged && !c.isCompletion(outcome)
		}

		if !o.inFlight {
			// Log the merge before the diverged entry, because this master may die between the two records. A successor
			// that has the diverged entry does not merge it again.
			c.mergeDiverged(t, o)
		}

		c.appendDiverged(t, o)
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

// appendDiverged appends a diverged entry to the log, adds it to the copy, and counts it if it is marked.
func (c *divergedAdopter) appendDiverged(t *table, o *divergedEntry) {
	rec := o.record(t.cacheIndex)
	_ = c.local.addDiverged(t, rec, c.local.log.Append(rec)) // cannot fail, because rec was encoded above
	c.local.diverged[o.divergedID].appliedAsRecord = o.appliedAsRecord
	c.losses.note(o)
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
		if c.local.knowsDiverged(o) { // The master's answer has arrived in a snapshot.
			c.losses.note(c.local.diverged[id])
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

	if !c.writable || len(c.pendingDiverged) <= len(c.contested) {
		c.reportLosses()
		return
	}

	for rest := c.sortedPendingDiverged(); c.writable && len(rest) > 0; c.yieldLock(0) {
		// Each diverged entry is checked against the log's later completions. Index those first, one segment at a time,
		// so that writers are not blocked for long.
		if !c.indexCompletions() {
			continue
		}

		var batch []*divergedEntry
		batch, rest = takeBatch(rest)
		c.logDiverged(c.claimPending(batch))
		c.lastWork.Store(c.local.log.Last())
		c.wakeReaders()
		c.evictAfterAdoption()
	}

	for _, e := range c.adoptionEvents {
		if e.Count > 0 {
			c.emit(e)
		}
	}
	c.adoptionEvents = [2]Event{}
	c.reportSettled()
}

// claimPending takes entries out of pendingDiverged, and returns them. It skips those that another goroutine has
// adopted or replaced while the lock was released, and the contested ones.
func (c *divergedAdopter) claimPending(batch []*divergedEntry) (claimed []*divergedEntry) {
	for _, o := range batch {
		if c.pendingDiverged[o.divergedID] == o && c.contested[o.key] != o {
			delete(c.pendingDiverged, o.divergedID)
			claimed = append(claimed, o)
		}
	}
	return claimed
}

// evictAfterAdoption evicts until all caches meet their limits again. It releases the lock between batches.
func (c *divergedAdopter) evictAfterAdoption() {
	for i := 0; c.writable && i < len(c.local.tables); c.yieldLock(0) {
		if !c.evictToLimits(c.local.tables[i]) {
			i++
		}
		c.wakeReaders()
	}
}
