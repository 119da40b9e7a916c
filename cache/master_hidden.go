package cache

import (
	"context"
	"math"
)

// A master with Config.Quorum writes to its tables at once, but hides a synchronous put, swap or removal from readers
// until it is committed. Meanwhile readers see the version that the write has replaced. A write that no caller waits
// for, [Named.Write], is visible at once.

// hiddenWrites keeps uncommitted writes from readers. It has the earlier version of each entry that such a write has
// replaced, and readers see that version until the commit. Most of these versions are dropped before a reader needs
// them, so they are indexed by key only at a read.
type hiddenWrites struct {
	first, last    *priorVersion              // the list of all versions, in the order of the log
	firstUnindexed *priorVersion              // first version not yet in committedByKey, or nil
	committedByKey map[tableKey]*priorVersion // the committed version of each key with uncommitted writes
	memory         int64                      // bytes that all versions take
	freeVersions   []*priorVersion            // dropped versions, whose memory is used again
}

const (
	maxFreeVersions     = 256     // how many dropped versions are kept for reuse
	maxFreeVersionBytes = 4 << 10 // a version with a larger value is not kept for reuse
)

// tableKey identifies a key in one table.
type tableKey struct {
	table *table
	key   string
}

// priorVersion is the state of a key before an uncommitted record changed it: either an entry, or no entry.
type priorVersion struct {
	tableKey
	replacedBy    uint64 // number of the record that has changed the key
	exists        bool
	entry         Entry
	nextOfSameKey *priorVersion // the next version of the same key
	lastOfSameKey *priorVersion // the last version of the same key; valid in the oldest one only
	next          *priorVersion // the next version of any key
}

// versionOverhead is the bookkeeping overhead of one version, in bytes.
const versionOverhead = 256

func (v *priorVersion) memory() int64 { return int64(len(v.key)+len(v.entry.Value)) + versionOverhead }

// hidesWrites reports whether writes to the table t that wait for their commit are hidden until then.
func (c *master) hidesWrites(t *table) bool { return c.rule.needsQuorum && t.spec.Synchronous }

// hideWrite saves the entry old, which record n is about to replace or remove, so that readers see it until n is
// committed. old is nil if the key has no entry.
func (c *master) hideWrite(t *table, key string, old *entry, n uint64, now int64) {
	h := &c.hiddenWrites
	v := h.newVersion()
	v.tableKey = tableKey{t, key}
	v.replacedBy = n
	if old != nil && !t.expired(old, now) {
		v.exists = true
		v.entry = t.toPublicEntry(old, key, append(v.entry.Value, old.value()...), now)
	}

	if h.firstUnindexed == nil {
		h.firstUnindexed = v
	}
	if h.first == nil {
		h.first = v
	} else {
		h.last.next = v
	}

	h.last = v
	h.memory += v.memory()
}

// newVersion returns an empty priorVersion, and reuses a dropped one if possible. Its value is empty, and not nil.
func (h *hiddenWrites) newVersion() *priorVersion {
	last := len(h.freeVersions) - 1
	if last < 0 {
		return &priorVersion{entry: Entry{Value: []byte{}}}
	}
	v := h.freeVersions[last]
	h.freeVersions = h.freeVersions[:last]
	return v
}

// index returns the committed version of each key that has uncommitted writes. It first adds the versions that were
// saved since the last call.
func (h *hiddenWrites) index() map[tableKey]*priorVersion {
	for ; h.firstUnindexed != nil; h.firstUnindexed = h.firstUnindexed.next {
		v := h.firstUnindexed
		if h.committedByKey == nil {
			h.committedByKey = map[tableKey]*priorVersion{}
		}
		if oldest := h.committedByKey[v.tableKey]; oldest != nil {
			oldest.lastOfSameKey.nextOfSameKey = v
			oldest.lastOfSameKey = v
		} else {
			v.lastOfSameKey = v
			h.committedByKey[v.tableKey] = v
		}
	}
	return h.committedByKey
}

// revealCommittedWrites shows readers the writes that are now committed, by dropping the versions that those writes
// have replaced.
func (c *master) revealCommittedWrites() {
	h := &c.hiddenWrites
	if h.first == nil {
		return
	}

	for v := h.first; v != nil && c.isCommitted(v.replacedBy, forRead); v = h.first {
		h.unindex(v)

		h.memory -= v.memory()
		h.first = v.next
		if len(h.freeVersions) < maxFreeVersions && cap(v.entry.Value) <= maxFreeVersionBytes {
			*v = priorVersion{entry: Entry{Value: v.entry.Value[:0]}}
			h.freeVersions = append(h.freeVersions, v)
		}
	}

	if h.first == nil {
		h.last = nil
	}
	c.roomFreed.broadcast()
	c.logChanged.broadcast()
}

// unindex removes the oldest version v from the index, so that readers see the next version of its key.
func (h *hiddenWrites) unindex(v *priorVersion) {
	if v == h.firstUnindexed {
		h.firstUnindexed = v.next
		return
	}
	if h.committedByKey[v.tableKey] != v {
		return // A later write of the key was visible at once, and has removed v from the index.
	}

	if v.nextOfSameKey == nil {
		delete(h.committedByKey, v.tableKey)
		return
	}
	v.nextOfSameKey.lastOfSameKey = v.lastOfSameKey
	h.committedByKey[v.tableKey] = v.nextOfSameKey
}

// dropHiddenWrites discards the versions that readers see in place of uncommitted writes, because this instance follows
// another master's log now.
func (c *master) dropHiddenWrites() {
	c.hiddenWrites = hiddenWrites{}
	c.logChanged.broadcast()
}

// committedVersion returns the version that readers see of a key with uncommitted writes. For other keys it returns
// nil.
func (h *hiddenWrites) committedVersion(t *table, key string) *priorVersion {
	if h.first == nil {
		return nil
	}
	return h.index()[tableKey{t, key}]
}

// visibleUpTo returns the number of the last record that a watcher may see.
func (h *hiddenWrites) visibleUpTo() uint64 {
	if h.first == nil {
		return math.MaxUint64
	}
	return h.first.replacedBy - 1
}

// appendHiddenEntries appends to found the committed entries of t whose keys have uncommitted writes, if wanted is true
// for them. The table itself may have no entry for such a key.
func (h *hiddenWrites) appendHiddenEntries(found []bucket, t *table, wanted func(bucket, *Entry) bool) []bucket {
	for _, v := range h.index() {
		if v.table != t || !v.exists {
			continue
		}
		if p := (bucket{hashOf(v.key), newEntry(v.key, 0)}); wanted(p, &v.entry) {
			found = append(found, p)
		}
	}
	return found
}

// uncommittedLenChange returns the number to subtract from t.len() to get the number of entries that readers see. Each
// uncommitted new entry counts as 1, and each uncommitted removal as -1.
func (h *hiddenWrites) uncommittedLenChange(t *table) (n int) {
	for _, v := range h.index() {
		if v.table != t {
			continue
		}
		if t.peek(v.key) != nil {
			n++
		}
		if v.exists {
			n--
		}
	}
	return n
}

// awaitMemoryForHiddenWrite waits until there is memory for one more uncommitted write, and returns the table to write
// to. Until a write is committed, the master keeps the entry that it has replaced, for readers. Such entries may take
// Config.RingBytes in total. They use the memory that is set aside for an incoming snapshot, which a master does not
// need.
func (n *Named) awaitMemoryForHiddenWrite(ctx context.Context) (*table, error) {
	c := n.cache
	for {
		t, err := n.writableTable()
		if err != nil || !c.hidesWrites(t) || c.hiddenWrites.memory < c.cfg.RingBytes {
			return t, err
		}
		if err := c.awaitCondition(ctx, &c.roomFreed); err != nil {
			return nil, err
		}
	}
}

// mayBeInFlight reports whether the newest or the committed version of a key is in flight.
func (h *hiddenWrites) mayBeInFlight(t *table, key string) bool {
	if e := t.peek(key); e != nil && e.inFlight {
		return true
	}
	v := h.committedVersion(t, key)
	return v != nil && v.entry.InFlight
}
