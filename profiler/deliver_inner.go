package profiler

import (
	"cmp"
	"context"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/ledger"
)

// This file creates the profiler's message for a delivery, and lets the steps of Step.Do, Step.Begin, Wrap and package
// weave run inside that delivery. Such steps have their usual events. They are reported to the ledger, which owns the
// message's record, and not to the plugin failover.

// openApart reports the start of a delivery to the plugins, and returns its context and its span. The new message is
// not added to shard.open, so it is never merged with another workflow that has the same id and a record of its own.
//
// An instance also calls openApart for a delivery that runs in its command, only to pass the events to its own plugins.
// The attempt is then nil.
func (s *Step) openApart(ctx context.Context, id string, a *attempt) (context.Context, Span) {
	p := s.profiler
	sh := p.shard(id)
	at := time.Since(p.base)

	sh.lock()
	sh.flight++
	m := &message{shard: sh, id: id, workflow: s, flight: sh.flight, began: at, runs: 1, delivered: a}
	m.attempt = saturatingInc(sh.failed[id])
	if a != nil && a.ordinal > 0 {
		m.attempt = uint16(min(a.ordinal, math.MaxUint16))
	}
	m.scope = scope{Context: ctx, message: m, order: 1}
	p.open.Add(1)

	r := sh.acquire(s, m, id, at, false)
	r.event.Attempt = m.attempt
	sp := Span{run: r, seq: r.seq}
	n := r.start(nil)
	m.mute = n == 0
	sh.mu.Unlock()

	p.wakeRun(n, sh.limit)
	return &m.scope, sp
}

// attemptAround returns the delivery to which this run of s belongs, or nil. Normally that is the delivery in ctx,
// whatever the given id is. But if the id differs from the delivery's, the step does not belong to it in two cases: if
// the step is a workflow, which begins a message of its own, and if the delivery has ended.
func (s *Step) attemptAround(ctx context.Context, id string) *attempt {
	c := s.enclosingScope(ctx, "")
	if c == nil || c.message.delivered == nil || s.stored {
		return nil
	}

	a := c.message.delivered.runIn(ctx)
	ownID := id != "" && id != c.message.id
	if ownID && (s.kind == Workflow || a.hasEnded()) {
		return nil
	}
	return a
}

// enter reports the start of a step inside the delivery, as [Step.enter] does outside of one. After an error the step
// must not run.
func (a *attempt) enter(ctx context.Context, s *Step) (context.Context, Span, error) {
	if err := a.checkProducer(ctx, s); err != nil {
		return ctx, Span{}, err
	}

	sp, err := s.join(ctx, "", time.Since(s.profiler.base))
	if err != nil { // the step has outlived the delivery, and is not reported
		return ctx, Span{}, nil
	}

	r := sp.run
	if s.nest || s.fenced || s.kind == Workflow {
		ctx = &scope{Context: ctx, message: r.message, order: r.event.Order}
	}
	if s.fenced {
		fenced, err := sp.fence(ctx)
		if err != nil {
			sp.finish(Failed, textOf(err), outcomeKnown)
			return ctx, Span{}, err
		}
		ctx = fenced
	}

	r.reportedTo = a

	// The ledger accepts only the known kinds, so a step of any other kind is reported as a service.
	kind := s.kind
	if kind < Channel || kind > Producer {
		kind = Service
	}

	name := cmp.Or(ledger.Cut(s.name, ledger.MaxName), "unnamed")
	mode := ledger.Mode(strings.ToLower(kind.String()))
	a.post(ledger.Call{Op: ledger.OpStep, Mode: mode, Step: name, Run: runOf(r.event.Order)})
	return ctx, sp, nil
}

// noteEnd reports the end of a step inside the delivery. It has completed if failure is empty.
func (a *attempt) noteEnd(order uint32, failure string, took time.Duration) {
	c := ledger.Call{Op: ledger.OpStepEnd, Mode: ledger.Completed, Run: runOf(order), Took: took}
	if failure != "" {
		c.Mode = ledger.Failed
		c.Error = ledger.Cut(failure, ledger.MaxError)
	}
	a.post(c)
}

// runOf returns the value of ledger.Call.Run for the step with this Event.Order.
func runOf(order uint32) string { return strconv.FormatUint(uint64(order), 10) }

// coveredByEffect reports whether a fenced step can run without requesting the permission of f. Inside a delivery, a
// fenced step runs only within an Effect. If f is the plugin that stores the delivery, it has already permitted that
// effect, and a second permission is not needed.
func coveredByEffect(ctx context.Context, f Fencer) bool {
	if c := scopeOf(ctx); c == nil || c.message.delivered == nil {
		return false
	}

	_, remote := f.(*failover)
	pl, _ := f.(Plugin)
	return remote || ledgerOf(pl) != nil
}
