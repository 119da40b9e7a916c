// Package profile counts the runs and times of each step in each workflow, for `interlok-ha profile`. Start reading at
// [Counter.Observe].
package profile

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// Config has the settings of a Counter.
type Config struct {
	Instance   string                // the name of this instance
	Running    func(id string) bool  // reports whether the profiler has this message in progress
	Delivering func(key string) bool // like Running, for the key of a delivery, which Running does not cover
	Dropped    func() uint64         // returns how many events the profiler has dropped
}

// Counter is the plugin of the instance's profiler that counts the runs and times of each step. A step's event does not
// name its workflow, so the counter tracks the workflows of each message in progress.
type Counter struct {
	cfg Config

	mu      sync.Mutex // guards the fields below
	since   time.Time
	dropped uint64 // number of events that were dropped before the counting began
	table   table

	// current is the message of the last event, and others has all other messages in progress. Most messages begin and
	// end with no event of another message in between, and so never enter the map.
	current     message
	others      map[identity]message
	spareSlices [][]span // slices for message.open that ended messages have left, for reuse

	endsMayBeLost  bool // whether end events may have been lost since the last call of sweep
	openAfterSweep int  // number of open messages that the last call of sweep has left
}

// identity distinguishes the open messages. The id alone does not, because two workflows may deliver it at once.
type identity struct {
	flight uint32 // see profiler.Event.Flight
	id     string // empty if there is no message
}

// message is a message that has begun and not ended.
type message struct {
	identity
	workflow *profiler.Step // the workflow that began last
	open     []span         // spans in progress, sorted by span.order
}

// span is a workflow or step in progress.
type span struct {
	place
	order uint32        // see profiler.Event.Order
	began time.Duration // see profiler.Event.At
}

// maxSpare limits how many slices of spans a Counter keeps for reuse, and the capacity of each.
const maxSpare = 256

// NewCounter returns a counter without rows.
func NewCounter(cfg Config) *Counter {
	return &Counter{cfg: cfg, since: time.Now(), others: map[identity]message{}}
}

// Reset clears the figures at the start of a new term.
func (c *Counter) Reset() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.since = time.Now()
	c.dropped = c.cfg.Dropped()
	c.table = table{}
}

// Observe counts the ends of workflows and steps. It ignores steps outside of any message.
func (c *Counter) Observe(batch []profiler.Event) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range batch {
		if e := &batch[i]; e.Order > 0 {
			if of := (identity{e.Flight, e.ID}); of != c.current.identity {
				c.switchTo(of)
			}
			c.apply(e)
		}
	}
}

// switchTo makes the given message the current one, and moves the previous one into c.others if that has not ended. It
// reuses the slices of ended messages, to save allocations.
func (c *Counter) switchTo(of identity) {
	m := &c.current
	if m.id != "" {
		c.storeCurrent()
	}

	if known, ok := c.others[of]; ok {
		delete(c.others, of)
		if len(c.spareSlices) < maxSpare && m.open != nil && cap(m.open) <= maxSpare {
			c.spareSlices = append(c.spareSlices, m.open)
		}
		*m = known
		return
	}

	if last := len(c.spareSlices) - 1; m.open == nil && last >= 0 {
		m.open = c.spareSlices[last]
		c.spareSlices = c.spareSlices[:last]
	}
	m.identity = of
}

// storeCurrent moves the current message into the map of the other open messages.
func (c *Counter) storeCurrent() {
	c.others[c.current.identity] = c.current
	c.current = message{}
}

// apply processes an event of the current message. A start event opens a span. An end event closes it, and counts a run
// in the row of that step or workflow.
func (c *Counter) apply(e *profiler.Event) {
	m := &c.current
	at := place{workflow: e.Step}
	if e.Parent > 0 {
		at = place{m.workflowOf(e.Parent), e.Step}
	}

	if e.Phase == profiler.Started {
		if e.Parent == 0 {
			m.workflow = e.Step
		}
		if at.workflow != nil {
			m.open = append(m.open, span{at, e.Order, e.At})
		}
		return
	}

	if i, ok := m.find(e.Order); ok {
		at = m.open[i].place
		if i < len(m.open)-1 { // The test saves a call when there is nothing to copy.
			copy(m.open[i:], m.open[i+1:])
		}
		m.open = m.open[:len(m.open)-1]
	}

	if at.workflow != nil { // It is nil if the start event of the workflow was dropped.
		c.table.rowOf(at).count(e.Took, e.Phase != profiler.Completed)
	}

	if endsMessage(e) || m.workflow == nil {
		m.id = ""
		m.workflow = nil
		m.open = m.open[:0]
	}
}

// endsMessage reports whether an end event ends its whole message, and not only one step. Usually e.Message is 0, and a
// message ends with its workflow, which has no parent. Otherwise e.Message says whether the message stays in flight;
// see [profiler.Event].
func endsMessage(e *profiler.Event) bool {
	return e.Message != profiler.Started && (e.Parent == 0 || e.Message != 0)
}

// workflowOf returns the workflow that the span with this order belongs to, or nil if that is unknown.
func (m *message) workflowOf(order uint32) *profiler.Step {
	if i, ok := m.find(order); ok {
		return m.open[i].workflow
	}
	return m.workflow
}

// find returns the index of the open span with this order.
func (m *message) find(order uint32) (int, bool) {
	if last := len(m.open) - 1; last < 0 || m.open[last].order <= order { // the usual case
		return last, last >= 0 && m.open[last].order == order
	}
	return slices.BinarySearchFunc(m.open, order, func(s span, order uint32) int { return cmp.Compare(s.order, order) })
}

// Lost notes that the profiler has dropped events for this plugin.
func (c *Counter) Lost(uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.endsMayBeLost = true
	// A sweep visits every open message, so it runs only once their number has more than doubled.
	if len(c.others) > 2*c.openAfterSweep+maxSpare {
		c.sweep()
	}
}

// sweep removes the messages whose end events were lost.
func (c *Counter) sweep() {
	if c.current.id != "" {
		c.storeCurrent()
	}

	maps.DeleteFunc(c.others, func(_ identity, m message) bool { return !c.inProgress(&m) })
	ids := map[string]bool{}
	for of := range c.others {
		ids[of.id] = true
	}

	// The sweep can test only ids. If two messages share an id, one of them may have ended, so another sweep is needed.
	c.endsMayBeLost = len(ids) < len(c.others)
	c.openAfterSweep = len(c.others)
}

// inProgress reports whether a message with the id of m is still being processed, by the profiler or as a delivery. A
// delivery is stored under its id, or under a second key if another workflow has used that id first.
func (c *Counter) inProgress(m *message) bool {
	if c.cfg.Running(m.id) {
		return true
	}
	return m.workflow.Stored() &&
		(c.cfg.Delivering(m.id) || c.cfg.Delivering(codec.SecondKey(m.workflow.Name(), m.id)))
}

// countOpen sets the numbers of the workflows and steps in progress, and their times so far.
func (c *Counter) countOpen() {
	if c.endsMayBeLost {
		c.sweep()
	}

	for _, r := range c.table.rows {
		r.open = 0
		r.openTime = 0
	}

	now := time.Now()
	count := func(m message) {
		for _, s := range m.open {
			start := profiler.Event{Step: s.workflow, At: s.began}
			r := c.table.rowOf(s.place)
			r.open++
			r.openTime += float64(max(0, now.Sub(start.Time())))
		}
	}
	count(c.current)
	for _, m := range c.others {
		count(m)
	}
}
