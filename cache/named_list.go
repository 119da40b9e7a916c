package cache

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
)

// Walk copies entries in batches, and releases the lock in between. These are the limits of one batch.
const (
	walkBatchEntries = 512
	walkBatchBytes   = 1 << 20
)

// WalkOrder is called by the instance, and programs do not need it. It returns an id for the order in which
// [Named.Walk] visits entries. The order changes with each start of the process.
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
	var found []bucket
	for shard := int(from.hash >> shardShift); shard < shardCount; {
		found, shard = n.nextBatch(found[:0], shard, from)
		if !n.visitBatch(found, each) {
			return
		}
	}
}

// walkStart returns the index position at which a walk resumes, given the last key visited. An empty key
// means the beginning.
func walkStart(after string) bucket {
	from := bucket{0, newEntry(after, 0)}
	if after != "" {
		from.hash = hashOf(after)
	}
	return from
}

// WalkInFlight is like [Named.Walk], but visits only entries in flight. It does not scan the others.
func (n *Named) WalkInFlight(after string, each func(*Entry) bool) {
	n.WalkInFlightExcept(after, func([]byte) bool { return false }, each)
}

// WalkInFlightExcept is called by package mirror, the engine of workflows and the instance, and programs do not need
// it. It is like [Named.WalkInFlight], but neither sorts, copies nor visits the entries for whose value skip returns
// true. The cache may be locked while skip runs, so skip must be quick, must not call the cache, and must neither
// change nor retain the value.
func (n *Named) WalkInFlightExcept(after string, skip func(value []byte) bool, each func(*Entry) bool) {
	var found []bucket
	n.cache.mu.Lock()
	n.cache.adoptPendingDiverged()

	for i, slot := range slices.Clone(n.table().inFlight) {
		n.cache.yieldLock(uint32(i))
		if t := n.table(); slot < t.slots.highWaterMark { // a snapshot may have replaced the table
			if e := t.slots.at(slot).entry; e != nil && e.inFlight && !skip(e.value()) {
				found = append(found, bucket{hashOf(e.key()), e})
			}
		}
	}
	isInFlight := func(_ bucket, e *Entry) bool { return e.InFlight }
	found = n.cache.hiddenWrites.appendHiddenEntries(found, n.table(), isInFlight)
	n.cache.mu.Unlock()

	from := walkStart(after)
	found = slices.DeleteFunc(found, func(p bucket) bool { return p.compare(from) <= 0 })
	n.visitBatch(found, func(e *Entry) bool { return !e.InFlight || skip(e.Value) || each(e) })
}

// visitBatch sorts a batch of entries and passes them to Walk's callback. It returns false if the callback stopped
// the walk.
func (n *Named) visitBatch(found []bucket, each func(*Entry) bool) bool {
	slices.SortFunc(found, bucket.compare)
	found = slices.CompactFunc(found, func(a, b bucket) bool { return a.compare(b) == 0 })

	var piece []Entry
	values := []byte{} // no value may be nil, because nil means "no entry" to Swap
	for len(found) > 0 {
		piece, values, found = n.copyBatch(piece[:0], values[:0], found)
		for i := range piece {
			if e := &piece[i]; !n.hidesMessage(e.Key, e.Value) && !each(e) {
				return false
			}
		}
	}
	return true
}

// nextBatch appends Walk's next batch of entries to found, and returns the index shard to scan next. It omits
// the entries that the walk has already passed.
func (n *Named) nextBatch(found []bucket, shard int, from bucket) ([]bucket, int) {
	n.cache.mu.Lock()
	defer n.cache.mu.Unlock()

	x := n.table().index
	first := shard
	for ; shard < shardCount && len(found) < walkBatchEntries; shard++ {
		for _, p := range x.shards[shard].buckets {
			if p.entry != nil && p.compare(from) > 0 {
				found = append(found, p)
			}
		}
	}

	inBatch := func(p bucket, _ *Entry) bool {
		at := int(p.hash >> shardShift)
		return at >= first && at < shard && p.compare(from) > 0
	}
	return n.cache.hiddenWrites.appendHiddenEntries(found, n.table(), inBatch), shard
}

// copyBatch copies one batch of the entries in found to list, and returns the rest of found. The copied
// values share buf. Each key is allocated separately, so that retaining a key does not keep buf alive.
func (n *Named) copyBatch(list []Entry, buf []byte, found []bucket) ([]Entry, []byte, []bucket) {
	c := n.cache
	c.mu.Lock()
	defer c.mu.Unlock()

	t := n.table()
	now := c.now()
	for len(found) > 0 && len(list) < walkBatchEntries && len(buf) < walkBatchBytes {
		// Look the entry up again, because it may have moved or been removed.
		e := t.index.find(found[0].hash, found[0].entry.key())
		v := c.hiddenWrites.committedVersion(t, found[0].entry.key())
		found = found[1:]

		var seen Entry
		switch {
		case v != nil && v.exists:
			seen = v.entry
		case v == nil && e != nil:
			seen = t.toPublicEntry(e, strings.Clone(e.key()), e.value(), now)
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

// Orphans returns the diverged entries of this cache, the oldest first. See [Entry].Orphan.
func (n *Named) Orphans() []Entry { return n.OrphansOf("") }

// OrphansOf returns the diverged entries of one key, or all if key is empty.
func (n *Named) OrphansOf(key string) []Entry {
	c := n.cache
	c.mu.Lock()
	c.adoptPendingDiverged()

	byKey := n.table().diverged
	if key != "" {
		byKey = map[string][]*divergedEntry{key: byKey[key]}
	}

	var all []Entry
	for _, ofKey := range byKey {
		for _, o := range ofKey {
			all = append(all, o.toPublicEntry(c.now()))
		}
		c.yieldLock(uint32(len(all)))
	}
	c.mu.Unlock()

	for i := range all { // this needs no lock, because the value of a diverged entry never changes
		all[i].Value = bytes.Clone(all[i].Value)
	}
	slices.SortFunc(all, func(a, b Entry) int { return comparePos(*a.Orphan, *b.Orphan) })
	return all
}

// toPublicEntry returns the diverged entry as an Entry for users, without copying its value.
func (o *divergedEntry) toPublicEntry(now int64) Entry {
	return Entry{
		Key:      o.key,
		Value:    o.value,
		N:        o.originalRecord,
		InFlight: o.inFlight,
		Age:      age(o.writtenAt, now),
		Orphan:   &Pos{Epoch: o.term.Epoch, N: o.originalRecord},
		From:     o.term.Instance,
	}
}

// InFlightKeys is called by the instance, and programs do not need it. It returns the keys of the entries in flight, in
// no particular order. It is much cheaper than [Named.WalkInFlight]. A key with an uncommitted write is listed if it is
// in flight before or after that write.
func (n *Named) InFlightKeys() []string {
	n.cache.mu.Lock()
	defer n.cache.mu.Unlock()
	n.cache.adoptPendingDiverged()
	return n.inFlightKeys()
}

// inFlightKeys is InFlightKeys for a caller that holds the mutex.
func (n *Named) inFlightKeys() []string {
	t := n.table()
	keys := make([]string, 0, len(t.inFlight))
	for _, slot := range t.inFlight {
		keys = append(keys, strings.Clone(t.slots.at(slot).entry.key()))
	}

	// Add the keys that stay in flight for readers, because the write that ends them is not committed.
	isInFlight := func(_ bucket, e *Entry) bool { return e.InFlight }
	for _, p := range n.cache.hiddenWrites.appendHiddenEntries(nil, t, isInFlight) {
		if e := t.peek(p.entry.key()); e == nil || !e.inFlight {
			keys = append(keys, strings.Clone(p.entry.key()))
		}
	}
	return keys
}

// KeysWithPrefix is called by the engine of workflows, and programs do not need it. It returns the keys that begin with
// prefix, committed or not, in no particular order. It looks at all keys, but at no value.
func (n *Named) KeysWithPrefix(prefix string) (keys []string) {
	n.cache.mu.Lock()
	defer n.cache.mu.Unlock()
	for i := uint32(0); i < n.table().slots.highWaterMark; i++ {
		if e := n.table().slots.at(i).entry; e != nil && strings.HasPrefix(e.key(), prefix) {
			keys = append(keys, strings.Clone(e.key()))
		}
		n.cache.yieldLock(i)
	}
	return keys
}

// FlightChanges is called by the engine of workflows and the instance, and programs do not need it. It returns what has
// changed since the last call with this cursor, and advances the cursor. It returns the complete list instead at the
// first call, after a snapshot, and after about as many changes as there are entries in flight. So the cost is
// proportional to the number of changes.
func (n *Named) FlightChanges(cur *cachetypes.FlightCursor) (changes cachetypes.FlightChanges) {
	n.cache.mu.Lock()
	defer n.cache.mu.Unlock()
	n.cache.adoptPendingDiverged()

	t := n.table()
	if t.inFlightChanges == nil {
		t.inFlightChanges = new(inFlightChangeLog)
	}

	if cur.Log != t.inFlightChanges {
		changes = cachetypes.FlightChanges{InFlight: n.inFlightKeys(), Complete: true}
	} else {
		for _, key := range slices.Concat(cur.UncommittedKeys, t.inFlightChanges.keys[cur.ReportedKeys:]) {
			if n.cache.hiddenWrites.mayBeInFlight(t, key) {
				changes.InFlight = append(changes.InFlight, key)
			} else {
				changes.Ended = append(changes.Ended, key)
			}
		}
	}

	*cur = cachetypes.FlightCursor{Log: t.inFlightChanges, ReportedKeys: len(t.inFlightChanges.keys)}
	for v := n.cache.hiddenWrites.first; v != nil; v = v.next {
		if v.table == t {
			cur.UncommittedKeys = append(cur.UncommittedKeys, strings.Clone(v.key))
		}
	}
	return changes
}
