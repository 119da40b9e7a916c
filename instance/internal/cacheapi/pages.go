package cacheapi

import (
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
)

// listingLifetime is how long the sorted keys of a listing are reused for its further pages.
const listingLifetime = 10 * time.Second

// listings keeps the sorted keys of the entries in flight between the requests for pages, so that the cost of a page
// depends only on its size. A listing contains every entry that stays in flight from its first page to its last.
type listings struct {
	mu     sync.Mutex // guards byName
	byName map[string]*listing
}

// listing has the sorted keys of the entries that were in flight in one cache when its first page was requested.
type listing struct {
	keys          []string
	sortedAt      time.Time
	lastKeyListed string // the greatest key that a page has reached
}

// walk visits the entries in flight whose keys are greater than after and begin with prefix. It visits them in the
// order of their keys, until visit returns false.
func (l *listings) walk(name string, n *cache.Named, after, prefix string, visit func(*cache.Entry) bool) {
	list := l.take(name, after)
	if list == nil {
		list = &listing{keys: slices.DeleteFunc(n.InFlightKeys(), codec.IsNoteKey), sortedAt: time.Now()}
		slices.Sort(list.keys)
	}

	// The least key that is greater than after is after with a zero byte appended.
	from, _ := slices.BinarySearch(list.keys, max(after+"\x00", prefix))
	for _, key := range list.keys[from:] {
		if !strings.HasPrefix(key, prefix) {
			return
		}

		// If visit returns false, the page is full. The sorted keys are then kept for the next page.
		if e, ok := n.Get(key); ok && e.InFlight && !visit(&e) {
			list.lastKeyListed = max(list.lastKeyListed, key)
			l.mu.Lock()
			defer l.mu.Unlock()
			l.byName[name] = list
			return
		}
	}
}

// take removes the stored listing of a cache, and returns it if it can serve the page that follows the key after. It
// returns nil for a first page, for a page beyond those that the listing has served, and if the listing is too old.
func (l *listings) take(name, after string) *listing {
	l.mu.Lock()
	defer l.mu.Unlock()

	list := l.byName[name]
	delete(l.byName, name)

	if list == nil || after == "" {
		return nil
	}
	if after > list.lastKeyListed || time.Since(list.sortedAt) > listingLifetime {
		return nil
	}
	return list
}
