package cacheapi

import (
	"cmp"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/instance/internal/diagnose"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/cacheentry"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
)

// List returns the entries of a cache that match the query. They are sorted by key, or in the internal order
// of the cache if the query asks for that.
func (a API) List(name string, q admin.CacheQuery) ([]admin.CacheEntry, error) {
	n, err := a.cacheNamed(name)
	if err != nil {
		return nil, err
	}

	// Choose how to visit the entries.
	walk := n.Walk
	from := q.After
	page := entryPage{limit: q.Limit}
	ordered := false // whether walk visits the entries in the order of the page
	if q.Orphans {
		// Diverged entries are always sorted by key.
		q.Order = ""
		walk = func(_ string, visit func(*cache.Entry) bool) {
			for _, o := range n.Orphans() {
				visit(&o)
			}
		}
	} else if q.State == codec.InFlight.String() {
		ordered = true
		walk = func(after string, visit func(*cache.Entry) bool) {
			a.listings.walk(name, n, after, q.Prefix, visit)
		}
		// A service that starts requests the last changes, by setting LastMs. It needs an answer even before they are
		// committed, so only queries without LastMs wait.
	} else if q.LastMs == 0 {
		if err := a.awaitTerm(); err != nil {
			return nil, err
		}
	}

	ordered = ordered || q.Order != ""
	if !ordered && !q.Orphans {
		walk = func(_ string, visit func(*cache.Entry) bool) { page.walkRange(n, &q, visit) }
	}

	// Collect one page.
	recent := lastChangesFilter(n, q.LastMs)
	walk(from, func(e *cache.Entry) bool {
		if recent(e) {
			page.add(e, &q)
		}
		return !ordered || len(page.entries) < q.Limit
	})
	if q.Order == "" {
		page.sortAndTrim()
	}

	// Add the names of deposed masters, and on the master the advice about each message.
	status := a.cfg.Status()
	master := a.cfg.Cache.Status().Master
	list := make([]admin.CacheEntry, len(page.entries))
	for i, e := range page.entries {
		if o := e.Orphan; o != nil {
			o.Name = diagnose.NameOf(status, o.Master)
			e.Instance = cmp.Or(e.Instance, o.Name)
		}
		if master && !q.Orphans {
			e.Advise(a.cfg.Runs(e.id))
			e.DoubtBefore(a.cfg.TrustedSince())
		}
		list[i] = e.CacheEntry
	}
	return list, nil
}

// lastChangesFilter returns a filter for the messages that were changed within ms milliseconds before the newest one;
// see [admin.CacheQuery].LastMs. With 0 it accepts all entries. It accepts only messages of the instance that wrote the
// newest one, because the clocks of the machines may differ.
func lastChangesFilter(n *cache.Named, ms int64) func(*cache.Entry) bool {
	if ms == 0 {
		return func(*cache.Entry) bool { return true }
	}

	var newest codec.Envelope
	var record uint64
	n.Walk("", func(e *cache.Entry) bool {
		if e.N >= record {
			if m, err := codec.Decode(e.Value); err == nil {
				newest = m
				record = e.N
			}
		}
		return true
	})

	return func(e *cache.Entry) bool {
		m, err := codec.Decode(e.Value)
		return err == nil && m.Instance == newest.Instance && newest.Updated-m.Updated <= ms
	}
}

// entryPage collects one page of a listing. Of the entries that are added, it keeps those with the smallest keys. A key
// can have several diverged entries, which stay on one page even beyond its limit.
type entryPage struct {
	limit       int
	entries     []pageEntry
	greatestKey string // entries with greater keys are dropped; it is empty until the page has overflowed
}

// pageEntry is an entry of an entryPage, with the key by which it is sorted.
type pageEntry struct {
	key string
	id  string // id of the message; it differs from the key if an entry of a map has that key
	admin.CacheEntry
}

// inRange reports whether an entry with this key can be on the page.
func (l *entryPage) inRange(key string, q *admin.CacheQuery) bool {
	before := q.Order == "" && key <= q.After
	beyond := l.greatestKey != "" && key > l.greatestKey
	return !before && !beyond && strings.HasPrefix(key, q.Prefix)
}

// walkRange visits the entries that can be on the page. Of the others it reads only the keys.
func (l *entryPage) walkRange(n *cache.Named, q *admin.CacheQuery, visit func(*cache.Entry) bool) {
	blocks := n.Blocks()
	for i := range blocks.Versions {
		blocks.Walk(i, func(key string) bool { return l.inRange(key, q) }, func(e *cache.Entry) { visit(e) })
	}
}

// add adds an entry if it matches the query and its key is within this page's range.
func (l *entryPage) add(e *cache.Entry, q *admin.CacheQuery) {
	if !l.inRange(e.Key, q) {
		return
	}

	if d := cacheentry.Describe(e); cacheentry.Fits(*q, &d) {
		l.entries = append(l.entries, pageEntry{e.Key, cmp.Or(string(codec.ID(e.Value)), e.Key), d})
	}

	// Sort and drop entries in batches, and not after each one.
	if len(l.entries) >= 2*l.limit+64 {
		l.sortAndTrim()
	}
}

// sortAndTrim sorts the entries by key and drops those that do not fit on the page.
func (l *entryPage) sortAndTrim() {
	slices.SortStableFunc(l.entries, func(a, b pageEntry) int { return strings.Compare(a.key, b.key) })
	if len(l.entries) <= l.limit {
		return
	}

	l.greatestKey = l.entries[l.limit-1].key
	l.entries = slices.DeleteFunc(l.entries, func(k pageEntry) bool { return k.key > l.greatestKey })
}
