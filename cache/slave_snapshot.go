package cache

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/interlok-ha/interlok-ha/cache/internal/frame"
	"github.com/interlok-ha/interlok-ha/cache/internal/secure"
)

// installSnapshot replaces this instance's copy of the cache with a fully received snapshot. Entries that only a deposed
// master had are lost, unless the caller has saved them in c.pending.
func (c *Cache) installSnapshot(b *replica) {
	if n := len(c.pending); n > 0 {
		c.emit(Event{Type: EventOrphans, Count: n, Peer: c.stream.sender, Detail: fmt.Sprintf("entries that only this instance had; of finished ones at most %d are kept", maxOrphans)})
	}
	c.setReplica(b)
	for _, t := range b.tables {
		t.idleFrom, t.savedDigests = c.now(), nil // discard the digests in marks, because they were computed while the copy was incomplete
	}
	c.emit(Event{Type: EventSnapshot, Peer: c.stream.sender, Count: c.stream.received, To: uint64(c.stream.received), Detail: "complete"})
	c.stream.incoming, c.stream.reused, c.stream.snapshotEnd, c.stream.needsSnapshot, c.stream.incomplete = nil, nil, 0, false, false
	c.outOfMemory = false
}

// setReplica makes r this instance's copy of the cache. Any Watch in progress then returns ErrLagged.
func (c *Cache) setReplica(r *replica) {
	r.pendingOrphans, c.local = c.pending, r
	c.intactFrom = 0
	c.revealAll()
	if c.cfg.Durable {
		c.disk.wake.notify()
	}
}

// orderSnapshot puts the entries of a complete snapshot into the order in which they were written. It releases the
// mutex meanwhile, and gives up if pause returns false, because another stream may then be changing the snapshot.
func (c *slave) orderSnapshot(r *replica, pause func() bool) bool {
	r.sortOrphansForEviction()
	all := make([]reusedEntry, 0, r.totals().entries)
	for _, t := range r.tables {
		for i := range t.slots.end {
			if !pause() {
				return false
			}
			if e := t.slots.at(i).e; e != nil && !e.inFlight {
				all = append(all, reusedEntry{e.n, t, e})
			}
		}
	}
	c.mu.Unlock()
	slices.SortFunc(all, func(a, b reusedEntry) int { return cmp.Compare(a.n, b.n) })
	c.mu.Lock()
	for _, h := range all {
		if !pause() {
			return false
		}
		h.t.makeNewest(h.e)
	}
	return pause()
}

// removeGone removes the entries that the snapshot's sender has reported as deleted (frame.Gone). Entries that
// have been overwritten since are kept.
func (s *stream) removeGone(body []byte) error {
	gone, err := parseNumbers(nil, body)
	for _, n := range gone {
		if i, ok := slices.BinarySearchFunc(s.reused, n, compareReused); ok {
			if h := s.reused[i]; h.e.slot != 0 && h.e.n == n {
				h.t.remove(h.e)
			}
		}
	}
	return err
}

// sendReused tells the sender of a snapshot which entries this instance already has, and then asks it to
// start sending.
func sendReused(conn *secure.Conn, all []reusedEntry) error {
	numbers := make([]uint64, len(all))
	for i, h := range all {
		numbers[i] = h.n
	}
	for len(numbers) > 0 {
		var b []byte
		b, numbers = appendNumbers(nil, numbers)
		if err := sendFrame(conn, frame.Held, b); err != nil {
			return err
		}
	}
	return sendFrame(conn, frame.Go, nil)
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
	} else if c.evictUntilFits(most-all, coming) {
		return false
	}
	c.outOfMemory, c.copyRetryAt = true, c.uptime()+outOfMemoryRetry
	c.intact = false
	if !keeps {
		c.setReplica(newReplica(&c.cfg))
	}
	c.stream.incoming, c.partialSnapshot = nil, nil
	return true
}

// evictUntilFits evicts finished entries from this slave's copy until it fits into most, and reports whether it does. While
// a snapshot is coming it evicts from any cache, because the snapshot will replace them all. Otherwise it evicts only
// where table.partial is set: such a cache can accumulate entries that the master has removed.
func (c *Cache) evictUntilFits(most int64, coming bool) (fits bool) {
	held := c.local.totals().memory
	for t := c.local.fullestTable(coming); t != nil && held > most; t = c.local.fullestTable(coming) {
		e := t.victimForMemory()
		held -= e.memory()
		c.removeAndLog(t, e, OpEvict)
	}
	return held <= most
}

// keepsNoCopy reports whether this instance currently receives no entries, because Config.NoCopy is set or
// memory is short.
func (c *slave) keepsNoCopy() bool {
	return c.cfg.NoCopy || c.outOfMemory && c.uptime() < c.copyRetryAt
}
