package cache

import (
	"cmp"
	"slices"

	"github.com/interlok-ha/interlok-ha/cache/internal/oplog"
	"github.com/interlok-ha/interlok-ha/internal/message/archive"
)

// archiveState is the state that a copy derives from the entries of the archive, which remembers the ids of evicted
// messages. Most of those entries are segments, which are lists of hashed ids. The others are notes, which say for how
// long ids are remembered or that some were lost. The table keeps the notes in its LRU list for messages, so that
// eviction from its other list takes only segments.
type archiveState struct {
	*archive.Catalog
	// The master archives entries of the default cache in batches, before most of them are evicted. ahead has those
	// entries, by slot, so that they are not archived again.
	ahead map[uint32]archivedEntry
	// When a declared time is shortened, entries of the archive may expire earlier than the timing wheel expects. Those
	// in the slots below slotsToReschedule have yet to be scheduled anew.
	slotsToReschedule uint32
	// lastSpared is the newest segment that segmentToEvict has passed over. Its next search begins there.
	lastSpared struct {
		slot   uint32
		record uint64
	}
}

// archivedEntry says which segment has an entry's hash. It is valid while the entry and the segment still have these
// record numbers.
type archivedEntry struct {
	record, segmentRecord uint64
	segmentSlot           uint32
}

// useAsArchive makes a new table the archive.
func (r *replica) useAsArchive(t *table) {
	t.archived = &archiveState{Catalog: archive.NewCatalog(), ahead: map[uint32]archivedEntry{}}
	t.maps = nil
	t.messageID = nil
	t.stripper = nil
	t.workflowShares = workflowShares{archive.WorkflowOf, map[string]*uint32{}}
	r.archive = t
}

// catalog returns the catalog of the archive, or nil if there is no archive.
func (r *replica) catalog() *archive.Catalog {
	if r.archive == nil {
		return nil
	}
	return r.archive.archived.Catalog
}

// segmentToEvict returns the segment of the archive t to evict next, or nil. Ids that are remembered only by default go
// first, so that they never displace those of a workflow with Remember.
func (t *table) segmentToEvict() *entry {
	if !t.archived.IsMixed() {
		return t.entryToEvict()
	}

	spared := &t.archived.lastSpared
	e := t.slots.at(spared.slot).entry
	if e == nil || e.recordNumber != spared.record {
		e = t.slots.oldest()
	}

	// The search may have to wrap around, because a read or a new promise can change what it has passed over.
	for _, from := range []*entry{e, t.slots.oldest()} {
		for e := from; e != nil; e = t.slots.at(t.slots.at(e.slot).newer).entry {
			if !t.archived.HasPromise(t.workflowOf(e)) {
				return e
			}
			spared.slot = e.slot
			spared.record = e.recordNumber
		}
	}
	return t.entryToEvict()
}

// forCatalog returns e as the catalog needs it. The result shares the memory of e.
func (e *entry) forCatalog() archive.Entry {
	return archive.Entry{Key: e.key(), Value: e.value(), WrittenAt: e.writtenAt, Number: e.slot, Memory: e.memory()}
}

// segmentsWith returns the entries of the archive t that list the id of h, the newest first.
func (t *table) segmentsWith(h archive.Hash) (all []*entry) {
	for slot := range t.archived.Candidates(h) {
		if e := t.slots.at(slot).entry; e != nil && !slices.Contains(all, e) {
			if _, ok := archive.Parse(e.value()).Find(h); ok {
				all = append(all, e)
			}
		}
	}

	slices.SortFunc(all, func(a, b *entry) int {
		return cmp.Or(cmp.Compare(b.writtenAt, a.writtenAt), cmp.Compare(b.recordNumber, a.recordNumber))
	})
	return all
}

// isArchivedAhead reports whether this master has already written e, an entry of the default cache, to the archive t.
func (t *table) isArchivedAhead(e *entry) bool {
	known, ok := t.archived.ahead[e.slot]
	if !ok || known.record != e.recordNumber {
		return false
	}

	segment := t.slots.at(known.segmentSlot).entry
	return segment != nil && segment.recordNumber == known.segmentRecord
}

// rescheduleBatch schedules the expiry of some entries of the archive t anew, because a workflow's ids are now
// remembered for a shorter time. It reports whether all entries are scheduled.
func (t *table) rescheduleBatch() (done bool) {
	for range min(evictionBatchSize, t.archived.slotsToReschedule) {
		t.archived.slotsToReschedule--
		if e := t.slots.at(t.archived.slotsToReschedule).entry; e != nil {
			t.scheduleExpiry(e)
		}
	}
	return t.archived.slotsToReschedule == 0
}

// workflowOf returns the workflow of a message or a segment in t, and nil for any other entry.
func (t *table) workflowOf(e *entry) []byte {
	if workflowOf := t.workflowShares.workflowOf; workflowOf != nil {
		return workflowOf(e.value())
	}
	return nil
}

// noteDropped notes that this copy drops a message, or an entry of the archive, whose ids a workflow may still need.
// machines names the instances whose memory was the limit.
func (r *replica) noteDropped(t *table, e *entry, cause archive.Cause, machines string) {
	if r.archive != nil {
		loss := archive.Loss{Cause: cause, EndedAt: e.writtenAt, Machines: machines}
		r.archive.archived.NoteLoss(t.workflowOf(e), loss)
	}
}

// trimArchive is the part of trimToFit for the archive. It drops the oldest segments until the copy fits, and returns
// the limit for the other entries.
func (r *replica) trimArchive(limit int64) int64 {
	if r.archive == nil || r.archive.len() == 0 {
		return limit
	}
	// With an archive, the copy may also use half of the memory that is set aside for snapshots. Entries that were
	// dropped here would be lost, whereas a master archives their ids before it evicts them.
	limit += limit / 2
	for _, ref := range r.entries() {
		isSegment := ref.table == r.archive && !ref.entry.isMessage && !ref.entry.inFlight
		if !isSegment {
			continue
		}

		if r.totals().memory > limit {
			r.noteDropped(ref.table, ref.entry, archive.NoMemory, "")
			ref.table.remove(ref.entry)
			r.trimmedAtLoad = true
		} else {
			ref.table.makeNewest(ref.entry)
		}
	}
	return limit
}

// noteUnarchivedRemoval notes a loss if rec evicts or expires e without oplog.FlagKnowsArchive, although the workflow
// of e has declared that its ids are to be remembered. A stored log has such records if a master of release 0.5.0 or
// earlier has written a part of it. A declaration that is newer than rec, as one from a snapshot can be, does not
// count.
func (r *replica) noteUnarchivedRemoval(t *table, e *entry, rec *oplog.Record) {
	if r.archive == nil || rec.Op == oplog.OpRemove || rec.Flags&oplog.FlagKnowsArchive != 0 {
		return
	}
	if r.archive.archived.PromisedBefore(t.workflowOf(e), rec.WrittenAt) {
		r.noteDropped(t, e, archive.EarlierRelease, "")
	}
}
