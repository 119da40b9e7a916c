package cachetest

import (
	"bytes"
	"slices"

	"github.com/interlok-ha/interlok-ha/cache"
)

// This file checks what a cluster without a quorum promises about acknowledged changes. A durable master has them on
// its disk, and a later master applies a diverged one only if no client has changed its key there since the fork.

// appliedWrite is a finished entry of another log that a master has written again.
type appliedWrite struct {
	op      *operation
	at      point
	origins []point // where the entry had been written before
	change  cache.Change
}

// isDoubtful reports whether the master lacked the key, and has listed the write although it has applied it. A master
// does that if it no longer knows all its removals since the fork (PROTOCOL.md §10.4).
func (w *appliedWrite) isDoubtful() bool {
	listsWrite := func(ch cache.Change) bool {
		return ch.Op == cache.OpOrphan && ch.N > w.at.n && bytes.Equal(ch.Value, w.change.Value)
	}
	return w.change.Op == cache.OpPut && slices.ContainsFunc(w.at.r.records, listsWrite)
}

// removal is a client's removal of a key. Its record lies after the position before, and not after the position after.
type removal struct {
	cache, key    string
	before, after point
	acknowledged  bool
}

// noteRemoval records a client's removal, given the instance's status before the call.
func (i *Instance) noteRemoval(name, key string, before *cache.Status, acknowledged bool) {
	after := i.Cache.Status()
	l := i.lab
	l.mu.Lock()
	defer l.mu.Unlock()

	l.removals = append(l.removals, removal{
		cache:        name,
		key:          key,
		before:       point{l.terms[before.Reign], before.Pos.N},
		after:        point{l.terms[after.Reign], after.Pos.N},
		acknowledged: acknowledged && before.Reign == after.Reign,
	})
}

// checkApplied checks that no applied write has replaced a client's write, or has brought a removed key back
// without saying so.
func (l *Lab) checkApplied() {
	for _, w := range l.applied {
		l.Count["diverged writes applied"]++
		isHarmless := func(origin point) bool { return !l.changedByClient(w.op, fork(origin, w.at), w.at) }
		if !slices.ContainsFunc(w.origins, isHarmless) && !w.isDoubtful() {
			l.failLocked("cache %s: %q was changed since the fork, and the diverged write of %v is applied at %v",
				w.op.cache, w.op.key, w.origins, w.at)
		}
	}
}

// changedByClient reports whether a client has written or removed the key of op in the log up to at, after record n.
func (l *Lab) changedByClient(op *operation, n uint64, at point) bool {
	for _, other := range l.ops {
		isSameKey := other.cache == op.cache && other.key == op.key
		isBetween := other.wrote != nil && other.n > n && other.n < at.n
		if isSameKey && isBetween && at.contains(point{other.wrote, other.n}) {
			return true
		}
	}

	return slices.ContainsFunc(l.removals, func(r removal) bool {
		isSameKey := r.cache == op.cache && r.key == op.key
		return isSameKey && r.acknowledged && r.before.n >= n && r.after.n < at.n && at.contains(r.after)
	})
}

// isReplaced reports whether a client has changed the key of a lost entry again, in a log that had the entry. A master
// that has applied the later change does not list the earlier one.
func (l *Lab) isReplaced(o *orphan) bool {
	written := point{o.wrote, o.n}
	for _, op := range l.ops {
		isLater := op.cache == o.cache && op.key == o.key && op.wrote != nil && op.n > o.n
		if isLater && len(op.again) > 0 && (point{op.wrote, op.n}).contains(written) {
			return true
		}
	}

	return slices.ContainsFunc(l.removals, func(r removal) bool {
		return r.cache == o.cache && r.key == o.key && r.after.n > o.n && r.before.contains(written)
	})
}

// noteDurable notes up to where a master that is being killed must have its log on disk. The caller holds the mutex.
func (l *Lab) noteDurable(i *Instance) {
	if !i.isDurable || i.term == nil {
		return
	}

	for _, op := range l.ops {
		if op.acked && op.wrote == i.term && op.n > l.durable[i.Name].n {
			l.durable[i.Name] = point{op.wrote, op.n}
		}
	}
}

// checkDurable checks that a restarted instance has each put that it had acknowledged as a durable master.
func (l *Lab) checkDurable(i *Instance) {
	want, isDue := l.durable[i.Name]
	if !isDue {
		return
	}
	delete(l.durable, i.Name)

	l.count("durable masters restarted")
	s := i.Cache.Status()
	if loaded := (point{l.terms[s.Reign], s.Pos.N}); !loaded.contains(want) {
		l.Fail("%s has acknowledged the put at %v, and its disk ends at %v", i.Name, want, loaded)
	}
}
