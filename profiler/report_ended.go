package profiler

import (
	"context"
	"hash/maphash"
)

// The duplicate check of Once queries the plugins, which receive the end of a message with a small delay. This file
// decides whether the check has to wait for them. It rarely has to, and a wait would wake two other goroutines.

// recentEnds has an entry for each hash of an id. It is the number of the call of Profiler.drain that passes the latest
// end of a message with that hash to the plugins. If two ids have the same hash, that costs only a needless wait.
type recentEnds [256]uint64

// endSlot returns the entry of sh.ends for an id. The low bits of the hash have chosen the shard.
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
	if !q.busy && len(q.queue) == 0 {
		return drain <= q.profiler.drainsDone.Load()
	}
	return drain <= q.processed
}
