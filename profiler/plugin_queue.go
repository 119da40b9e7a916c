package profiler

import (
	"fmt"
	"sync"
	"time"
)

// pluginQueue passes events to one plugin, on a goroutine of its own, so that a slow
// plugin does not delay the others.
type pluginQueue struct {
	profiler  *Profiler
	plugin    Plugin
	wake      chan struct{} // receives a value when there are events; closed when Run ends
	limit     int           // how many events the queue may hold; more than the buffers of all shards together
	hasLedger bool          // whether the plugin has the ledger of this process
	room      chan struct{} // receives a value when the queue was emptied
	gone      chan struct{} // closed when the plugin's goroutine has ended

	mu    sync.Mutex // guards the fields below
	queue []Event
	spare []Event // the events that the plugin is processing; swapped with queue
	// queueDone is closed when the plugin has processed the events in queue, or is stuck. It is nil if nobody waits.
	queueDone chan struct{}
	// spareDone is the same for the events in spare.
	spareDone chan struct{}
	lost      uint64 // events lost since the last call of Loser.Lost

	busy       bool          // whether the plugin is processing a batch
	batchBegan time.Duration // when the plugin received its current batch
	stuck      bool          // whether that batch has taken longer than Config.Patience

	// These are the queue's shares of Stats.Dropped, Stats.Panics and Stats.Stuck.
	dropped, panics, timesStuck uint64
}

func newPluginQueue(p *Profiler, pl Plugin) *pluginQueue {
	return &pluginQueue{
		profiler:  p,
		plugin:    pl,
		hasLedger: ledgerOf(pl) != nil,
		limit:     4 * max(p.cfg.Buffer, minBuffer*len(p.shards)),
		wake:      make(chan struct{}, 1),
		room:      make(chan struct{}, 1),
		gone:      make(chan struct{}),
	}
}

func (q *pluginQueue) addStats(s *Stats) {
	q.mu.Lock()
	defer q.mu.Unlock()
	s.Dropped += q.dropped
	s.Panics += q.panics
	s.Stuck += q.timesStuck
}

// put adds events to the plugin's queue. Only Run's goroutine calls it. If Config.Overflow is Block, put
// waits until there is room or the plugin is stuck.
func (q *pluginQueue) put(events []Event) {
	q.mu.Lock()
	if len(q.queue)+len(events) > q.limit && q.profiler.cfg.Overflow == Block {
		q.waitForRoom(len(events))
	}

	q.checkStuck()
	if len(q.queue)+len(events) <= q.limit || len(q.queue) == 0 {
		q.queue = append(q.queue, events...)
	} else {
		q.dropExcess(events)
	}

	q.mu.Unlock()
	poke(q.wake)
}

// dropExcess handles events for which the queue has no room. It drops most of them, and counts them as lost.
// Only the ends of messages are queued beyond the limit, up to twice that limit, so that the plugin does not consider a
// message in flight for ever.
func (q *pluginQueue) dropExcess(events []Event) {
	var lost uint64
	for i := range events {
		e := &events[i]
		endsMessage := e.Phase != Started && (e.Step.kind == Workflow || e.Message != 0)
		if endsMessage && len(q.queue) < 2*q.limit {
			q.queue = append(q.queue, *e)
		} else {
			lost++
		}
	}

	q.lost += lost
	q.dropped += lost
}

// waitForRoom blocks until the queue has room for n more events, or until the plugin counts as stuck (see
// Config.Patience). The caller holds q.mu.
func (q *pluginQueue) waitForRoom(n int) {
	for len(q.queue) > 0 && len(q.queue)+n > q.limit && !q.checkStuck() {
		left := q.profiler.cfg.Patience
		if q.busy {
			left -= time.Since(q.profiler.base) - q.batchBegan
		}

		q.mu.Unlock()
		poke(q.wake)
		select {
		case <-q.room:
		case <-time.After(left + time.Millisecond):
		}
		q.mu.Lock()
	}
}

// checkStuck reports whether the plugin is stuck, and logs it the first time. The caller
// holds q.mu.
func (q *pluginQueue) checkStuck() bool {
	if q.busy && !q.stuck && time.Since(q.profiler.base)-q.batchBegan >= q.profiler.cfg.Patience {
		q.stuck = true
		q.timesStuck++
		closeAndClear(&q.spareDone) // wake up Flush, which does not wait for a stuck plugin
		closeAndClear(&q.queueDone)
		q.log(fmt.Sprintf("profiler: plugin %T is stuck: Observe has not returned for %v",
			q.plugin, q.profiler.cfg.Patience))
	}
	return q.stuck
}

// log passes a warning to Config.Log, and releases q.mu meanwhile. The caller holds q.mu.
func (q *pluginQueue) log(text string) {
	q.mu.Unlock()
	defer q.mu.Lock()
	defer func() { _ = recover() }() // the log function is user code and may panic
	q.profiler.cfg.Log(text)
}

// whenProcessed returns a channel that is closed once the plugin has processed the events queued so far. It
// returns nil if there are no such events, or if the plugin is stuck.
func (q *pluginQueue) whenProcessed() <-chan struct{} {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.checkStuck() || (len(q.queue) == 0 && !q.busy) {
		return nil
	}

	signal := &q.spareDone
	if len(q.queue) > 0 {
		signal = &q.queueDone
	}
	if *signal == nil {
		*signal = make(chan struct{})
	}
	return *signal
}

// closeAndClear closes the channel, if there is one, to wake its waiters, and sets it to nil. The caller
// holds the lock that guards it.
func closeAndClear(signal *chan struct{}) {
	if *signal != nil {
		close(*signal)
		*signal = nil
	}
}

// run passes the queued events to the plugin, on a goroutine of its own. It ends when wake is closed and
// the queue is empty.
func (q *pluginQueue) run() {
	for more := true; more; {
		if batch, lost := q.nextBatch(); len(batch) > 0 || lost > 0 {
			q.deliver(batch, lost)
		} else {
			_, more = <-q.wake
		}
	}
	close(q.gone)
}

// nextBatch empties the queue and returns its events. lost is how many events were lost since the previous
// batch.
func (q *pluginQueue) nextBatch() (batch []Event, lost uint64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.queue) == 0 && q.lost == 0 {
		return nil, 0
	}

	batch = q.queue
	lost = q.lost
	q.queue = q.spare[:0]
	q.spare = batch
	q.lost = 0
	q.spareDone = q.queueDone
	q.queueDone = nil

	q.busy = true
	q.batchBegan = time.Since(q.profiler.base)
	poke(q.room)
	return batch, lost
}

// deliver passes a batch to the plugin. If the plugin panics or calls runtime.Goexit, it still receives
// the next batch.
func (q *pluginQueue) deliver(batch []Event, lost uint64) {
	failure := "called runtime.Goexit"
	defer func() {
		r := recover()
		if r != nil {
			failure = fmt.Sprint("panicked: ", r)
		}
		q.finishBatch(failure)
		if r == nil && failure != "" {
			go q.run() // continue on a new goroutine, because runtime.Goexit ends this one
		}
	}()

	if l, ok := q.plugin.(Loser); ok && lost > 0 {
		l.Lost(lost)
	}
	if len(batch) > 0 {
		q.plugin.Observe(batch)
	}
	failure = ""
}

// finishBatch marks the current batch as processed. If the plugin panicked or called runtime.Goexit, failure
// describes that for the log; otherwise it is empty.
func (q *pluginQueue) finishBatch(failure string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if failure != "" {
		q.panics++
		q.log(fmt.Sprintf("profiler: plugin %T %s", q.plugin, failure))
	}

	q.busy = false
	q.stuck = false

	// The buffer is reused for later events, unless a burst has made it very large.
	clear(q.spare)
	if cap(q.spare) > 2*q.limit {
		q.spare = nil
	}
	closeAndClear(&q.spareDone)
}
