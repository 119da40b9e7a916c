package cachetest

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
)

// This part of the model plays two instances without a quorum, whose cache is full and whose log has wrapped. Both work
// as masters, and then meet. The model knows what each has acknowledged, and checks every entry, done id and alarm.

// The lowest bits of a seed select the kind of history, so that a few seeds cover each kind.
const (
	seedIsFullByBytes = 1 << iota
	seedStartsStaggered
)

// pairHistory is a pair of instances, and what its clients expect of it.
type pairHistory struct {
	*fullHistory
	entries map[string]pairEntry // the user's entries, as of the last meeting
	done    []string             // the ids of all completed orders
	open    []string             // the ids of the orders that were in flight at the last meeting
	writes  int

	mu     sync.Mutex // guards alarms
	alarms map[string]cache.Event
}

// pairEntry is the state of one of the user's keys. The zero value stands for a missing key.
type pairEntry struct {
	value    string
	inFlight bool
}

// pairChanges are the last acknowledged changes of one side of a split, by key.
type pairChanges map[string]pairEntry

// playPairHistory plays the history of a seed in a synctest bubble, and returns how often each event has happened.
func playPairHistory(t *testing.T, seed uint64) map[string]int {
	h := &pairHistory{entries: map[string]pairEntry{}, alarms: map[string]cache.Event{}}
	h.fullHistory = &fullHistory{
		t:      t,
		kind:   "pair",
		seed:   seed,
		rng:    rand.New(rand.NewPCG(seed, 0x9a12)),
		fabric: NewFabric(seed),
		count:  map[string]int{},
	}
	defer h.close()

	for _, name := range []string{"a", "b"} {
		c := &fullCopy{cfg: h.pairConfigOf(name)}
		h.start(c)
		h.copies = append(h.copies, c)
	}
	h.elect(h.copies[0])

	for range 2 {
		h.shareWork()
		h.splitAndMeet()
	}
	return h.count
}

func (h *pairHistory) pairConfigOf(name string) cache.Config {
	cfg := h.configOf(name)
	cfg.Maps = nil
	cfg.Follower = false
	cfg.MaxBytes = 16 << 20
	cfg.RingBytes = 1 << 20
	cfg.Caches[0].Synchronous = true
	if h.seed&seedIsFullByBytes == 0 {
		cfg.Caches[0].MaxEntries = 50
		cfg.Caches[0].MessagesOnly = true
	}

	cfg.Format.Merge = func(current, diverged []byte) ([]byte, bool) {
		for _, value := range [][]byte{current, diverged} {
			if bytes.Contains(value, []byte(":done")) {
				return value, false
			}
		}
		return nil, false
	}
	cfg.OnEvent = func(e cache.Event) {
		h.mu.Lock()
		defer h.mu.Unlock()
		if e.Type == cache.EventMaybeLost {
			h.alarms[name] = e
		}
	}
	return cfg
}

// shareWork writes what both instances have before the split: entries, markers and orders in flight.
func (h *pairHistory) shareWork() {
	for range 10 {
		h.orders++
		id := fmt.Sprint("o-", h.orders)
		h.open = append(h.open, id)
		h.must(h.master.named.PutInFlight(h.t.Context(), id, []byte(id+":open")))
	}

	for side := range h.copies {
		maps.Copy(h.entries, h.changeEntries(h.master, side))
	}
	h.settle()
}

// changeEntries makes random changes to the user's entries. Both sides change the same entries, but each side has
// markers of its own, which it may put in flight.
func (h *pairHistory) changeEntries(c *fullCopy, side int) pairChanges {
	changes := pairChanges{}
	for range 25 {
		h.writes++
		key := fmt.Sprint("entry-", h.rng.IntN(60))
		entry := pairEntry{value: fmt.Sprint(h.writes)}
		if h.rng.IntN(3) == 0 {
			key = fmt.Sprint("marker-", side, "-", h.rng.IntN(8))
			entry.inFlight = true
		}

		switch {
		case h.rng.IntN(3) == 0:
			entry = pairEntry{}
			h.must(c.named.Remove(h.t.Context(), key))
		case entry.inFlight:
			h.must(c.named.PutInFlight(h.t.Context(), key, []byte(entry.value)))
		default:
			h.must(c.named.Put(h.t.Context(), key, []byte(entry.value)))
		}
		changes[key] = entry
	}
	return changes
}

// completeOrders completes some of the orders in flight, and so many new ones that the cache is full and the log wraps.
func (h *pairHistory) completeOrders(c *fullCopy) {
	size, count := 12<<10, 120
	if h.seed&seedIsFullByBytes != 0 {
		size, count = 64<<10, 140
	}

	ids := slices.DeleteFunc(slices.Clone(h.open), func(string) bool { return h.rng.IntN(2) == 0 })
	for range count {
		h.orders++
		ids = append(ids, fmt.Sprint("o-", h.orders))
	}

	evictions := c.Status().Counters.Evictions
	for _, id := range ids {
		value := make([]byte, size)
		copy(value, id+":done")
		h.must(c.named.Put(h.t.Context(), id, value))
		time.Sleep(30 * time.Millisecond) // The disk keeps up with this pace.
	}
	h.done = append(h.done, ids...)

	if c.Status().Counters.Evictions == evictions {
		h.failf("%s has evicted nothing, want a full cache", c.cfg.Name)
	}
}

// workAlone lets one side of a split work. It may stay idle, and is busy either before or after it changes entries.
func (h *pairHistory) workAlone(side int) pairChanges {
	c := h.copies[side]
	switch h.rng.IntN(5) {
	case 0:
		return nil
	case 1:
		h.completeOrders(c)
		return h.changeEntries(c, side)
	}

	changes := h.changeEntries(c, side)
	h.completeOrders(c)
	return changes
}

// splitAndMeet lets both instances work as masters, either in a split or one after the other. Then either stays master.
func (h *pairHistory) splitAndMeet() {
	first := slices.Index(h.copies, h.master)
	second := 1 - first
	staggered := h.seed&seedStartsStaggered != 0
	var changes [2]pairChanges

	h.fabric.sever("a", "b")
	h.copies[second].Release()
	if staggered {
		h.copies[second].stop()
	}
	changes[first] = h.workAlone(first)

	if staggered {
		h.copies[first].stop()
		h.start(h.copies[second])
	}
	h.term = cache.Reign{Epoch: h.term.Epoch + 1, Instance: h.copies[second].Instance()}
	h.must(h.copies[second].Promote(h.term))
	changes[second] = h.workAlone(second)

	if staggered {
		h.start(h.copies[first])
	}
	h.fabric.HealAll()
	winner := h.rng.IntN(2)
	h.elect(h.copies[winner])
	h.settle()

	h.checkMeeting(changes[winner], changes[1-winner])
	h.checkOrders()
	h.count["pairs: meetings"]++
}

// checkMeeting checks the user's entries and the alarms, given what the master and the other side have changed.
func (h *pairHistory) checkMeeting(ofMaster, ofOther pairChanges) {
	h.mu.Lock()
	alarms := maps.Clone(h.alarms)
	clear(h.alarms)
	h.mu.Unlock()

	lost := 0
	for key, theirs := range ofOther {
		if ours, isConflict := ofMaster[key]; isConflict && ours != theirs {
			lost++
		}
	}
	maps.Copy(h.entries, ofOther)
	maps.Copy(h.entries, ofMaster)

	for key, want := range h.entries {
		e, _ := h.master.named.Get(key)
		if got := (pairEntry{string(e.Value), e.InFlight}); got != want {
			h.failf("%q is %+v after the meeting, want %+v", key, got, want)
		}
	}

	// A master remembers only so many removals, so it may have a doubt about another key.
	mayDoubt := slices.Contains(slices.Collect(maps.Values(ofMaster)), pairEntry{})
	for _, c := range h.copies {
		alarm := alarms[c.cfg.Name]
		if alarm.Count != lost || (!mayDoubt && strings.Contains(alarm.Detail, "removal")) {
			h.failf("%s reports %d lost entries (%s), want %d", c.cfg.Name, alarm.Count, alarm.Detail, lost)
		}
	}
	h.count["pairs: conflicts"] += lost

	time.Sleep(time.Minute) // The next losses then get a report of their own.
	h.settle()
}

// checkOrders checks that the master would skip each order that either side has completed.
func (h *pairHistory) checkOrders() {
	for _, id := range h.done {
		e, hasRecord := h.master.named.Get(id)
		isArchived := len(h.master.Internal().Archive().Find(id)) > 0
		if (hasRecord && e.InFlight) || (!hasRecord && !isArchived) {
			h.failf("the done order %s has record = %v, in flight = %v, archived = %v; want it done",
				id, hasRecord, e.InFlight, isArchived)
		}
	}
	h.open = slices.DeleteFunc(h.open, func(id string) bool { return slices.Contains(h.done, id) })
}
