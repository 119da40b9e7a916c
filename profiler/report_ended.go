package profiler

import (
	"context"
	"hash/maphash"
)

// The duplicate check of Once queries the plugins, which receive the end of a message with a small delay. This file
// decides whether the check has to wait for them. It rarely has to, and a wait would wake two other goroutines.

// recentEnds records when the plugins receive the latest end of each message. It is indexed by eight bits of the hash
// of a message's id. Each entry is the number of the call of Profiler.drain that passes that end to the plugins. If two
// ids share an entry, that only makes the duplicate check of Once wait needlessly.
type recentEnds [256]uint64

// endSlot returns the entry of sh.ends for an id. It uses the top eight bits of the id's hash, because the low bits
// have selected the shard, and are equal for all its ids.
func (sh *shard) endSlot(id string) *uint64 {
	return &sh.ends[maphash.String(sh.profiler.seed, id)>>56]
}

// noteEnd records that the next call of Profiler.drain carries the end of this message. The caller holds sh.mu until
// the event is in the buffer.
func (sh *shard) noteEnd(id string) { *sh.endSlot(id) = sh.profiler.drainsBegun.Load() + 1 }

// awaitEnd waits until each [Fencer] has processed the last end of the message with this id, if there was one.
func (sh *shard) awaitEnd(ctx context.Context, id string) error {
	p := sh.profiler
	if p.state.Load() != running {
		return ErrNotRunning
	}

	sh.mu.Lock()
	drain := *sh.endSlot(id)
	sh.mu.Unlock()

	for _, q := range p.queues {
		if q.isFencer && !q.hasProcessed(drain) {
			return p.flush(ctx, true)
		}
	}
	return ctx.Err()
}

// hasProcessed reports whether the plugin has processed the events of all calls of Profiler.drain up to this number.
func (q *pluginQueue) hasProcessed(drain uint64) bool {
	q.mu.Lock()
	defer q.mu.Unlock()

	// An idle plugin has processed all that was drained, even if q.processed is older because no events came since.
	if !q.busy && len(q.queue) == 0 {
		return drain <= q.profiler.drainsDone.Load()
	}
	return drain <= q.processed
}
