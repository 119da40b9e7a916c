package cache

import (
	"cmp"
	"slices"
)

// image is the content of all caches at one position of the log. It shares the entries with the tables, which do not
// write to an entry in place while an image is open. So it costs a pointer for each entry, and keeps those alive that
// are replaced before it has passed them.
type image struct {
	c      *Cache
	term   Reign
	last   uint64 // number of the last record
	now    int64
	tables []tableImage // in the order of replica.byIndex
}

type tableImage struct {
	declared
	of      *table
	entries []*entry
}

// openImage returns an image of this copy, which the caller has to close. The caller holds the mutex.
func (c *Cache) openImage() *image {
	im := &image{c: c, term: c.local.lastTerm(), last: c.local.log.last, now: c.now()}
	for _, t := range c.local.byIndex {
		t.images++
		entries := make([]*entry, 0, t.len())
		for i := range t.slots.end { // puts wait for this loop, so it does not load the entries
			if e := t.slots.at(i).e; e != nil {
				entries = append(entries, e)
			}
		}
		im.tables = append(im.tables, tableImage{declared{t.spec.Name, t.partial}, t, entries})
	}
	return im
}

func (im *image) close() {
	im.c.mu.Lock()
	defer im.c.mu.Unlock()
	for _, t := range im.tables {
		t.of.images--
	}
}

// drain yields each entry once, and releases it. Finished entries come oldest first, so that their receiver evicts
// them in that order. Parts come before the other entries in flight, which an importing master resumes at once.
func (t tableImage) drain(yield func(*entry) bool) {
	rank := func(e *entry) uint8 { return boolByte(e.inFlight) + boolByte(e.inFlight && !isPart(e.key())) }
	slices.SortFunc(t.entries, func(a, b *entry) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.n, b.n))
	})
	for i, e := range t.entries {
		if t.entries[i] = nil; !yield(e) {
			return
		}
	}
}

// addCommittedVersions adds what reads return in place of the writes that wait for their commit, and returns the
// entries of those writes. The caller has held the mutex since it opened the image.
func (im *image) addCommittedVersions() map[*entry]bool {
	uncommitted := map[*entry]bool{}
	h := &im.c.hidden
	for v := h.first; v != nil; v = v.next {
		if h.committedVersion(v.t, v.key) != v || !slices.Contains(im.c.local.byIndex, v.t) {
			continue
		}
		uncommitted[v.t.peek(v.key)] = true
		if v.exists {
			e := newEntry(v.key, len(v.entry.Value))
			e.setValue(v.entry.Value)
			e.n, e.inFlight = v.entry.N, v.entry.InFlight
			e.created, e.used = im.now-v.entry.Age.Milliseconds(), im.now
			t := &im.tables[v.t.code]
			t.entries = append(t.entries, e)
		}
	}
	return uncommitted
}

// Export passes the entries that reads of this copy return at one moment to each, until that returns false. It does
// not wait for a commit. An empty name selects all caches. The callback must not keep or change the entry.
func (c *Cache) Export(name string, each func(cache string, e *Entry) bool) {
	c.mu.Lock()
	im := c.openImage()
	uncommitted := im.addCommittedVersions()
	c.mu.Unlock()
	defer im.close()
	for _, t := range im.tables {
		isInternal := c.cfg.Maps != nil && c.cfg.Maps.Internal == t.name
		if isInternal || name != "" && name != t.name {
			continue
		}
		for e := range t.drain {
			c.mu.Lock()
			expired, exported := t.of.expired(e, im.now), t.of.export(e, e.key(), e.value(), im.now)
			c.mu.Unlock()
			if !expired && !uncommitted[e] && !each(t.name, &exported) {
				return
			}
		}
	}
}
