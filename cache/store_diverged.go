package cache

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/cache/internal/oplog"
)

// divergedHeader is the header of a diverged entry in a log record. It has the term, record number and flags of the
// original write.
type divergedHeader struct {
	Term  Reign
	N     uint64
	Flags uint8
}

// These bits of divergedHeader.Flags store the fields of divergedEntry with the same names. The header also has the
// bits oplog.FlagInFlight and oplog.FlagWasInFlight.
const (
	flagCommitted      = 2
	flagWorkCompleted  = 4
	flagRemoval        = 8
	flagUnacknowledged = 16
	flagLost           = 64
	flagDoubtful       = 128

	flagsEmptied = oplog.FlagInFlight | oplog.FlagWasInFlight // No other entry has both bits.
)

const divergedHeaderSize = oplog.MaxValue - MaxValue // size of an encoded divergedHeader in bytes

const (
	// maxDiverged is the maximum number of diverged entries per table. The master reports in an event how many it
	// refused because of this limit.
	maxDiverged = 100_000
	// maxTombstones limits the number of tombstones in a copy. A tombstone marks a dropped diverged entry, so that no
	// slave sends it to the master again.
	maxTombstones = 4 * maxDiverged
)

// divergedID identifies a diverged entry. A key has at most one diverged entry per term: the last value written in that
// term.
type divergedID struct {
	table, key string
	term       Reign
}

// divergedEntry is an entry that a former master wrote, and its successor never received. The exported names call it
// an orphan.
type divergedEntry struct {
	divergedID
	value          []byte
	originalRecord uint64 // number of its record in the former master's log
	loggedAsRecord uint64 // record that added this diverged entry to the current log; 0 if not known
	writtenAt      int64
	inFlight       bool
	committed      bool // its write is known to have been committed
	wasInFlight    bool // the entry is finished, and counts as a message because it was in flight
	workCompleted  bool // the cluster has completed this work
	isRemoval      bool // the former master has removed the key; dropped is set too, because there is no value to list
	dropped        bool // the entry was removed, and is only remembered so that no slave brings it back
	isEmptied      bool // the entry is in flight, and its value was evicted; see emptyDiverged

	isUnacknowledged bool // its slave knows that no caller has had the change acknowledged
	isLost           bool // the master has gone on without the change, although it may have been acknowledged
	isDoubtful       bool // the master has applied the change, although it may have removed the key

	// appliedAsRecord is the record by which this instance, as master, has made the change a current one, or 0.
	appliedAsRecord uint64
}

// record encodes a diverged entry as a record for the log or a snapshot. A dropped or emptied one gets the operation
// oplog.OpDivergedDropped, so that no release adopts it.
func (o *divergedEntry) record(cache uint8) *oplog.Record {
	flags := boolByte(o.inFlight)*oplog.FlagInFlight | boolByte(o.committed)*flagCommitted
	flags |= boolByte(o.wasInFlight)*oplog.FlagWasInFlight | boolByte(o.workCompleted)*flagWorkCompleted
	flags |= boolByte(o.isRemoval)*flagRemoval | boolByte(o.isUnacknowledged)*flagUnacknowledged
	flags |= boolByte(o.isLost)*flagLost | boolByte(o.isDoubtful)*flagDoubtful
	if o.isEmptied && !o.dropped {
		flags |= flagsEmptied
	}
	head := divergedHeader{o.term, o.originalRecord, flags}
	v, _ := binary.Append(make([]byte, 0, divergedHeaderSize+len(o.value)), binary.BigEndian, head)

	rec := &oplog.Record{
		Op:        oplog.OpDiverged,
		Cache:     cache,
		WrittenAt: o.writtenAt,
		Key:       []byte(o.key),
		Value:     append(v, o.value...),
	}
	if o.dropped || o.isEmptied {
		rec.Op = oplog.OpDivergedDropped
	}
	return rec
}

// parseDiverged decodes a diverged entry of the named cache from a record. It copies the key and the value.
func parseDiverged(table string, rec *oplog.Record) (*divergedEntry, error) {
	var h divergedHeader
	if _, err := binary.Decode(rec.Value, binary.BigEndian, &h); err != nil {
		return nil, errMalformed
	}

	isEmptied := h.Flags&flagsEmptied == flagsEmptied
	return &divergedEntry{
		divergedID:     divergedID{table, string(rec.Key), h.Term},
		value:          bytes.Clone(rec.Value[divergedHeaderSize:]),
		originalRecord: h.N,
		writtenAt:      rec.WrittenAt,
		inFlight:       h.Flags&oplog.FlagInFlight != 0,
		committed:      h.Flags&flagCommitted != 0,
		wasInFlight:    h.Flags&oplog.FlagWasInFlight != 0 && !isEmptied,
		workCompleted:  h.Flags&flagWorkCompleted != 0,
		isRemoval:      h.Flags&flagRemoval != 0,
		dropped:        rec.Op == oplog.OpDivergedDropped && !isEmptied,
		isEmptied:      isEmptied,

		isUnacknowledged: h.Flags&flagUnacknowledged != 0,
		isLost:           h.Flags&flagLost != 0,
		isDoubtful:       h.Flags&flagDoubtful != 0,
	}, nil
}

// unloggedDivergedRecord is the record number on disk of a diverged entry that is not in the replication log yet.
const unloggedDivergedRecord = 1<<64 - 1

// removeDiverged removes a diverged entry from its table.
func (r *replica) removeDiverged(o *divergedEntry) {
	t := r.tableNamed(o.table)
	t.accountDiverged(o, -1)
	t.diverged[o.key] = slices.DeleteFunc(t.diverged[o.key], func(x *divergedEntry) bool { return x == o })
}

// knowsDiverged reports whether this copy has already seen the diverged entry, even if it has since dropped it.
func (r *replica) knowsDiverged(o *divergedEntry) bool {
	known := r.diverged[o.divergedID]
	return known != nil && known.originalRecord >= o.originalRecord
}

// addDiverged adds the diverged entry in rec to this copy; n is the record's number in the log. If the diverged entry
// was already dropped, the copy only remembers that it was.
//
// A cache file also has diverged entries that no master had logged yet; n is then unloggedDivergedRecord. Such an entry
// goes back to r.pendingDiverged, so that the later records of that file have the same effect as before the restart. A
// copy without that map stores it like the others.
func (r *replica) addDiverged(t *table, rec *oplog.Record, n uint64) error {
	o, err := parseDiverged(t.spec.Name, rec)
	if err != nil {
		return err
	}

	if n == unloggedDivergedRecord && r.pendingDiverged != nil {
		r.pendingDiverged[o.divergedID] = o
		return nil
	}
	if own := r.pendingDiverged[o.divergedID]; own != nil && own.originalRecord <= o.originalRecord {
		delete(r.pendingDiverged, o.divergedID)
		r.losses.note(o)
	}
	if o.isRemoval && n != unloggedDivergedRecord {
		r.removals.note(divergedRemovalKey(completionKey(t.cacheIndex, o.key)), n)
	}

	old := r.diverged[o.divergedID]
	if old == nil && len(r.diverged) >= r.maxTombstones+r.totals().diverged {
		r.forgetOneTombstone()
	}
	if old != nil && !old.dropped {
		if o.dropped || old.originalRecord >= o.originalRecord {
			old.loggedAsRecord = min(old.loggedAsRecord, n)
			return nil
		}
		r.removeDiverged(old)
	}

	o.loggedAsRecord = n
	r.diverged[o.divergedID] = o
	if !o.dropped {
		t.accountDiverged(o, 1)
		t.diverged[o.key] = append(t.diverged[o.key], o)
		t.flightVersions.touch(t.peek(o.key))
	}

	switch {
	case o.dropped, o.isEmptied:
	case o.inFlight:
		r.divergedToEmpty = r.enqueueDiverged(r.divergedToEmpty, o)
	default:
		r.divergedEvictionOrder = r.enqueueDiverged(r.divergedEvictionOrder, o)
	}
	return nil
}

// enqueueDiverged appends o to a queue for eviction. Dropped entries stay in such a queue, so it is cleaned when it has
// grown to more than twice the number of diverged entries.
func (r *replica) enqueueDiverged(queue []*divergedEntry, o *divergedEntry) []*divergedEntry {
	if len(queue) > 2*r.totals().diverged+evictionBatchSize {
		queue = slices.DeleteFunc(queue, r.isObsolete)
	}
	return append(queue, o)
}

// forgetOneTombstone forgets an arbitrary one of the dropped diverged entries, to make room for another diverged entry.
func (r *replica) forgetOneTombstone() {
	for id, o := range r.diverged {
		if o.dropped {
			delete(r.diverged, id)
			return
		}
	}
}

// isObsolete reports whether a diverged entry has been dropped, or replaced by a newer version.
func (r *replica) isObsolete(o *divergedEntry) bool {
	return o.dropped || r.diverged[o.divergedID] != o
}

func (o *divergedEntry) memory() int64 { return entryMemory(len(o.key), len(o.value)) }

// accountDiverged adds a diverged entry to the table's count and memory usage (sign = 1), or subtracts it (sign = -1).
func (t *table) accountDiverged(o *divergedEntry, sign int64) {
	t.divergedMemory += sign * o.memory()
	t.divergedCount += int(sign)
	if o.inFlight {
		t.divergedInFlightMemory += sign * entryMemory(len(o.key), 0) // Its value can be evicted.
	}
}

// dropDiverged removes the diverged entries of a key from this copy.
func (t *table) dropDiverged(key string) {
	for _, o := range t.diverged[key] {
		t.accountDiverged(o, -1)
		o.dropped = true
		o.loggedAsRecord = 0
		o.value = nil
	}
	delete(t.diverged, key)
}

// findDiverged returns the entries that would be lost if the copy newer replaced this one. They were written after the
// record with the number forked, where the two logs diverge.
//
// It calls pause before each entry. If pause returns false, the copies may have changed, and findDiverged
// gives up and returns false.
func (r *replica) findDiverged(newer *replica, forked uint64, pause func() bool) (all []*divergedEntry, ok bool) {
	if r.log.Last() <= forked {
		return nil, true
	}

	add := func(o *divergedEntry) {
		if !newer.knowsDiverged(o) {
			all = append(all, o)
		}
	}

	for _, t := range r.tables {
		same := newer.tableNamed(t.spec.Name)
		for i := range t.slots.highWaterMark {
			if !pause() {
				return nil, false
			}

			e := t.slots.at(i).entry
			isAfterFork := e != nil && e.recordNumber > forked
			if !isAfterFork || (same != nil && same.hasValue(e.key(), e.value(), e.inFlight)) {
				continue
			}

			add(&divergedEntry{
				divergedID:     divergedID{t.spec.Name, strings.Clone(e.key()), r.termAt(e.recordNumber)},
				value:          bytes.Clone(e.value()),
				originalRecord: e.recordNumber,
				writtenAt:      e.writtenAt,
				inFlight:       e.inFlight,
				wasInFlight:    !e.inFlight && t.wasInFlight(e),
				committed:      e.recordNumber <= r.knownCommitPoint,
			})
		}
	}

	for _, o := range r.diverged {
		if !pause() {
			return nil, false
		}
		isInSharedLog := o.loggedAsRecord != 0 && o.loggedAsRecord <= forked
		if !o.dropped && !o.isEmptied && !isInSharedLog {
			add(o)
		}
	}
	return all, r.markCompletedDiverged(all, newer, forked, pause)
}

// append encodes o for sending and appends it to b: first the name of its cache, then a log record.
func (o *divergedEntry) append(b []byte) []byte {
	return o.record(0).Append(append(append(b, uint8(len(o.table))), o.table...))
}

// markCompletedDiverged finds the diverged entries in flight whose work the cluster has completed, and marks them as
// finished. The two logs diverged at the record with the number fork. If work was in flight before that, the newer copy
// had its entry too. Entries in flight are never evicted, so if the newer copy now lacks the key, the work has ended.
//
// A retry after the fork is new work, because the newer copy may have evicted the failure. The diverged entries stay
// listed. For pause and the result, see findDiverged.
func (r *replica) markCompletedDiverged(all []*divergedEntry, newer *replica, fork uint64, pause func() bool) bool {
	if len(all) == 0 || fork == 0 || !r.log.HasAllAfter(fork) {
		return true
	}

	// Collect the diverged entries in flight whose keys the newer copy lacks.
	type work struct{ over, begunSince bool }
	lacking := map[uint64]*work{}
	workOf := map[*divergedEntry]*work{}
	for _, o := range all {
		own := r.tableNamed(o.table)
		other := newer.tableNamed(o.table)
		inThisLog := r.diverged[o.divergedID] != o
		isDeclared := other != nil && other.declaredInLog
		replicated := isDeclared && !other.partlyReplicated && !own.partlyReplicated
		isUnfinishedHere := o.inFlight && inThisLog
		isCandidate := isUnfinishedHere && replicated && own.restartedAt[o.key] <= fork
		if isCandidate && other.peek(other.keyOfDiverged(o)) == nil {
			key := completionKey(own.cacheIndex, o.key)
			lacking[key] = cmp.Or(lacking[key], new(work))
			workOf[o] = lacking[key]
		}
	}

	// Search this log for the record with which the work on each of those keys last began.
	for read := uint64(0); len(lacking) > 0 && read < r.log.Last(); {
		read = r.log.Scan(read, func(rec *oplog.Record, n uint64) {
			w := lacking[completionKey(rec.Cache, rec.KeyString())]
			if w == nil {
				return
			}

			switch {
			case rec.CompletesEntry():
				w.over = true
			case rec.Op == oplog.OpPut, rec.Op == oplog.OpUpdate && w.over:
				*w = work{begunSince: n > fork}
			}
		})
		if !pause() {
			return false
		}
	}

	for o, w := range workOf {
		o.inFlight = w.begunSince
		o.workCompleted = !w.begunSince
	}
	return true
}

// differsFrom reports whether applying the diverged entry o would change the table.
func (t *table) differsFrom(o *divergedEntry) bool {
	if o.isRemoval {
		return t.peek(o.key) != nil
	}
	return !t.hasValue(o.key, o.value, o.inFlight)
}

// keyOfDiverged returns the key under which this table stores the current version of a diverged entry. That is the same
// key, except for a message, which is stored under its id with a suffix if a map's entry has taken the id; see
// messageKey.
func (t *table) keyOfDiverged(o *divergedEntry) string {
	if t.isMessage(o.key, o.value) {
		return t.messageKey(t.messageID.identify(t.spec.Name, o.key, o.value).id)
	}
	return o.key
}
