package inspect

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
)

// pageSize is how many entries are requested from the instance at once.
const pageSize = 5000

// pageRequest requests one page from the instance.
type pageRequest func(admin.CacheQuery) (admin.CachePage, error)

// fetchEntries returns up to limit entries, sorted by key. The instance normally sorts them. If there is no
// limit, fetchEntries sorts them itself, to save the instance that work.
func fetchEntries(q admin.CacheQuery, limit int, request pageRequest) (admin.CachePage, error) {
	if limit < math.MaxInt {
		return fetchPages(q, limit, request)
	}

	all := q
	all.After = ""
	all.Order = admin.AnyOrder
	whole, err := fetchPages(all, limit, request)
	// Unsorted pages are refused after a restart of the instance between two pages.
	if admin.KindOf(err) == admin.KindUsage {
		return fetchPages(q, limit, request)
	}

	whole.Entries = slices.DeleteFunc(whole.Entries, func(e admin.CacheEntry) bool { return keyOf(e) <= q.After })
	sortByKey(whole.Entries)
	whole.Order = ""
	return whole, err
}

// fetchPages requests pages until it has limit entries or there are no more, and joins them into one page.
func fetchPages(q admin.CacheQuery, limit int, request pageRequest) (whole admin.CachePage, err error) {
	whole.Entries = []admin.CacheEntry{} // without this, JSON would show null in place of an empty list
	for p, err := range adminclient.Pages(q, func(q admin.CacheQuery) (admin.CachePage, error) {
		q.Limit = min(limit-len(whole.Entries), pageSize)
		return request(q)
	}) {
		if err != nil {
			return whole, err
		}

		p.Entries = append(whole.Entries, p.Entries...)
		// A watch that continues from this list has to begin at the first page's position.
		p.Position = cmp.Or(whole.Position, p.Position)
		whole = p
		if len(p.Entries) >= limit {
			break
		}
	}
	return whole, nil
}

// firstEntries accepts entries in any order, and keeps those with the smallest keys. Entries with the same key stay
// together, even if that exceeds the limit.
type firstEntries struct {
	limit int
	kept  []admin.CacheEntry
	last  string // the greatest key that is kept, once an entry has been dropped
}

func keyOf(e admin.CacheEntry) string { return rawKey(e.Key, e.KeyEncoding) }

func sortByKey(all []admin.CacheEntry) {
	slices.SortStableFunc(all, func(a, b admin.CacheEntry) int { return strings.Compare(keyOf(a), keyOf(b)) })
}

// isBeyond reports whether an entry with this key would be dropped.
func (f *firstEntries) isBeyond(key string) bool { return f.last != "" && key > f.last }

func (f *firstEntries) add(e admin.CacheEntry) {
	f.kept = append(f.kept, e)
	if len(f.kept)/2 > f.limit {
		f.trim()
	}
}

// trim sorts the entries, and drops those beyond the limit. It never separates entries with the same key.
func (f *firstEntries) trim() {
	sortByKey(f.kept)
	for i := f.limit; i < len(f.kept); i++ {
		if key := keyOf(f.kept[i-1]); key != keyOf(f.kept[i]) {
			f.kept = f.kept[:i]
			f.last = key
		}
	}
}

// fill sets the entries of a page, and the key at which the next one begins.
func (f *firstEntries) fill(p *admin.CachePage) {
	f.trim()
	p.Entries = f.kept
	p.Next = ""
	p.NextEncoding = ""
	if f.last != "" {
		last := f.kept[len(f.kept)-1]
		p.Next = last.Key
		p.NextEncoding = last.KeyEncoding
	}
}
