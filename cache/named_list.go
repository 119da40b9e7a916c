package cache

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"slices"
	"strings"
)

// Walk copies entries in batches, and releases the lock in between. These are the limits of one batch.
const (
	pieceSize  = 512
	pieceBytes = 1 << 20
)

// WalkOrder returns an id for the order in which [Named.Walk] visits entries. The order changes with each
// start of the process.
func WalkOrder() string {
	return hex.EncodeToString(binary.BigEndian.AppendUint64(nil, hashOf("")))
}

// Walk calls the callback for every entry, in hash order, until it returns false. The callback runs without a
// lock, and Entry.Value is valid only during the call. An entry that exists throughout the walk is visited
// exactly once.
//
// To resume an earlier walk, pass the last key that it visited, even if that entry has since been removed. To
// start at the beginning, pass "".
func (n *Named) Walk(after string, each func(*Entry) bool) {
	from := walkStart(after)
	var found []place
	for part := int(from.hash >> partShift); part < parts; {
		if found, part = n.nextBatch(found[:0], part, from); !n.visit(found, each) {
			return
		}
	}
}

// walkStart returns the index position at which a walk resumes, given the last key visited. An empty key
// means the beginning.
func walkStart(after string) place {
	from := place{0, newEntry(after, 0)}
	if after != "" {
		from.hash = hashOf(after)
	}
	return from
}

// WalkInFlight is like [Named.Walk], but visits only entries in flight. It does not scan the others.
func (n *Named) WalkInFlight(after string, each func(*Entry) bool) {
	n.WalkInFlightExcept(after, func([]byte) bool { return false }, each)
}

// WalkInFlightExcept is like [Named.WalkInFlight], but neither sorts, copies nor visits the entries for whose value
// skip returns true. The cache may be locked while skip runs, so skip must be quick, must not call the cache, and must
// neither change nor retain the value.
func (n *Named) WalkInFlightExcept(after string, skip func(value []byte) bool, each func(*Entry) bool) {
	var found []place
	n.c.mu.Lock()
	n.c.adoptPending()
	for i, slot := range slices.Clone(n.table().inFlight) {
		n.c.yieldLock(uint32(i))
		if t := n.table(); slot < t.slots.end { // a snapshot may have replaced the table
			if e := t.slots.at(slot).e; e != nil && e.inFlight && !skip(e.value()) {
				found = append(found, place{hashOf(e.key()), e})
			}
		}
	}
	found = n.c.hidden.places(found, n.table(), func(_ place, e *Entry) bool { return e.InFlight })
	n.c.mu.Unlock()
	from := walkStart(after)
	found = slices.DeleteFunc(found, func(p place) bool { return p.compare(from) <= 0 })
	n.visit(found, func(e *Entry) bool { return !e.InFlight || skip(e.Value) || each(e) })
}

// visit sorts a batch of entries and passes them to Walk's callback. It returns false if the callback stopped
// the walk.
func (n *Named) visit(found []place, each func(*Entry) bool) bool {
	slices.SortFunc(found, place.compare)
	found = slices.CompactFunc(found, func(a, b place) bool { return a.compare(b) == 0 })
	var piece []Entry
	values := []byte{} // no value may be nil, because nil means "no entry" to Swap
	for len(found) > 0 {
		piece, values, found = n.copyBatch(piece[:0], values[:0], found)
		for i := range piece {
			if e := &piece[i]; !n.omits(e.Key, e.Value) && !each(e) {
				return false
			}
		}
	}
	return true
}

// nextBatch appends Walk's next batch of entries to found, and returns the index shard to scan next. It omits
// the entries that the walk has already passed.
func (n *Named) nextBatch(found []place, part int, from place) ([]place, int) {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	x := n.table().index
	first := part
	for ; part < parts && len(found) < pieceSize; part++ {
		for _, p := range x.parts[part].places {
			if p.e != nil && p.compare(from) > 0 {
				found = append(found, p)
			}
		}
	}
	inBatch := func(p place, _ *Entry) bool {
		at := int(p.hash >> partShift)
		return at >= first && at < part && p.compare(from) > 0
	}
	return n.c.hidden.places(found, n.table(), inBatch), part
}

// copyBatch copies one batch of the entries in found to list, and returns the rest of found. The copied
// values share buf. Each key is allocated separately, so that retaining a key does not keep buf alive.
func (n *Named) copyBatch(list []Entry, buf []byte, found []place) ([]Entry, []byte, []place) {
	c := n.c
	c.mu.Lock()
	defer c.mu.Unlock()
	t := n.table()
	now := c.now()
	for len(found) > 0 && len(list) < pieceSize && len(buf) < pieceBytes {
		// Look the entry up again, because it may have moved or been removed.
		e := t.index.find(found[0].hash, found[0].e.key())
		v := c.hidden.committedVersion(t, found[0].e.key())
		found = found[1:]
		var seen Entry
		switch {
		case v != nil && v.exists:
			seen = v.entry
		case v == nil && e != nil:
			seen = t.export(e, strings.Clone(e.key()), e.value(), now)
		default:
			continue
		}
		at := len(buf)
		if end := at + len(seen.Value); end > cap(buf) {
			buf = make([]byte, at, 2*end) // the earlier values stay where they are, so they need no copy
		}
		buf = append(buf, seen.Value...)
		seen.Value = buf[at:len(buf):len(buf)]
		list = append(list, seen)
	}
	return list, buf, found
}

// List returns the entries sorted by key. It scans the whole cache, but blocks writers only briefly.
//
// Three arguments narrow the result: "after" skips all keys up to and including that one, "limit" caps the
// number of entries (0 for no limit), and "keep" is an optional filter. The filter must not retain
// Entry.Value.
func (n *Named) List(after string, limit int, keep func(*Entry) bool) []Entry {
	var all []Entry
	n.Walk("", func(e *Entry) bool {
		if e.Key > after && (keep == nil || keep(e)) {
			e.Value = bytes.Clone(e.Value)
			all = append(all, *e)
		}
		return true
	})
	slices.SortFunc(all, func(a, b Entry) int { return strings.Compare(a.Key, b.Key) })
	if limit > 0 && len(all) > limit {
		all = all[:limit]
	}
	return all
}

// Orphans returns the entries that only a deposed master had, the oldest first.
func (n *Named) Orphans() []Entry { return n.OrphansOf("") }

// OrphansOf returns the orphans of one key (entries that only a deposed master had), or all if key is empty.
func (n *Named) OrphansOf(key string) []Entry {
	c := n.c
	c.mu.Lock()
	c.adoptPending()
	orphans := n.table().orphans
	if key != "" {
		orphans = map[string][]*orphan{key: orphans[key]}
	}
	var all []Entry
	for _, of := range orphans {
		for _, o := range of {
			all = append(all, Entry{
				Key: o.key, Value: o.value, N: o.n, InFlight: o.inFlight, Age: age(o.created, c.now()),
				Orphan: &Pos{Epoch: o.term.Epoch, N: o.n}, From: o.term.Instance,
			})
		}
		c.yieldLock(uint32(len(all)))
	}
	c.mu.Unlock()
	for i := range all { // this needs no lock, because the value of an orphan never changes
		all[i].Value = bytes.Clone(all[i].Value)
	}
	slices.SortFunc(all, func(a, b Entry) int { return a.Orphan.compare(*b.Orphan) })
	return all
}

// InFlightKeys returns the keys of the entries in flight, in no particular order. It is much cheaper than
// [Named.WalkInFlight]. A write that is not committed yet can make the list too long, but not too short.
func (n *Named) InFlightKeys() []string {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	n.c.adoptPending()
	return n.inFlightKeys()
}

func (n *Named) inFlightKeys() []string {
	t := n.table()
	keys := make([]string, 0, len(t.inFlight))
	for _, slot := range t.inFlight {
		keys = append(keys, strings.Clone(t.slots.at(slot).e.key()))
	}
	for _, p := range n.c.hidden.places(nil, t, func(_ place, e *Entry) bool { return e.InFlight }) {
		if e := t.peek(p.e.key()); e == nil || !e.inFlight {
			keys = append(keys, strings.Clone(p.e.key()))
		}
	}
	return keys
}

// KeysWithPrefix returns the keys that begin with prefix, committed or not, in no particular order. It looks at all
// keys, but at no value.
func (n *Named) KeysWithPrefix(prefix string) (keys []string) {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	for i := uint32(0); i < n.table().slots.end; i++ {
		if e := n.table().slots.at(i).e; e != nil && strings.HasPrefix(e.key(), prefix) {
			keys = append(keys, strings.Clone(e.key()))
		}
		n.c.yieldLock(i)
	}
	return keys
}

// FlightCursor is the position of one reader of [Named.FlightChanges]. The zero value has read nothing.
type FlightCursor struct {
	log    *flightLog
	read   int      // number of keys of the log that were reported
	hidden []string // keys with uncommitted writes, which are reported again until readers see those
}

// FlightChanges says how the result of [Named.InFlightKeys] has changed. A key can be listed more than once, and
// although it has not changed.
type FlightChanges struct {
	InFlight []string // keys that are in flight now
	Ended    []string // keys that are finished or removed now
	Complete bool     // InFlight has all keys in flight, so every other key has ended
}

// FlightChanges returns what has changed since the last call with this cursor, and advances the cursor. The result is
// complete at the first call, after a snapshot, and after about as many changes as there are entries in flight. So the
// cost follows the number of changes, and an entry that stays in flight costs nothing.
func (n *Named) FlightChanges(cur *FlightCursor) (changes FlightChanges) {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	n.c.adoptPending()
	t := n.table()
	if t.flightLog == nil {
		t.flightLog = new(flightLog)
	}
	if cur.log != t.flightLog {
		changes = FlightChanges{InFlight: n.inFlightKeys(), Complete: true}
	} else {
		for _, key := range slices.Concat(cur.hidden, cur.log.keys[cur.read:]) {
			if n.c.hidden.mayBeInFlight(t, key) {
				changes.InFlight = append(changes.InFlight, key)
			} else {
				changes.Ended = append(changes.Ended, key)
			}
		}
	}
	*cur = FlightCursor{log: t.flightLog, read: len(t.flightLog.keys)}
	for v := n.c.hidden.first; v != nil; v = v.next {
		if v.t == t {
			cur.hidden = append(cur.hidden, strings.Clone(v.key))
		}
	}
	return changes
}
