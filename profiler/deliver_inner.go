package profiler

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/ledger"
)

// This file creates the profiler's message for a delivery, and lets the steps of Step.Do, Step.Begin, Wrap and package
// weave run inside that delivery. Such steps have their usual events. They are reported to the ledger, which owns the
// message's record, and not to the plugin failover.

var errNoEffect = errors.New("profiler: a step made with Fence would run again with each delivery of its message; " +
	"call it inside profiler.Effect")

// openApart begins the workflow of a delivery as a message that is not listed in shard.open. It stays apart from
// another workflow with the same id, which has a record of its own. The attempt is nil if the delivery runs in a
// command, and the instance only passes its events to its own plugins.
func (s *Step) openApart(ctx context.Context, id string, a *attempt) (context.Context, Span) {
	p := s.profiler
	sh := p.shard(id)
	at := time.Since(p.base)

	sh.lock()
	sh.flight++
	m := &message{shard: sh, id: id, workflow: s, flight: sh.flight, began: at, runs: 1, delivered: a}
	m.attempt = saturatingInc(sh.failed[id])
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

// attemptAround returns the delivery to which this run of s belongs, or nil. A step belongs to the delivery in ctx
// whatever its id is, but a workflow with another id begins a message of its own.
func (s *Step) attemptAround(ctx context.Context, id string) *attempt {
	c := s.enclosingScope(ctx, "")
	if c == nil || c.message.delivered == nil || s.stored {
		return nil
	}
	ownID := id != "" && id != c.message.id
	if ownID && (s.kind == Workflow || c.message.delivered.hasEnded()) {
		return nil
	}
	return c.message.delivered
}

// enter reports the start of a step inside the delivery, as [Step.enter] does outside of one. After an error the step
// must not run. A step made with Fence may run only inside an effect.
func (a *attempt) enter(ctx context.Context, s *Step) (context.Context, Span, error) {
	if s.fenced && !a.inEffect(ctx) {
		return ctx, Span{}, errNoEffect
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
	kind := s.kind
	if kind < Channel || kind > Producer {
		kind = Service
	}

	name := cmp.Or(ledger.Cut(s.name, ledger.MaxName), "unnamed")
	a.post(ledger.Call{Op: ledger.OpStep, Mode: strings.ToLower(kind.String()), Step: name, Run: runOf(r.event.Order)})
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

// coveredByEffect reports whether a fenced step can run without the permission of f. It can if f stores the message,
// because f has then permitted the effect that contains the step.
func coveredByEffect(ctx context.Context, f Fencer) bool {
	if c := scopeOf(ctx); c == nil || c.message.delivered == nil {
		return false
	}

	_, remote := f.(*failover)
	pl, _ := f.(Plugin)
	return remote || ledgerOf(pl) != nil
}
