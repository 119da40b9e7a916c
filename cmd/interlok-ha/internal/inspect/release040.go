package inspect

import (
	"math"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/admin"
)

// lacksPrefix reports whether an instance has rejected --prefix, as releases up to 0.4.0 do.
func lacksPrefix(err error) bool {
	return admin.KindOf(err) == admin.KindUsage && strings.Contains(err.Error(), `"prefix"`)
}

// fetchAndFilter is like fetchEntries, for an instance of 0.4.0 or earlier, which cannot filter by q.Prefix. It fetches
// the entries without the prefix, and filters them here.
func fetchAndFilter(q admin.CacheQuery, limit int, request pageRequest) (admin.CachePage, error) {
	all := q
	first := firstEntries{limit: limit}
	all.Prefix = ""
	p, err := fetchEntries(all, math.MaxInt, func(page admin.CacheQuery) (admin.CachePage, error) {
		p, err := request(page)
		p.Entries = slices.DeleteFunc(p.Entries, func(e admin.CacheEntry) bool { return !q.Fits(&e) })
		return p, err
	})

	for _, e := range p.Entries {
		first.add(e)
	}
	first.fill(&p)
	return p, err
}
