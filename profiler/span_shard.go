package profiler

import (
	"runtime"
	"sync"
)

// maxFailed is how many failed messages a shard remembers, with the number of their last attempt.
const maxFailed = 1024

// shard contains some of the messages and their events. A hash of a message's id selects the shard, so all
// events of a message pass through the same one and stay in order.
type shard struct {
	profiler *Profiler
	mu       sync.Mutex // guards the fields below, and the data of the messages in this shard

	buf   []Event // events that wait for Run; allocated late, because many programs report none
	spare []Event // the buffer from which Run is reading; swapped with buf
	// limit is how many events buf may contain. The ends of reported steps and messages are added even to a full buf.
	limit  int
	gen    uint32 // how often buf and spare were swapped; shows whether an event is still in buf
	closed bool   // whether Run has ended, so that no more events are accepted

	open   map[string]*message // the messages that steps can find by their ids
	failed map[string]uint16   // number of the last attempt for each failed message, by the message's id

	flight uint32        // value of Event.Flight for the newest message
	free   *run          // linked list of run structs that can be used again
	room   chan struct{} // closed when buf is emptied; nil: no goroutine waits for that

	// These are the shard's shares of the counters in Stats.
	events, dropped, late, repeated, unreported uint64

	_ [64]byte // padding: two shards never share a cache line
}

func (sh *shard) addStats(s *Stats) {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	s.Events += sh.events
	s.Dropped += sh.dropped
	s.Late += sh.late
	s.Repeated += sh.repeated
	s.Untold += sh.unreported
}

// countIgnored counts a step that is not reported, because its message has ended or is beyond Config.Open. The caller
// holds sh.mu.
func (sh *shard) countIgnored(m *message) {
	if m.mute {
		sh.dropped++
	} else {
		sh.late++
	}
}

// lock locks sh.mu. If the buffer is full and Config.Overflow is Block, it also waits for free space.
func (sh *shard) lock() {
	sh.mu.Lock()
	if len(sh.buf) >= sh.limit && sh.profiler.cfg.Overflow == Block {
		sh.waitForRoom()
	}
}

// waitForRoom blocks while the buffer is full and Run can still empty it. The caller holds sh.mu, which is released
// meanwhile.
func (sh *shard) waitForRoom() {
	p := sh.profiler
	for len(sh.buf) >= sh.limit && !sh.closed && p.state.Load() == running {
		if sh.room == nil {
			sh.room = make(chan struct{})
		}

		room := sh.room
		sh.mu.Unlock()
		poke(p.halfFull)
		poke(p.wake)
		<-room
		sh.mu.Lock()
	}
}

// unbuffered is what run.start returns in place of the buffer's new length if it has not buffered the event because no
// plugin would read it. Unlike 0, it does not mean that the event was dropped.
const unbuffered = -1

// isUnread reports whether no plugin reads the buffered events, so that they need not be buffered. That is so in a
// command of `interlok-ha run` whose only plugin is failover, because the hooks call that plugin directly. The caller
// holds sh.mu.
func (sh *shard) isUnread() bool {
	return len(sh.profiler.queues) == 0 && sh.profiler.failover != nil && !sh.closed
}

// add appends an event to buf, which it allocates if needed. The caller holds sh.mu.
func (sh *shard) add(e *Event) {
	if sh.buf == nil {
		sh.buf = make([]Event, 0, sh.limit)
	}
	sh.buf = append(sh.buf, *e)
	sh.events++
}

// swapBuffers empties the shard's buffer and returns its events, which stay valid until the next call. With
// closeShard, the shard accepts no further events. Only the goroutine of Profiler.Run calls it.
func (sh *shard) swapBuffers(closeShard bool) []Event {
	sh.mu.Lock()
	defer sh.mu.Unlock()

	sh.closed = sh.closed || closeShard
	closeAndClear(&sh.room)

	full := sh.buf
	if len(full) == 0 {
		return nil
	}

	// Allocate the second buffer at its first use, and replace one that a burst has made very large.
	if sh.spare == nil || cap(sh.spare) > 2*sh.limit {
		sh.spare = make([]Event, 0, sh.limit)
	}

	sh.buf = sh.spare[:0]
	sh.spare = full
	sh.gen++
	return full
}

// wakeRun wakes Profiler.Run when a shard's buffer gets its first event, and again when it is half full. At three
// quarters it yields the processor. n is the buffer's new length, or 0 if no event was added. The caller must not hold
// the shard's lock.
func (p *Profiler) wakeRun(n, limit int) {
	switch n {
	case 1:
		poke(p.wake)
	case limit / 2:
		poke(p.halfFull)
	case limit - limit/4:
		runtime.Gosched() // let Run work, because steps may keep all processors busy
	}
}

// saturatingInc returns n+1, but stops at the largest uint16 instead of wrapping around.
func saturatingInc(n uint16) uint16 { return max(n, n+1) }

// rememberFailure stores the number of a message's failed attempt, so that a retry gets the next number. If the table
// is full, it forgets an arbitrary other message.
func (sh *shard) rememberFailure(id string, attempt uint16) {
	if len(sh.failed) >= maxFailed {
		for other := range sh.failed {
			delete(sh.failed, other)
			break
		}
	}
	sh.failed[id] = attempt
}

// Room is called by the instance, and programs do not need it. It reports whether the profiler can accept an event for
// the message with the given id right now. A server can use it to reject requests under overload, before its steps
// would wait ([Block]) or lose events ([Drop]).
func (p *Profiler) Room(id string) bool {
	if p == nil {
		return true
	}

	sh := p.shard(id)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	return len(sh.buf) < sh.limit || sh.closed || p.state.Load() != running
}
