package adminserver

import (
	"context"
	"errors"
	"flag"
	"math"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/apihttp"
	"github.com/interlok-ha/interlok-ha/internal/admin/cacheentry"
	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
)

// These constants limit the size and duration of requests to the cache API.
const (
	// maxValueBody is a little more than the longest value that the cache accepts. So a value that is too
	// long is rejected by the cache itself, with a better error.
	maxValueBody = 1<<20 + 4<<10

	// maxImportBody is the size limit of an import request. It has room for a batch of 1 MiB plus one line of
	// the maximum length.
	maxImportBody = 8 << 20

	defaultPage  = 100
	maxPageBytes = 1 << 20 // maximum size of all names on one page, in bytes
)

// withCache returns h if the instance has a cache, and otherwise a handler that always fails.
func (a *api) withCache(h handler) handler {
	if a.Caches == nil {
		return func(http.ResponseWriter, *http.Request) (any, error) { return nil, admin.NoCache() }
	}
	return h
}

// entryHandler adapts h to a route that has a cache name and a key in its path.
func (a *api) entryHandler(h func(w http.ResponseWriter, r *http.Request, name, key string) (any, error)) handler {
	return a.withCache(func(w http.ResponseWriter, r *http.Request) (any, error) {
		name := r.PathValue("cache")
		key := r.PathValue("key")
		if key == "" {
			return nil, admin.Usage("the key is empty", "")
		}
		return h(w, r, name, key)
	})
}

func (a *api) cacheStats(_ http.ResponseWriter, r *http.Request) (any, error) {
	var params flag.FlagSet
	terms := params.Bool("terms", false, "")
	err := apihttp.ReadQuery(r, &params)

	stats := statsWithoutNils(a.Caches.Stats())
	if log, ok := a.Caches.(CacheLog); ok && *terms {
		stats.Terms = log.Terms()
	}
	return stats, err
}

// cache serves one page of cache entries. With "?watch" it streams the changes instead, and with "?export" it
// streams all entries.
func (a *api) cache(w http.ResponseWriter, r *http.Request) (any, error) {
	l := newPageRequest()
	l.params.BoolVar(&l.Orphans, "orphans", false, "")
	l.params.Func("state", "", func(text string) error {
		if text != admin.MessageInFlight && text != admin.MessageDone && text != admin.MessageFailed {
			return errors.New("the state must be in-flight, done or failed")
		}
		l.State = text
		return nil
	})
	watch := l.params.Bool("watch", false, "")
	export := l.params.Bool("export", false, "")
	from := l.params.String("from", "", "")
	if err := apihttp.ReadQuery(r, &l.params); err != nil {
		return nil, err
	}

	combined := false // whether a stream has a parameter that it does not apply
	l.params.Visit(func(f *flag.Flag) {
		ofWatch := *watch && slices.Contains([]string{"watch", "from", "prefix"}, f.Name)
		ofExport := !*watch && f.Name == "export"
		if !ofWatch && !ofExport {
			combined = true
		}
	})

	switch {
	case *from != "" && !*watch:
		return nil, admin.Usage("from needs watch", "")
	case !*watch && !*export:
		return a.page(r.PathValue("cache"), l)(w, r)
	case combined:
		return nil, admin.Usage("watch and export cannot be combined with other parameters",
			"watch accepts only from and prefix, and an export has all of the cache")
	case *export:
		return a.streams.Limit(a.export)(w, r)
	}
	return a.streams.Limit(a.watch)(w, r)
}

func (a *api) inFlight(w http.ResponseWriter, r *http.Request) (any, error) {
	l := newPageRequest()
	l.State = admin.MessageInFlight
	name := l.params.String("cache", "", "")
	if err := apihttp.ReadQuery(r, &l.params); err != nil {
		return nil, err
	}
	return a.page(*name, l)(w, r)
}

// pageRequest contains the parameters of a request for one page of cache entries.
type pageRequest struct {
	admin.CacheQuery
	encoding string // encoding of the key in After: base64, or empty
	params   flag.FlagSet
}

func newPageRequest() *pageRequest {
	l := &pageRequest{CacheQuery: admin.CacheQuery{Limit: defaultPage}}
	l.params.StringVar(&l.After, "after", "", "")
	l.params.StringVar(&l.encoding, "afterEncoding", "", "")
	l.params.StringVar(&l.Order, "order", "", "")
	l.params.StringVar(&l.Prefix, "prefix", "", "")
	l.params.StringVar(&l.Workflow, "workflow", "", "")
	apihttp.IntParam(&l.params, &l.Limit, "limit", admin.MaxPage)
	apihttp.IntParam(&l.params, &l.OlderMs, "olderMs", math.MaxInt64)
	apihttp.IntParam(&l.params, &l.LastMs, "lastMs", math.MaxInt64)
	return l
}

// page returns a handler that sends one page of entries from the named cache.
func (a *api) page(name string, l *pageRequest) handler {
	return a.lists.Limit(func(http.ResponseWriter, *http.Request) (_ any, err error) {
		if l.After, err = admin.DecodeKey(l.After, l.encoding); err != nil {
			return nil, err
		}

		stats := a.Caches.Stats()
		limit := l.Limit
		switch l.Order {
		case "", stats.Order:
		case admin.AnyOrder:
			l.Order = stats.Order
		default:
			return nil, admin.Usage(
				`the value of the parameter "order" is from another instance, or from before a restart of this one`,
				"begin again with order="+admin.AnyOrder)
		}

		c, err := stats.Named(name)
		if err != nil {
			return nil, err
		}

		l.Limit++ // request one entry more, to find out whether there is a next page
		entries, err := a.Caches.List(c.Name, l.CacheQuery)
		if err != nil {
			return nil, err
		}

		n := pageEnd(entries, limit)
		p := admin.CachePage{
			Cache:    c.Name,
			Total:    c.Entries,
			InFlight: c.InFlight,
			Orphans:  c.Orphans,
			Seq:      stats.Seq,
			Copy:     stats.Copy,
			Lost:     stats.Lost,
			Order:    l.Order,
			Entries:  append([]admin.CacheEntry{}, entries[:n]...),
			Position: stats.Position,
		}
		if n > 0 && (n < len(entries) || n > limit) {
			p.Next = entries[n-1].Key
			p.NextEncoding = entries[n-1].KeyEncoding
		}
		return p, nil
	})
}

// pageEnd returns how many of the entries fit into one page. It never splits entries with the same key,
// because the next page starts after that key. Duplicate keys occur only among orphans (unreplicated writes
// of former masters).
func pageEnd(entries []admin.CacheEntry, limit int) int {
	bytes := 0
	for i, e := range entries {
		bytes += len(e.Key) + len(e.Workflow) + len(e.Step) + effectIDBytes(&e)
		for _, s := range e.Open {
			bytes += 2 * len(s.Step) // twice, because the answer lists an open producer in the field doubt too
		}
		for _, name := range e.Published {
			bytes += len(name)
		}
		for _, digest := range e.Digests {
			bytes += len(digest)
		}

		another := i > 0 && e.Key != entries[i-1].Key
		if another && (i >= limit || bytes > maxPageBytes) {
			return i
		}
	}
	return len(entries)
}

// cacheGet serves one entry with its value, or only the raw value if the client accepts application/octet-stream.
func (a *api) cacheGet(w http.ResponseWriter, r *http.Request, name, key string) (any, error) {
	var params flag.FlagSet
	orphan := params.Bool("orphan", false, "")
	if err := apihttp.ReadQuery(r, &params); err != nil {
		return nil, err
	}

	get := func(http.ResponseWriter, *http.Request) (any, error) {
		e, value, err := a.Caches.Get(name, key, *orphan)
		if err != nil || strings.Contains(r.Header.Get("Accept"), "application/octet-stream") {
			return value, err
		}
		item := cacheentry.DescribeItem(name, e, value)
		item.Copy = a.Caches.Stats().Copy
		return item, nil
	}

	if *orphan { // this can take long, because the master first adopts all entries that deposed masters have sent
		get = a.lists.Limit(get)
	}
	return get(w, r)
}

// digest compares a cache across all instances and serves the result.
func (a *api) digest(w http.ResponseWriter, r *http.Request) (any, error) {
	// This path is also the URL of a cache entry with the key "digest". If that entry exists, serve it for
	// backward compatibility. A client can force the comparison with "?copies=1".
	if r.URL.RawQuery != "copies=1" {
		r.SetPathValue("key", "digest")
		if item, err := a.entryHandler(a.cacheGet)(w, r); admin.KindOf(err) != admin.KindUnknown ||
			r.URL.RawQuery != "" {
			return item, err
		}
	}
	return a.slow.Limit(a.compare)(w, r)
}

// compare serves the comparison of a cache's copies on all instances.
func (a *api) compare(_ http.ResponseWriter, r *http.Request) (any, error) {
	c, ok := a.Caches.(Comparer)
	if !ok {
		return nil, admin.NoCache()
	}

	all, err := c.Compare(r.Context(), r.PathValue("cache"))
	if err != nil {
		return nil, err
	}

	for i := range all.Differing {
		d := &all.Differing[i]
		d.Key, d.KeyEncoding = admin.EncodeKey(d.Key)
	}
	return all, nil
}

// cacheWrite writes or removes an entry. A DELETE request with the parameter orphan removes only the orphans
// of the key: entries that deposed masters wrote but did not replicate.
func (a *api) cacheWrite(w http.ResponseWriter, r *http.Request, name, key string) (any, error) {
	var params flag.FlagSet
	option := map[string]string{http.MethodPut: "inFlight", http.MethodDelete: "orphan"}[r.Method]
	chosen := params.Bool(option, false, "")
	timeout, value, err := apihttp.ReadWriteRequest(w, r, &params, maxValueBody)
	if err != nil {
		return nil, err
	}

	ctx, cancel := context.WithTimeout(r.Context(), timeout)
	defer cancel()
	switch {
	case r.Method == http.MethodPut:
		err = a.Caches.Put(ctx, name, key, value, *chosen)
	case *chosen:
		err = a.Caches.DropOrphans(ctx, name, key)
	default:
		err = a.Caches.Remove(ctx, name, key)
	}

	answer := admin.Written{Cache: name}
	answer.Key, answer.KeyEncoding = admin.EncodeKey(key)
	return answer, err
}

// export streams all entries of a cache.
func (a *api) export(w http.ResponseWriter, r *http.Request) (any, error) {
	c, ok := a.Caches.(Exporter)
	if !ok {
		return nil, admin.NoCache()
	}

	name := r.PathValue("cache")
	return nil, streamEntries(w, r, func(visit func(string, *cachetypes.Entry) bool) error {
		return c.Export(name, func(e *cachetypes.Entry) bool { return visit(name, e) })
	})
}

// watch streams the changes of a cache until the client hangs up or is too slow, or until the server
// stops.
func (a *api) watch(w http.ResponseWriter, r *http.Request) (any, error) {
	c, err := a.Caches.Stats().Named(r.PathValue("cache"))
	if err != nil || r.Method == http.MethodHead {
		return nil, err
	}

	watch, err := a.watcher(r.URL.Query().Get("from"))
	if err != nil {
		return nil, err
	}

	out := apihttp.NewJSONStream(w, r)
	// Send the response header now, because the first change may not come for a long time.
	if !out.Flush() {
		return nil, nil
	}

	prefix := r.URL.Query().Get("prefix")
	send := func(changes []admin.CacheChange) bool {
		for _, c := range changes {
			if !matchesPrefix(&c, prefix) {
				continue
			}

			c.Time = admin.Time{Time: time.Now()}
			if !out.Write(c.Op, c) {
				return false
			}
		}
		return out.Flush()
	}

	err = watch(r.Context(), c.Name, send)
	cut := admin.CacheChange{Cache: c.Name, Op: admin.OpCut, Detail: "the instance stops"}
	if err != nil {
		cut.Detail = err.Error()
	}
	if r.Context().Err() == nil { // a failed write ends this context too
		send([]admin.CacheChange{cut})
	}
	return nil, nil
}

// statsWithoutNils replaces nil slices and maps with empty ones, so that JSON shows [] and {} instead of null.
func statsWithoutNils(s admin.CacheStats) admin.CacheStats {
	s.Caches = append([]admin.NamedCache{}, s.Caches...)
	s.Slaves = append([]admin.CacheSlave{}, s.Slaves...)
	if s.Counters == nil {
		s.Counters = map[string]uint64{}
	}
	return s
}

// replaceChecker is a [Caches] that can tell whether a put would replace a value. Looking up the key is not enough in a
// cache where a plain entry and a message can have the same key.
type replaceChecker interface {
	// Replaces reports whether a put of this value would replace an existing value.
	Replaces(name, key string, value []byte) bool
}

// effectIDBytes returns the size of the ids of effects, with their names.
func effectIDBytes(e *admin.CacheEntry) (bytes int) {
	for _, list := range []map[string][]string{e.PublishedIDs, e.DoubtIDs} {
		for name, ids := range list {
			bytes += len(name)
			for _, id := range ids {
				bytes += len(id)
			}
		}
	}
	return bytes
}
