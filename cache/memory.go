package cache

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

// Config.MaxBytes covers the replication log in memory and the entries. The entries may use only half of what
// the log leaves, because a slave keeps its old entries while it receives a snapshot.
//
// The master decides what the slaves evict, so it has to respect their memory limits too.

const (
	minBytes = 16 << 20
	logShare = 4 // the log in memory (the ring) has at most a quarter of MaxBytes
	// orphanShare decides what is evicted first when memory is short. Finished orphans (entries that only a
	// deposed master had) go first if they use more than a quarter of the memory for entries.
	orphanShare = 4
	// entryExtra is the bookkeeping overhead of one entry in a table, in bytes. TestMemoryOfEntries measures
	// it.
	entryExtra = 80
	// sweepBatch is how many entries eviction or expiry processes before it briefly releases the lock.
	sweepBatch = 1024
	// outOfMemoryRetry is how long a slave waits before it requests a copy again, after the master's entries did
	// not fit into its memory.
	outOfMemoryRetry = time.Minute
)

// ErrNoMemory says that a write does not fit into Config.MaxBytes, because entries in flight cannot be
// evicted. It wraps [ErrFull].
var ErrNoMemory = fmt.Errorf("%w: the memory that the cache may use is full", ErrFull)

// DefaultMaxBytes returns a quarter of [MemoryLimit], but at least 16 MiB.
func DefaultMaxBytes() int64 { return max(minBytes, MemoryLimit()/4) }

// MemoryLimit returns the memory of this machine, or the limit of this process's cgroup if that is less.
func MemoryLimit() int64 {
	most, err := memlimit.FromSystem()
	if err != nil || most == 0 {
		most = 4 << 30 // an assumption, because this system does not report its memory
	}
	if limit, err := memlimit.FromCgroup(); err == nil { // an error means that there is no limit
		most = min(most, limit)
	}
	return int64(most)
}

// entryMemory returns how much memory an entry takes, including what the allocator wastes.
func entryMemory(key, room int) int64 {
	size := int64(entryHeader) + int64(key) + int64(room)
	return size + size/16 + entryExtra
}

func (e *entry) memory() int64 { return entryMemory(int(e.keySize), int(e.room)) }

// entryLimit returns how much memory all entries together may take on this instance.
func (cfg *Config) entryLimit() int64 { return (cfg.MaxBytes - cfg.RingBytes) / 2 }

// updateMemoryLimit recomputes the memory limit for entries after a slave has connected or disconnected. It
// uses the lowest limit among the master and its possible successors, so that the entries fit on all of them.
func (c *master) updateMemoryLimit() {
	c.entryLimit = c.cfg.entryLimit()
	for f := range c.followers {
		if f.memoryLimit > 0 && !f.pull {
			c.entryLimit = min(c.entryLimit, f.memoryLimit)
		}
	}
}

var errOutOfMemory = errors.New("cache: the master's entries do not fit into the memory that the cache may use here")

// stopIfTooLarge gives up receiving if this slave's entries exceed the memory limit, and reports whether it did. It
// discards the entries in memory, unless they are a program's maps. The file on disk is kept.
//
// Only a master evicts from maps, because it counts the loss. A slave may have to take over at any time, so it keeps
// its old copy whole until a snapshot has replaced it, and the limit applies to each of the two by itself.
func (c *Cache) stopIfTooLarge() bool {
	coming, keeps := c.stream.incoming != nil, c.cfg.Maps != nil
	var all int64
	if coming {
		all = c.stream.incoming.totals().memory
	}
	if most := 2 * c.cfg.entryLimit(); coming && keeps {
		if all <= most {
			return false
		}
	} else if c.evictOwn(most-all, coming) {
		return false
	}
	c.outOfMemory, c.retryAt = true, c.uptime()+outOfMemoryRetry
	c.intact = false
	if !keeps {
		c.setReplica(newReplica(&c.cfg))
	}
	c.stream.incoming, c.partialSnapshot = nil, nil
	return true
}

// evictOwn evicts finished entries from this slave's copy until it fits into most, and reports whether it does. While
// a snapshot is coming it evicts from any cache, because the snapshot will replace them all. Otherwise it evicts only
// where table.partial is set: such a cache can accumulate entries that the master has removed.
func (c *Cache) evictOwn(most int64, coming bool) (fits bool) {
	held := c.local.totals().memory
	for t := c.local.fullest(coming); t != nil && held > most; t = c.local.fullest(coming) {
		e := t.nextForMemory()
		held -= e.memory()
		c.drop(t, e, OpEvict)
	}
	return held <= most
}

// lacksRoom reports whether this slave could take over, if only the entries fitted into its memory.
func (f *follower) lacksRoom() bool {
	return f.memoryLimit > 0 && (f.NoCopy || f.c.local.totals().memory > 2*f.memoryLimit)
}

// keepsNoCopy reports whether this instance currently receives no entries, because Config.NoCopy is set or
// memory is short.
func (c *slave) keepsNoCopy() bool { return c.cfg.NoCopy || c.outOfMemory && c.uptime() < c.retryAt }

// totals contains entry counts and memory use, summed over all named caches of a replica.
type totals struct {
	entries, orphans           int   // number of current entries, and of those that only a deposed master had
	memory                     int64 // memory of all entries, including those that only a deposed master had
	inFlight                   int64 // the part of memory that entries in flight take, which are never evicted
	finishedOrphans            int64 // memory of finished entries that only a deposed master had
	mapEntries                 int64 // memory of the entries of maps
	messages, finishedMessages int64 // memory of the messages in maps, and of the finished ones among them
}

// kept returns the memory that stays in use if no entry of a map is evicted.
func (s totals) kept() int64 { return s.memory - s.finishedMessages - s.finishedOrphans }

func (r *replica) totals() (s totals) {
	for _, t := range r.tables {
		s.entries += t.len()
		s.orphans += t.orphanCount
		s.memory += t.memory + t.orphanMemory
		s.inFlight += t.inFlightMemory + t.inFlightOrphanMemory
		s.finishedOrphans += t.orphanMemory - t.inFlightOrphanMemory
		if t.maps != nil {
			s.mapEntries += t.memory - t.messages.memory
			s.messages += t.messages.memory
			s.finishedMessages += t.messages.done
		}
	}
	return s
}

// checkRoom returns an error if putting key in flight would exceed Config.MaxInFlight or the memory limit.
// reserved is the number of other entries that the caller is about to put in flight. A message in a map gets
// only the room that the entries leave.
func (t *table) checkRoom(c *master, key string, size, reserved int, message bool) error {
	need, most := entryMemory(len(key), size), c.entryLimit
	// Running work must be able to finish. So an entry in flight can always be rewritten at the same size,
	// and new entries must leave a sixteenth of the memory free for it to grow.
	if old := t.peek(key); old != nil && old.inFlight {
		need -= old.memory()
	} else if !c.cfg.isPart(key) {
		awaited := c.cfg.Awaited != nil && c.cfg.Awaited(key)
		if most -= most / 16; len(t.inFlight)+reserved >= c.cfg.MaxInFlight && !awaited {
			return ErrFull
		}
	}
	if need <= 0 {
		return nil
	}
	if all := c.local.totals(); all.inFlight+need > most || message && all.kept()+need > most {
		return ErrNoMemory
	}
	return nil
}

// Room checks whether an in-flight entry with the given key and value size would fit into the cache. If not,
// it returns the error that [Named.Write] would return. The last argument is the number of other in-flight
// entries that the caller is about to write.
func (n *Named) Room(key string, size, others int) error {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	t := n.table()
	return t.checkRoom(&n.c.master, t.messageKey(key), size, others, t.hasMessages())
}

// shrink evicts entries until the table's entry limit and the overall memory limit are met. It works in
// batches, so that the caller can release the lock in between, and returns true if there may be more to
// evict.
func (c *master) shrink(t *table) (more bool) {
	for range sweepBatch {
		e := t.nextOverLimit()
		if e == nil {
			all := c.local.totals()
			if all.memory <= c.entryLimit {
				return false
			}
			if all.finishedMessages > 0 && c.writable {
				full := c.local.named(DefaultName)
				c.evict(full, full.nextMessage())
				continue
			}
			full := c.local.fullest(c.writable)
			if full != nil && full.keepsEntries() {
				full = nil
			}
			orphansFirst := full == nil || full.maps != nil || all.finishedOrphans > c.entryLimit/orphanShare
			if c.writable && orphansFirst && c.evictOrphan() {
				continue
			}
			if full == nil {
				return false
			}
			t, e = full, full.nextForMemory()
		}
		c.evict(t, e)
	}
	return true
}

// trim evicts the oldest finished entries from a replica loaded from disk, until it fits into memory. It also
// puts the remaining entries on the LRU list in write order, because the file stores no LRU order.
func (r *replica) trim(most int64) {
	all := r.totals()
	held, done := all.memory, all.finishedMessages
	for _, f := range slices.DeleteFunc(r.entries(), func(f reusedEntry) bool { return f.e.inFlight }) {
		if f.e.message && f.t.maps != nil {
			done -= f.e.memory()
		}
		// An entry of a map goes only if evicting the later messages is not enough.
		if f.e.message && held > most || held-done > most && !f.t.keepsEntries() {
			held -= f.e.memory()
			f.t.noteEviction(f.e)
			f.t.remove(f.e)
			r.trimmed = true
			if f.t.maps != nil && !f.e.message {
				r.lost++
			}
		} else {
			f.t.makeNewest(f.e)
		}
	}
	r.orderDiverged()
}

// fullest returns the table in which eviction can free the most memory, or nil if nothing can be evicted.
// Unless anyCache is set, it considers only tables for which the master does not replicate all operations.
func (r *replica) fullest(anyCache bool) (t *table) {
	for _, o := range r.tables {
		if (anyCache || o.partial) && o.evictable() > 0 && (t == nil || o.evictable() > t.evictable()) {
			t = o
		}
	}
	return t
}

// evictable returns the memory of the finished entries, without the messages in a map.
func (t *table) evictable() int64 {
	if t.maps == nil {
		return t.memory - t.inFlightMemory
	}
	return t.memory - t.inFlightMemory - t.messages.done
}
