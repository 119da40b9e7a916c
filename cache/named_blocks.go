package cache

import (
	"maps"
	"slices"
	"sync"

	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
)

const (
	// Readers still see an entry whose removal is not committed. It has left the table, and with that its page of
	// slots, so such entries have a block of their own, which never has a version.
	removalsBlock = 0
	// Each further block is one page of slots.
	firstPageBlock = 1
)

// blockReader implements [cachetypes.BlockReader].
type blockReader struct {
	named *Named
	table *table // stays the same if a snapshot replaces the copy, so that no entry is visited twice
}

// Blocks is called by the engine of workflows and the instance, and programs do not need it. It returns the blocks that
// the cache has now.
func (n *Named) Blocks() cachetypes.Blocks {
	n.cache.mu.Lock()
	defer n.cache.mu.Unlock()

	t := n.table()
	b := cachetypes.Blocks{BlockReader: blockReader{named: n, table: t}}
	b.Versions = append([]uint64{removalsBlock: 0}, t.slots.pageVersions...)
	for at := range n.cache.hiddenWrites.index() {
		if e := t.peek(at.key); e != nil {
			// The commit changes what readers see, but not the table.
			b.Versions[firstPageBlock+e.slot/slotsPerPage] = 0
		}
	}
	return b
}

// Walk calls visit for the entries of one block, as [Named.Walk] does for all. It neither copies nor visits an entry
// for whose key wanted returns false. wanted may be nil. It must be quick, because the cache is locked while it runs.
func (b blockReader) Walk(block int, wanted func(key string) bool, visit func(*Entry)) {
	b.walk(block, entrySelection{key: wanted}, func(_ byte, e *Entry) { visit(e) })
}

// WalkPlaces calls visit for the entries at some places of one block, or for all if places is nil.
func (b blockReader) WalkPlaces(block int, places []byte, visit func(place byte, e *Entry)) {
	b.walk(block, entrySelection{places: places}, visit)
}

// entrySelection selects entries of a block. A field that is nil excludes none.
type entrySelection struct {
	key    func(string) bool
	places []byte
}

func (s entrySelection) hasKey(key string) bool { return s.key == nil || s.key(key) }

func (s entrySelection) hasPlace(place byte) bool {
	return s.places == nil || slices.Contains(s.places, place)
}

func (b blockReader) walk(block int, wanted entrySelection, visit func(place byte, e *Entry)) {
	copied := entryBatchPool.Get().(*entryBatch)
	defer entryBatchPool.Put(copied)

	for next := 0; next < slotsPerPage; {
		next = b.copyEntries(copied, block, next, wanted)
		for i := range copied.entries {
			if e := &copied.entries[i]; !b.named.hidesMessage(e.Key, e.Value) {
				visit(copied.places[i], e)
			}
		}

		clear(copied.entries)
		copied.entries = copied.entries[:0]
		copied.places = copied.places[:0]
		copied.values = copied.values[:0]
	}
}

// entryBatch has copies of entries, whose values share one buffer.
type entryBatch struct {
	entries []Entry
	places  []byte // the place of each entry in its block
	values  []byte
}

var entryBatchPool = sync.Pool{New: func() any { return &entryBatch{values: []byte{}} }}

// add appends an entry to the batch, and copies its value into the batch's buffer.
func (to *entryBatch) add(place byte, e Entry) {
	at := len(to.values)
	to.values = append(to.values, e.Value...)
	e.Value = to.values[at:len(to.values):len(to.values)]
	to.entries = append(to.entries, e)
	to.places = append(to.places, place)
}

// copyEntries copies the entries of a block to a batch, beginning at the index next. It returns the index at which the
// following call continues.
func (b blockReader) copyEntries(to *entryBatch, block, next int, wanted entrySelection) int {
	c := b.named.cache
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.now()

	if block == removalsBlock {
		for at, v := range c.hiddenWrites.index() {
			isRemovalHidden := at.table == b.table && v.exists && b.table.peek(at.key) == nil
			if isRemovalHidden && wanted.hasKey(at.key) {
				to.add(0, v.entry) // All share the place 0, so any list of this block's places selects them.
			}
		}
		return slotsPerPage
	}

	for page := b.table.slots.pages[block-firstPageBlock]; next < slotsPerPage; {
		place := byte(next)
		next++
		e := page[place].entry
		if e == nil || !wanted.hasPlace(place) || !wanted.hasKey(e.key()) {
			continue
		}

		if seen, ok := b.committedEntry(e.key(), e, now); ok {
			to.add(place, seen)
		}
		if len(to.values) >= walkBatchBytes {
			break
		}
	}
	return next
}

// committedEntry returns the entry that readers see for a key, without copying its value. e is the key's entry in the
// table, or nil.
func (b blockReader) committedEntry(key string, e *entry, now int64) (Entry, bool) {
	if v := b.named.cache.hiddenWrites.committedVersion(b.table, key); v != nil {
		return v.entry, v.exists
	}
	if e == nil {
		return Entry{}, false
	}
	return b.table.toPublicEntry(e, key, e.value(), now), true
}

// Peek returns a copy of an entry. Unlike [Named.Get], it does not count as a use, so it delays no eviction.
func (b blockReader) Peek(key string) (Entry, bool) {
	c := b.named.cache
	c.mu.Lock()
	defer c.mu.Unlock()

	e, ok := b.committedEntry(key, b.table.peek(key), c.now())
	if !ok || b.named.hidesMessage(key, e.Value) {
		return Entry{}, false
	}
	e.Value = append([]byte{}, e.Value...)
	return e, true
}

// RunWorkflows is called by the instance, and programs do not need it. It returns the names of the workflows that have
// runs in this cache, that is, each NAME for which a key begins with flow/NAME/. It does not scan the entries.
func (n *Named) RunWorkflows() []string {
	n.cache.mu.Lock()
	defer n.cache.mu.Unlock()

	t := n.table()
	names := slices.Collect(maps.Keys(t.runsByWorkflow))
	for at := range n.cache.hiddenWrites.index() { // the removal of a workflow's last run may not be committed
		if name, ok := workflowOfRun(at.key); ok && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}
