package cache

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/host/timing"
)

// eventQueue passes events to Config.OnEvent, one at a time and in order. Senders never wait. When maxEvents are
// queued, further events are dropped, except those that the election needs.
type eventQueue struct {
	onEvent func(Event)

	wake signal

	mu    sync.Mutex // guards queue
	queue []Event
}

// maxEvents is the length of the queue at which events are dropped, unless they are in electionEvents.
const maxEvents = 4096

// put queues an event, or drops it if the queue is full. It does not block.
func (e *eventQueue) put(ev Event) {
	if e.onEvent == nil {
		return
	}

	e.mu.Lock()
	if len(e.queue) < maxEvents || slices.Contains(electionEvents, ev.Type) {
		e.queue = append(e.queue, ev)
	}
	e.mu.Unlock()

	e.wake.notify()
}

// electionEvents are the types of events that the election or an alarm depends on. They are never dropped.
var electionEvents = []EventType{
	EventConnected, EventBroken, EventObituary, EventRefused, EventLost, EventDeposed, EventSealed,
	EventCommits, EventMaybeLost,
}

// run calls Config.OnEvent for each queued event, until ctx has ended and the queue is empty.
func (e *eventQueue) run(ctx context.Context) {
	for {
		e.mu.Lock()
		queue := e.queue
		e.queue = nil
		e.mu.Unlock()

		for _, ev := range queue {
			e.onEvent(ev)
		}
		if len(queue) == 0 {
			if ctx.Err() != nil {
				return
			}
			timing.SleepOrWake(ctx, e.wake, time.Hour)
		}
	}
}

// emit queues an event for Config.OnEvent. The caller may hold the lock.
func (c *core) emit(e Event) { c.events.put(e) }
