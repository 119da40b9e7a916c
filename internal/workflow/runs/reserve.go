package runs

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/host/timing"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

// A run frees its memory only when it ends, so runs that grow together could fill the cache before any has ended. The
// last part of the memory is therefore a reserve for the oldest runs. A run that would grow into the reserve joins a
// line, and neither begins an attempt nor stores a result until its place in the line allows that. The less memory is
// free, the fewer places may go on, but the first place always may. A run that only polls may be waiting for a younger
// run, so it shares its place with the next one.
//
// The line is not stored. A new master builds it again as its runs request memory.

const (
	maxReserve    = 64 << 20 // the greatest size of each of the reserve's two parts, in bytes
	maxSlack      = 1 << 20  // the greatest value of memoryLine.slack
	sharedPlaces  = 64       // how many places in the line share the outer part of the reserve
	maxPollGrowth = 16 << 10 // a run that grows by no more bytes than this in a tick may be polling
	runOverhead   = 256      // roughly the bytes that a run takes besides its key and journal
)

// keepPlaceFor is for how long a run keeps its place in the line for memory while it sleeps, polls, or is in a step.
const keepPlaceFor = time.Minute

// memoryLine has the runs that have requested memory from the reserve. A run leaves when it ends, or sleeps for longer
// than keepPlaceFor.
type memoryLine struct {
	members      []*lineMember // the oldest first, as of the last tick
	waiting      bool          // whether a member was waiting at the last tick
	lastProgress time.Time     // when a member last ended, or none was waiting
	slack        int           // by how many bytes the runs may grow until the next tick without asking the cache
}

// lineMember is a run in the line for reserved memory.
type lineMember struct {
	run             *run
	ancestorCreated int64 // when its oldest unfinished ancestor was started, or else the run itself
	depth           int   // how many generations the run is below that ancestor
	place           int   // its position among the members that can go on, from 0; at most sharedPlaces
	heldBack        bool  // whether the run is due, but kept out of its queue
	waitingResults  int   // how many of its results wait for memory

	bytes      int       // the size of the run at the last tick
	lastGrowth time.Time // when it joined, or last grew by more than maxPollGrowth
}

// reserve returns the sizes of the two parts of the cache's memory that are kept free, so that the oldest runs can
// finish. The inner part is for the first run in the line for memory, and the runs behind it share the outer part. The
// sizes depend on the memory that the runs use, so that the runs do not stop when other entries fill the cache. In a
// cache with nothing but runs, they are about a quarter and an eighth of the memory.
func (t *term) reserve() (inner, outer int) {
	return min(t.bytes/3, maxReserve), min(t.bytes/4, maxReserve)
}

// reserveFor returns how many bytes of the cache a run must leave free if it grows by the given number of bytes. The
// first run in the line for memory may use everything. A small run may use most of the reserve, because its start was
// accepted on the condition that it has room to double. During a handover, any run may use half of the inner part,
// because a result that is not stored would be dropped. Otherwise, the further back a run is, the more it leaves free.
func (t *term) reserveFor(r *run, growth int) int {
	inner, outer := t.reserve()
	switch {
	case r.member != nil && r.member.place == 0:
		return 0
	case r.bytes+growth <= pageThreshold+2*r.inputBytes && !takesLastSlot(r):
		return inner / 8
	case t.stopping():
		return inner / 2
	case r.member != nil:
		return inner + outer*r.member.place/sharedPlaces
	}
	return inner + outer
}

// takesLastSlot reports whether a new attempt of r would occupy the last free slot of its workflow while other runs of
// that workflow are in the line for memory. Such an attempt loses the priority that small runs have for memory.
// Otherwise small runs could fill all slots and then wait for memory. The first place in the line would pass from one
// of them to the next, and they would use up the reserve.
func takesLastSlot(r *run) bool {
	return r.attempt == nil && r.queue.inLine > 0 && r.queue.freeSlots() <= 1
}

// hasRoom reports whether a run may grow by the given number of bytes. While memory is plentiful, it charges the growth
// to memoryLine.slack, which saves a query of the cache.
func (t *term) hasRoom(r *run, growth int) bool {
	if t.memoryLine.slack > growth {
		t.memoryLine.slack -= growth
		return true
	}

	reserve := t.reserveFor(r, growth)
	return reserve == 0 || t.isFree(reserve+growth)
}

func (t *term) isFree(bytes int) bool { return t.store.named.Room(codec.NotePrefix, bytes, 0) == nil }

// joinLine adds a run to the line for reserved memory unless it is there, and returns its member. A child counts as
// being as old as its parent, because the parent may be waiting for it.
func (t *term) joinLine(r *run) *lineMember {
	if r.member == nil {
		r.member = &lineMember{
			run:             r,
			ancestorCreated: r.created,
			place:           sharedPlaces,
			bytes:           r.bytes,
			lastGrowth:      time.Now(),
		}
		for p := t.runs[r.parent]; p != nil && !p.ended; p = t.runs[p.parent] {
			r.member.ancestorCreated = p.created
			r.member.depth++
		}
		t.memoryLine.members = append(t.memoryLine.members, r.member)
		r.queue.inLine++
	}
	return r.member
}

// reviewLine updates the line for reserved memory at each tick. It removes the runs that have ended or sleep for long,
// numbers the others from the oldest, and puts those for which memory is free back into their queues.
func (t *term) reviewLine() {
	l := &t.memoryLine
	now := time.Now()
	l.slack = 0
	inner, outer := t.reserve()
	if t.isFree(inner + outer + 2*maxSlack) {
		l.slack = maxSlack
	}

	l.members = slices.DeleteFunc(l.members, func(m *lineMember) bool {
		r := m.run
		if r.ended {
			l.lastProgress = now
		}
		leaves := r.ended || (r.heapPlace > 0 && r.wake > now.Add(keepPlaceFor).UnixMilli())
		if leaves {
			r.member = nil
			r.queue.inLine--
		}
		return leaves
	})

	slices.SortStableFunc(l.members, func(a, b *lineMember) int {
		return cmp.Or(cmp.Compare(a.ancestorCreated, b.ancestorCreated), cmp.Compare(b.depth, a.depth))
	})

	if !l.waiting {
		l.lastProgress = now
	}
	l.waiting = false

	// A run that only polls may be waiting for a younger run, so it shares its place in the line with the next one.
	// That stops when memory is nearly gone, because runs that grow in small steps look like pollers, and must not use
	// up the reserve together.
	lends := len(l.members) > 1 && t.isFree(inner/2)
	next := 0
	// the smallest reserve that was found not to be free; it saves a query of the cache for each member
	lacking := math.MaxInt
	for _, m := range l.members {
		m.noteGrowth(now)
		m.place = sharedPlaces
		if next < sharedPlaces && t.canGoOn(m) {
			m.place = next
			if !lends || !m.polls(now) {
				next++
			}
		}

		if reserve := t.reserveFor(m.run, 0); m.heldBack && reserve < lacking && t.freeWorker(m.run.queue) != nil {
			m.heldBack = !t.hasRoom(m.run, 0)
			if m.heldBack {
				lacking = reserve
			} else {
				t.enqueue(m.run, true, 0)
			}
		}

		l.waiting = l.waiting || m.heldBack || m.waitingResults > 0
	}
}

// noteGrowth records the size of the member's run, and the time if the run has grown by more than polling explains.
func (m *lineMember) noteGrowth(now time.Time) {
	if m.run.bytes > m.bytes+maxPollGrowth {
		m.lastGrowth = now
	}
	m.bytes = m.run.bytes
}

// polls reports whether a run seems to do nothing but poll. That is so if it has hardly grown for keepPlaceFor, and is
// either asleep or in an attempt that has lasted that long.
func (m *lineMember) polls(now time.Time) bool {
	a := m.run.attempt
	sleeps := m.run.heapPlace > 0
	lingers := a != nil && m.waitingResults == 0 && now.Sub(a.began) > keepPlaceFor
	return (sleeps || lingers) && now.Sub(m.lastGrowth) > keepPlaceFor
}

// canGoOn reports whether a run in the line for memory could make progress if it got memory. A run that waits for a
// slot cannot, and must not be ahead of the run that occupies the slot, or neither would end. A run in an attempt can,
// if one of its results waits for memory, or if its record has changed within keepPlaceFor.
func (t *term) canGoOn(m *lineMember) bool {
	if m.run.attempt == nil {
		return !m.run.isBehind() && t.freeWorker(m.run.queue) != nil
	}
	return m.waitingResults > 0 || time.Since(time.UnixMilli(m.run.rec.Message.Updated)) < keepPlaceFor
}

// sharePlace gives a new child the place of its parent in the line for memory, if the parent has one. The parent leaves
// the line when it waits for the child, and the reserve would otherwise pass to one younger run after another.
func (t *term) sharePlace(child *run) {
	if p := t.runs[child.parent]; p != nil && p.member != nil {
		t.joinLine(child).place = p.member.place
	}
}

// needsMemory reports whether storing the result in a report makes the unfinished runs take more memory. The end of a
// child frees its own journal, but its result goes into the journal of its parent.
func (t *term) needsMemory(a *attempt, r flowapi.Report) bool {
	if r.Step == "" {
		return t.runs[a.run.parent] != nil && len(r.Result) > a.run.bytes
	}
	return a.steps[r.Step] != nil
}

// awaitRoom waits until the result of a step or of a child may be stored. It returns false if ctx ends or a handover
// begins first, and a later attempt then has to produce the result again. It releases mu while it waits.
func (t *term) awaitRoom(ctx context.Context, r flowapi.Report) bool {
	for {
		a := t.attempts[r.Attempt]
		if a == nil || !t.needsMemory(a, r) || t.hasRoom(a.run, len(r.Result)) {
			return true
		}

		if t.stopping() {
			if r.Step != "" {
				t.cfg.Log.Warn().Str("run", a.run.key).Str("step", r.Step).
					Msg("A step will run again, because the cache has no memory for its result before the handover")
			}
			return false
		}

		m := t.joinLine(a.run)
		m.waitingResults++
		t.mu.Unlock()
		alive := timing.Sleep(ctx, tickEvery)
		t.mu.Lock()
		m.waitingResults--
		if !alive {
			return false
		}
	}
}
