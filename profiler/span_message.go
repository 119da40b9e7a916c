package profiler

import (
	"context"
	"math"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// message numbers the steps of one attempt of a message for the plugins, and leads them to its state in the ledger.
// Contexts may still refer to it after it has ended.
type message struct {
	shard    *shard
	id       string
	workflow *Step         // step that began the message, normally a workflow
	flight   uint32        // number of the message; see Event.Flight
	began    time.Duration // when the message began, counted from Profiler.Base
	detail   *Detail       // contains the payload; nil if there is none
	attempt  uint16        // number of the attempt
	scope    scope         // context of the workflow; a field, to save an allocation

	delivered *attempt      // nil unless Deliver or Resume has begun the message
	record    *recording    // nil unless another hook has begun it, and the profiler has a ledger
	lastRun   atomic.Uint32 // counts the steps that the ledger has received

	// The mutex of the message's shard guards the fields below.
	order        uint32           // value of Event.Order for the step that began last
	mute         bool             // whether the plugins have missed its start; then they receive none of its steps
	ended        bool             // whether its workflow has ended
	stepFailures map[*Step]uint16 // how often each step failed with this message; nil: no step has failed
	labelled     *record.Trace    // has the labels of this attempt; nil if there are none

	innerWorkflows int           // counts the running inner workflows that keep the message in flight
	postponed      *postponedEnd // nil unless its workflow has returned before those
}

// payload returns the bytes of the message, or nil if they are not kept.
func (m *message) payload() []byte {
	if m.detail == nil {
		return nil
	}
	return m.detail.Payload
}

// nextRun returns the value of call.Step.Run for a further step.
func (m *message) nextRun() string { return strconv.FormatUint(uint64(m.lastRun.Add(1)), 10) }

// countFailure records that a step has failed with m. The caller holds the lock of the shard.
func (m *message) countFailure(s *Step) {
	if m.stepFailures == nil {
		m.stepFailures = map[*Step]uint16{}
	}
	m.stepFailures[s] = saturatingInc(m.stepFailures[s])
}

// isRunning reports whether the workflow of m has not ended.
func (m *message) isRunning() bool {
	m.shard.mu.Lock()
	defer m.shard.mu.Unlock()
	return !m.ended
}

// admitProducer reports whether m, which has a record, is running. If so, the record does not end before the caller has
// passed it to Step.enterProducer.
func (m *message) admitProducer() bool {
	m.shard.mu.Lock()
	defer m.shard.mu.Unlock()
	if !m.ended {
		m.record.starting.Add(1)
	}
	return !m.ended
}

// open reports to the plugins that s begins m, and lists m, so that other steps find it by its id. It returns the
// message's context. Without a ledger, open also limits the list.
func (s *Step) open(ctx context.Context, m *message) (context.Context, Span) {
	p := s.profiler
	sh := p.shard(m.id)
	sh.lock()

	isRepeated := sh.open[m.id] != nil
	s.initMessage(ctx, sh, m)
	if m.record == nil && p.open.Load() >= int64(p.cfg.Open) {
		m.ended = true
		m.mute = true
		sh.unreported++
		sh.mu.Unlock()
		return &m.scope, Span{}
	}

	if isRepeated {
		sh.repeated++
	}
	if !isRepeated || (m.record != nil && m.record.err == nil) {
		sh.open[m.id] = m
	}
	return &m.scope, m.start()
}

// openApart is like open, but does not list m. It is for a delivery, whose steps find it only in their context.
func (s *Step) openApart(ctx context.Context, m *message) (context.Context, Span) {
	sh := s.profiler.shard(m.id)
	sh.lock()
	s.initMessage(ctx, sh, m)
	return &m.scope, m.start()
}

// initMessage completes a new message that s begins. The caller holds sh.mu.
func (s *Step) initMessage(ctx context.Context, sh *shard, m *message) {
	sh.flight++
	m.shard = sh
	m.workflow = s
	m.flight = sh.flight
	m.began = time.Since(s.profiler.base)
	m.scope = scope{Context: ctx, message: m, order: 1}

	m.attempt = saturatingInc(sh.failed[m.id])
	if a := m.delivered; a != nil && a.ordinal > 0 {
		m.attempt = uint16(min(a.ordinal, math.MaxUint16))
	}
}

// start returns the span of the step that begins m. It releases the lock of the shard, which the caller holds.
func (m *message) start() Span {
	sh := m.shard
	sh.profiler.open.Add(1)

	r := sh.acquire(m.workflow, m, m.id, m.began)
	r.event.Attempt = m.attempt
	sp := Span{run: r, seq: r.seq}
	n := r.start(m.detail)
	if n == 0 {
		m.mute = true
		sh.unreported++
	}
	sh.mu.Unlock()

	sh.profiler.wakeRun(n, sh.limit)
	return sp
}

// join reports to the plugins that s begins within m, and returns the context for the steps inside s. m is nil outside
// of any workflow. The plugins see no message either if m belongs to another profiler.
//
// The span is the zero value if m has ended.
func (s *Step) join(ctx context.Context, m *message, parent uint32, id string) (context.Context, Span) {
	p := s.profiler
	at := time.Since(p.base)

	var own *message
	var sh *shard
	switch {
	case m == nil:
		sh = p.shard(id)
	case m.shard.profiler != p:
		id = m.id
		sh = p.shard(id)
	default:
		id = m.id
		own = m
		sh = m.shard
	}

	sh.lock()
	if own != nil && own.ended {
		sh.countIgnored(own)
		sh.mu.Unlock()
		return ctx, Span{}
	}

	r := sh.acquire(s, own, id, at)
	if own != nil {
		r.event.Parent = parent
		parent = r.event.Order
	}
	sp := Span{run: r, seq: r.seq}
	n := r.start(nil)
	sh.mu.Unlock()
	p.wakeRun(n, sh.limit)

	opensScope := s.nest || s.fenced || s.kind == Workflow
	if m != nil && opensScope {
		ctx = &scope{Context: ctx, message: m, order: parent}
	}
	return ctx, sp
}

// findOpen returns the listed message with this id, or nil. It also searches the other profilers of this program that
// report to the same instance.
func (p *Profiler) findOpen(id string) *message {
	if id == "" {
		return nil
	}
	if m := p.listed(id); m != nil || p.failover == nil {
		return m
	}

	for _, other := range connectedProfilers() {
		if other != p && p.sharesMessagesWith(other) {
			if m := other.listed(id); m != nil {
				return m
			}
		}
	}
	return nil
}

// listed returns the message of this profiler that has the id and is listed, or nil.
func (p *Profiler) listed(id string) *message {
	sh := p.shard(id)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	return sh.open[id]
}

// Running is called by the instance, and programs do not need it. It reports whether a workflow is processing the
// message with the given id. It leaves out [Step.Deliver].
func (p *Profiler) Running(id string) bool { return p != nil && p.listed(id) != nil }
