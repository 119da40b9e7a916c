package cachetest

import (
	"bytes"
	"fmt"
	"maps"
	"slices"

	"github.com/interlok-ha/interlok-ha/cache"
)

// term is the part of the log that one master wrote in one term.
type term struct {
	of      cache.Reign
	parent  *term  // the term before this one in the same log; nil: none
	base    uint64 // the last record of parent that belongs to this log
	records []cache.Change
	unsure  bool // this master was not surely in sync with the last one: synchronous puts may be lost
	holes   bool // the lab's watcher fell behind, so that some records are unknown
}

func (r *term) String() string {
	if r == nil {
		return "nothing"
	}
	return fmt.Sprintf("%d/%.2x", r.of.Epoch, r.of.Instance[:2])
}

// point is a position in one of the logs. The logs form a tree, because each term continues an earlier one.
type point struct {
	r *term
	n uint64
}

func (p point) String() string { return fmt.Sprintf("%v:%d", p.r, p.n) }

// contains reports whether the log up to p begins with the log up to q.
func (p point) contains(q point) bool {
	if q.n == 0 {
		return true
	}
	for r, n := p.r, p.n; r != nil; r, n = r.parent, min(n, r.base) {
		if r == q.r {
			return q.n <= n
		}
		if q.r != nil && r.parent == q.r && q.n <= min(n, r.base) {
			return true
		}
	}
	return false
}

// fork returns the number of the last record that two logs have in common.
func fork(p, q point) uint64 {
	limits := map[*term]uint64{}
	for r, n := p.r, p.n; r != nil; r, n = r.parent, min(n, r.base) {
		limits[r] = n
	}
	for r, n := q.r, q.n; r != nil; r, n = r.parent, min(n, r.base) {
		if limit, ok := limits[r]; ok {
			return min(limit, n)
		}
	}
	return 0
}

// wrote returns the term that wrote record n of the log up to p.
func (p point) wrote(n uint64) *term {
	r := p.r
	for r != nil && n <= r.base {
		r = r.parent
	}
	return r
}

// whole reports whether the lab knows all records of the log up to p.
func (p point) whole() bool {
	for r := p.r; r != nil; r = r.parent {
		if r.holes {
			return false
		}
	}
	return true
}

// item is the expected state of an entry.
type item struct {
	value    []byte
	n        uint64
	inFlight bool
}

// content is the expected entries of a copy, by cache and by key.
type content map[string]map[string]item

// content returns the entries that result from all records up to p.
func (p point) content() (content, error) {
	return advance(content{}, 0, p)
}

// chain returns the last position of each term in the log up to p, the oldest first. It leaves out the
// terms that end at record n or before.
func (p point) chain(n uint64) (all []point) {
	for r, last := p.r, p.n; r != nil && last > n; r, last = r.parent, min(last, r.base) {
		all = append(all, point{r, last})
	}
	slices.Reverse(all)
	return all
}

// advance applies the records after n and up to p to c, the content at record n.
func advance(c content, n uint64, p point) (content, error) {
	for _, q := range p.chain(n) {
		from := max(n, q.r.base)
		i, _ := slices.BinarySearchFunc(q.r.records, from+1, func(ch cache.Change, n uint64) int {
			return int(int64(ch.N - n))
		})
		for _, ch := range q.r.records[i:] {
			if ch.N > q.n {
				break
			}
			if err := c.apply(&ch); err != nil {
				return c, fmt.Errorf("record %d of %v: %w", ch.N, q.r, err)
			}
		}
	}
	return c, nil
}

func (c content) apply(ch *cache.Change) error {
	table := c[ch.Cache]
	if table == nil {
		table = map[string]item{}
		c[ch.Cache] = table
	}
	old, ok := table[ch.Key]
	switch ch.Op {
	case cache.OpPut, cache.OpUpdate:
		table[ch.Key] = item{ch.Value, ch.N, ch.InFlight}
	case cache.OpEvict, cache.OpExpire:
		if ok && old.inFlight {
			return fmt.Errorf("%s of %q, which is in flight", opName(ch.Op), ch.Key)
		}
		fallthrough
	case cache.OpRemove:
		if !ok && ch.Op != cache.OpRemove { // the log may also have the removal of a key that does not exist
			return fmt.Errorf("%s of %q, which is not there", opName(ch.Op), ch.Key)
		}
		delete(table, ch.Key)
	case cache.OpOrphan: // Final compares the orphans
	default:
		return fmt.Errorf("unknown operation %d", ch.Op)
	}
	return nil
}

func opName(op cache.Op) string {
	return [...]string{"nothing", "put", "update", "removal", "eviction", "expiry", "orphan"}[min(op, cache.OpOrphan)]
}

// differ returns the first difference between a copy and the expected entries, or "".
func differ(named *cache.Named, want map[string]item) string {
	wrong, seen := "", 0
	named.List("", 0, func(e *cache.Entry) bool {
		seen++
		w, ok := want[e.Key]
		switch {
		case wrong != "":
		case !ok:
			wrong = fmt.Sprintf("%q = %s (record %d) should not be there", e.Key, brief(e.Value), e.N)
		case e.N != w.n || !bytes.Equal(e.Value, w.value) || e.InFlight != w.inFlight:
			wrong = fmt.Sprintf("%q = %s (record %d, in flight %v), want %s (record %d, in flight %v)",
				e.Key, brief(e.Value), e.N, e.InFlight, brief(w.value), w.n, w.inFlight)
		}
		return false
	})
	if wrong == "" && seen != len(want) {
		wrong = fmt.Sprintf("%d entries, want %d", seen, len(want))
		for _, key := range slices.Sorted(maps.Keys(want)) {
			if _, ok := named.Get(key); !ok {
				wrong = fmt.Sprintf("%q = %s (record %d, in flight %v) is missing", key, brief(want[key].value), want[key].n, want[key].inFlight)
			}
		}
	}
	return wrong
}

// brief returns a value without its padding.
func brief(value []byte) string {
	if i := bytes.IndexByte(value, ' '); i >= 0 {
		value = value[:i]
	}
	return string(value)
}
