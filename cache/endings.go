package cache

import (
	"cmp"
	"strings"
	"time"
)

// A table does not show whether a key that it lacks was removed, evicted, or never there. The logs in memory do, so
// both the deposed master and the present one consult theirs before work is revived.

// ending is a record that has finished or removed an entry.
type ending struct {
	n  uint64
	at int64 // in ms on the clock that all copies of the cache share
}

// endings is an index of the log in memory. It exists only while diverged entries arrive.
type endings struct {
	of     *replica
	read   uint64            // number of the last record in the index
	last   map[uint64]ending // by endingKey
	usedAt time.Duration
}

// endingsKept is how long an unused index is kept.
const endingsKept = 5 * time.Second

// endingKey is the same for both keys that a message can have.
func endingKey(cache uint8, key string) uint64 {
	return hashOf(strings.TrimSuffix(key, sideSuffix)) ^ mix(uint64(cache))
}

func (r *record) writes() bool { return r.op == OpPut || r.op == OpUpdate }

// ends reports whether the record finishes or removes an entry.
func (r *record) ends() bool { return r.op == OpRemove || r.writes() && r.flags&flagInFlight == 0 }

// indexEndings adds a part of the log to the index, and reports whether the index is complete.
func (c *divergence) indexEndings() (done bool) {
	x := &c.endings
	if x.of != c.local {
		*x = endings{of: c.local, last: map[uint64]ending{}}
	}
	x.usedAt = c.uptime()
	x.read = c.local.log.scan(x.read, func(rec *record, n uint64) {
		if rec.ends() {
			x.last[endingKey(rec.cache, rec.text())] = ending{n, rec.created}
		}
	})
	return x.read == c.local.log.last
}

// lastEnding returns the last record in memory that has finished or removed a key, or zero.
func (c *divergence) lastEnding(t *table, key string) ending {
	for done := false; !done; {
		done = c.indexEndings()
	}
	return c.endings.last[endingKey(t.code, key)]
}

// markEnded finds the diverged entries that have been in flight since before the fork, and that the newer copy lacks.
// Such an entry is never evicted, so the cluster has ended it, however long ago. It is listed and not dropped, because
// the memory may lack the record that began it. For pause and the result, see findOrphans.
func (r *replica) markEnded(all []*orphan, newer *replica, fork uint64, pause func() bool) bool {
	if len(all) == 0 || fork == 0 || !r.log.hasAllAfter(fork) {
		return true
	}
	type work struct{ over, begunSince bool }
	lacking := map[uint64]*work{}
	of := map[*orphan]*work{}
	for _, o := range all {
		own, other := r.named(o.table), newer.named(o.table)
		inThisLog := r.orphans[o.orphanID] != o
		replicated := other != nil && other.declared && !other.partial && !own.partial
		if o.inFlight && inThisLog && replicated && other.peek(other.keyFor(o)) == nil {
			key := endingKey(own.code, o.key)
			lacking[key] = cmp.Or(lacking[key], new(work))
			of[o] = lacking[key]
		}
	}
	for read := uint64(0); len(lacking) > 0 && read < r.log.last; {
		read = r.log.scan(read, func(rec *record, n uint64) {
			switch w := lacking[endingKey(rec.cache, rec.text())]; {
			case w == nil:
			case rec.ends():
				w.over = true
			case rec.op == OpPut, rec.op == OpUpdate && w.over:
				*w = work{begunSince: n > fork}
			}
		})
		if !pause() {
			return false
		}
	}
	for o, w := range of {
		o.inFlight, o.ended = w.begunSince, !w.begunSince
	}
	return true
}
