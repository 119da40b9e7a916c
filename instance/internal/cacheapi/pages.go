package cacheapi

import (
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/mirror"
)

// listingLife is for how long the sorted keys serve the further pages of a listing.
const listingLife = 10 * time.Second

// listings keeps the sorted keys in flight from one page to the next, so that a page costs only as much as it has
// entries. A listing has every entry that is in flight from its first page to its last.
type listings struct {
	mu     sync.Mutex // guards byName
	byName map[string]*listing
}

// listing has the keys of one cache. They do not change.
type listing struct {
	keys    []string
	sorted  time.Time
	reached string // the greatest key that a page has reached
}

// walk visits the entries in flight behind the given key in the order of their keys, until visit returns false.
// It leaves out the keys that do not begin with prefix.
func (l *listings) walk(name string, n *cache.Named, after, prefix string, visit func(*cache.Entry) bool) {
	list := l.take(name, after)
	if list == nil {
		list = &listing{keys: slices.DeleteFunc(n.InFlightKeys(), mirror.IsPart), sorted: time.Now()}
		slices.Sort(list.keys)
	}
	from, _ := slices.BinarySearch(list.keys, max(after+"\x00", prefix))
	for _, key := range list.keys[from:] {
		if !strings.HasPrefix(key, prefix) {
			return
		}
		if e, ok := n.Get(key); ok && e.InFlight && !visit(&e) {
			list.reached = max(list.reached, key)
			l.mu.Lock()
			defer l.mu.Unlock()
			l.byName[name] = list
			return
		}
	}
}

// take removes the listing of a cache, and returns it if a page behind the given key continues it.
func (l *listings) take(name, after string) *listing {
	l.mu.Lock()
	defer l.mu.Unlock()
	list := l.byName[name]
	delete(l.byName, name)
	if list == nil || after == "" {
		return nil
	}
	if after > list.reached || time.Since(list.sorted) > listingLife {
		return nil
	}
	return list
}
