package cache

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/cache/internal/frame"
	"github.com/interlok-ha/interlok-ha/cache/internal/secure"
)

// snapshotCursor is the progress of a snapshot that is being sent.
type snapshotCursor struct {
	begun    bool
	orphans  []*orphan // entries of deposed masters that are still to be sent, including dropped ones
	table    int       // index in replica.byIndex of the table that is being sent
	slot     uint32    // slot of the next entry to send, in descending order; 0: the table is finished
	turn     bool      // the last frame was from the log, so the next one is from the snapshot
	resumes  bool      // the receiver first lists the entries that it already has
	skip     skipList
	compares bool // the receiver compares one cache with its own, and gets only the entries that differ
}

// nextEntries builds the next frame of a snapshot. Unreplicated writes of former masters (orphans) come
// first, and then the entries of each named cache. Changes made during the snapshot reach the receiver
// through the replication log.
func (f *follower) nextEntries() outFrame {
	c, r, w := f.c, f.source, f.snapshot
	b := f.chunk[:0]
	put := func(n uint64, rec *record) (fits bool) {
		if fits = len(b) == 0 || len(b)+8+rec.size() <= segmentSize; fits {
			b = rec.append(binary.BigEndian.AppendUint64(b, n))
		}
		return fits
	}
	if !w.begun {
		w.begun = true
		for c.writable && c.shrink(r.tables[0]) { // evict until the entries fit into the receiver's memory
			c.yieldLock(0)
		}
		for _, o := range r.orphans {
			w.orphans = append(w.orphans, o)
			c.yieldLock(uint32(len(w.orphans)))
		}
		if f.conn == nil { // the file on disk also gets entries of deposed masters that are not in the log yet
			w.orphans = slices.AppendSeq(w.orphans, maps.Values(c.pending))
		}
	}
	for i := uint32(1); ; i++ {
		c.yieldLock(i)
		if len(w.orphans) > 0 {
			o, n := w.orphans[0], uint64(notLogged)
			known := r.orphans[o.orphanID]
			if known != nil && known.n >= o.n { // the log may have brought a newer version of this entry
				o, n = known, known.loggedAt
			}
			if t := r.named(o.table); t != nil && t.declared && (!o.dropped || known != nil && w.resumes) && !put(n, o.record(t.code)) {
				break
			}
			w.orphans = w.orphans[1:]
			continue
		}
		if w.slot == 0 {
			if w.compares || w.table+1 >= len(r.byIndex) {
				break
			}
			w.table++
			w.slot = r.byIndex[w.table].slots.end - 1
			continue
		}
		if e := r.byIndex[w.table].slots.at(w.slot).e; e != nil && e.n != 0 && !w.skip.has(e, w.compares) {
			rec := record{op: OpPut, cache: uint8(w.table), flags: boolByte(e.inFlight) * flagInFlight, created: e.created, key: bytesOf(e.key()), value: e.value()}
			if !put(e.n, &rec) {
				break
			}
		}
		w.slot--
	}
	kind := frame.Snapshot
	if len(b) == 0 {
		kind, b = frame.Gone, w.skip.appendGone(b)
	}
	if len(b) == 0 {
		kind, b = frame.Snapped, binary.BigEndian.AppendUint64(b, r.log.last)
		f.snapshot = nil
	}
	f.chunk = b
	return outFrame{kind: kind, body: b}
}

// An interrupted snapshot can be resumed, even from another sender (PROTOCOL.md §10.4). The receiver lists
// the record numbers of the entries that it already has, and the sender skips those. At the end, the sender
// reports which of them no longer exist, and the receiver removes them.

// numbersSize is the maximum size of a frame that lists record numbers, in bytes. It must not exceed
// maxHello, because these frames are sent during the handshake.
const numbersSize = 8 << 10

// maxNumbers is the maximum number of entries that a resumed snapshot skips. If the receiver already has
// more, the rest are sent again. It is a variable so that tests can lower it.
var maxNumbers = 8 << 20

// appendNumbers encodes ascending record numbers, each as the difference from the previous one, until a frame
// is full. It returns the remaining numbers.
func appendNumbers(b []byte, all []uint64) (_ []byte, rest []uint64) {
	last := uint64(0)
	for i, n := range all {
		if len(b) > numbersSize-binary.MaxVarintLen64 {
			return b, all[i:]
		}
		b = binary.AppendUvarint(b, n-last)
		last = n
	}
	return b, nil
}

// parseNumbers decodes the record numbers in one frame and appends them to all.
func parseNumbers(all []uint64, b []byte) ([]uint64, error) {
	for last := uint64(0); len(b) > 0; {
		d, size := binary.Uvarint(b)
		if size <= 0 || d == 0 || last+d < last {
			return all, errMalformed
		}
		last, b = last+d, b[size:]
		all = append(all, last)
	}
	return all, nil
}

// reusedEntry identifies an entry that this instance already has, so that a peer need not send it.
type reusedEntry struct {
	n uint64 // the entry's record number, or its content hash when two instances compare their caches
	t *table
	e *entry
}

func compareReused(h reusedEntry, n uint64) int { return cmp.Compare(h.n, n) }

// entries returns the entries of all caches in this replica, sorted by record number.
func (r *replica) entries() (all []reusedEntry) {
	for _, t := range r.tables {
		for i := range t.slots.end {
			if e := t.slots.at(i).e; e != nil {
				all = append(all, reusedEntry{e.n, t, e})
			}
		}
	}
	slices.SortFunc(all, func(a, b reusedEntry) int { return cmp.Compare(a.n, b.n) })
	return all
}

// resume prepares a partly received snapshot to be continued, possibly by another sender. It discards the
// entries that were written after this replica's log diverged from the sender's log, which w describes. It
// returns the remaining entries, sorted by record number.
func (r *replica) resume(w *welcome) []reusedEntry {
	common := lastCommonRecord(w.history, w.base, r.terms, r.log.last)
	all := r.entries()
	stay, _ := slices.BinarySearchFunc(all, common+1, compareReused)
	for _, h := range all[stay:] {
		h.t.remove(h.e)
	}
	for _, t := range r.tables {
		t.declared, t.partial, t.orphanMemory, t.inFlightOrphanMemory, t.orphanCount = false, false, 0, 0, 0
		clear(t.orphans) // the next snapshot contains all entries of deposed masters again
	}
	clear(r.orphans)
	r.orphanEvictionOrder = nil
	r.byIndex = nil
	return all[:stay]
}

// removeGone removes the entries that the snapshot's sender has reported as deleted (frame.Gone). Entries that
// have been overwritten since are kept.
func (s *stream) removeGone(body []byte) error {
	gone, err := parseNumbers(nil, body)
	for _, n := range gone {
		if i, ok := slices.BinarySearchFunc(s.reused, n, compareReused); ok {
			if h := s.reused[i]; h.e.slot != 0 && h.e.n == n {
				h.t.remove(h.e)
			}
		}
	}
	return err
}

// sendReused tells the sender of a snapshot which entries this instance already has, and then asks it to
// start sending.
func sendReused(conn *secure.Conn, all []reusedEntry) error {
	numbers := make([]uint64, len(all))
	for i, h := range all {
		numbers[i] = h.n
	}
	for len(numbers) > 0 {
		var b []byte
		b, numbers = appendNumbers(nil, numbers)
		if err := sendFrame(conn, frame.Held, b); err != nil {
			return err
		}
	}
	return sendFrame(conn, frame.Go, nil)
}

// skipList lists the entries that the receiver of a snapshot already has, which need not be sent.
type skipList struct {
	numbers []uint64
	found   []bool // found[i] means that the sender has entry numbers[i] too
}

// has reports whether the peer already has entry e, so that it need not be sent.
func (s *skipList) has(e *entry, byContent bool) bool {
	n := e.n
	if byContent {
		n = e.contentHash()
	}
	i, ok := slices.BinarySearch(s.numbers, n)
	if ok {
		s.found[i] = true
	}
	return ok
}

// appendGone encodes the record numbers of the entries that the peer has to delete, because they no longer
// exist here. Each call appends as many as fit into one frame.
func (s *skipList) appendGone(b []byte) []byte {
	if s.found != nil { // a plain loop without function calls, because the cache is locked until it ends
		gone := s.numbers[:0]
		for i, n := range s.numbers {
			if !s.found[i] {
				gone = append(gone, n)
			}
		}
		s.numbers, s.found = gone, nil
	}
	b, s.numbers = appendNumbers(b, s.numbers)
	return b
}

// readReused reads the record numbers of the entries that the receiver already has, so that the snapshot can
// skip them. A frame.Go ends the list.
func (f *follower) readReused(r *frame.Reader) error {
	var s skipList
	for {
		// Allow time for each frame, because the receiver may still be choosing from which peer to copy.
		_ = f.conn.SetDeadline(time.Now().Add(secure.StrangerTime))
		kind, body, err := r.Next()
		switch {
		case err != nil:
			return err
		case kind == frame.Go:
			f.c.mu.Lock()
			defer f.c.mu.Unlock()
			if f.snapshot != nil {
				s.found = make([]bool, len(s.numbers))
				f.snapshot.skip = s
			}
			return nil
		case kind != frame.Held:
			return fmt.Errorf("%w: a frame of kind %d came before the end of the list of entries", errMalformed, kind)
		case len(s.numbers) > maxNumbers:
			continue
		}
		if s.numbers, err = parseNumbers(s.numbers, body); err != nil {
			return err
		}
	}
}
