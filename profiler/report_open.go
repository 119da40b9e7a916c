package profiler

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/delivery"
	"github.com/interlok-ha/interlok-ha/internal/ledger"
)

// open starts a workflow for the message with the given id, and returns the message's context. The message
// may already be in another workflow. If too many messages are in flight, open returns ErrUntold and does not
// report the workflow to the plugins.
func (s *Step) open(ctx context.Context, id string, payload []byte, at time.Duration) (context.Context, Span, error) {
	p := s.profiler
	around := s.enclosingScope(ctx, id)
	if around != nil {
		id = around.message.id
	} else if id == "" {
		id = p.unnamedPrefix + strconv.FormatUint(p.unnamed.Add(1), 10)
	}

	detail := p.copyPayload(payload)
	sh := p.shard(id)
	once := s.once && around == nil
	var from *delivery.Delivery
	if around == nil {
		from = s.claimDelivery(ctx)
	}

	var remote *remoteSpan
	if once {
		var err error
		if remote, err = sh.reserve(ctx, s, id, detail, from); err != nil {
			return ctx, Span{}, err
		}
	}

	sh.lock()
	if once {
		began := sh.reserved[id] // whether a workflow made without Once has begun the message since it was reserved
		delete(sh.reserved, id)
		if began {
			sh.mu.Unlock()
			return ctx, Span{}, remote.abandon(&DuplicateError{ID: id})
		}
	}

	m := sh.open[id]
	again := m != nil
	if !again {
		m = s.newMessage(sh, id, at, from)
		m.detail = detail
		m.scope.Context = ctx
		if m.ended {
			sh.unreported++
			sh.mu.Unlock()
			return &m.scope, Span{}, remote.abandon(ErrUntold)
		}
		m.mute = p.fencersBehind.Load() > 0
	}

	r := sh.acquire(s, m, id, at, s.fenced)
	r.remote = remote
	r.from = from
	// A workflow that runs within another workflow of the same message is a step of that workflow.
	if around != nil && around.message == m {
		r.event.Parent = around.order
	} else {
		r.event.Attempt = saturatingInc(sh.failed[id])

		// Each workflow that is still processing the message counts as an earlier attempt.
		for range m.runs {
			r.event.Attempt = saturatingInc(r.event.Attempt)
		}
		m.runs++
		if again {
			sh.repeated++
		}
	}

	sp := Span{run: r, seq: r.seq}
	n := r.start(detail)
	unreported := n == 0 && !again && !s.fenced
	// Once refuses the next delivery only if the plugins receive the end of this one.
	m.mustReportEnd = m.mustReportEnd || once
	if unreported {
		m.mute = true
		sh.unreported++
	}

	sh.mu.Unlock()
	p.wakeRun(n, sh.limit)

	// The start was dropped, but the message is stored as in flight by a previous master. It would stay so if its end
	// were dropped too.
	if unreported && p.leftInFlight(id) {
		sh.mu.Lock()
		m.mustReportEnd = true
		sh.mu.Unlock()
	}

	if again {
		return &scope{Context: ctx, message: m, order: r.event.Order}, sp, nil
	}
	return &m.scope, sp, nil
}

// leftInFlight reports whether any plugin knows id as a message that a previous master left unfinished.
func (p *Profiler) leftInFlight(id string) bool {
	return slices.ContainsFunc(p.cfg.Plugins, func(pl Plugin) bool {
		known, ok := pl.(interface{ Left(id string) bool })
		return ok && known.Left(id)
	})
}

// resume passes the start of a workflow to each [Resumer].
func (p *Profiler) resume(ctx context.Context, ev *Event) {
	defer func() { _ = recover() }() // a plugin never makes a workflow fail
	for _, r := range p.resumers {
		r.Resume(ctx, *ev)
	}
}

// newMessage creates a message and adds it to sh.open. If too many messages are in flight, it instead returns
// the message marked as ended, and the plugins receive no events for it. The caller holds sh.mu.
func (s *Step) newMessage(sh *shard, id string, at time.Duration, from *delivery.Delivery) *message {
	sh.flight++
	if _, asked := sh.reserved[id]; asked {
		sh.reserved[id] = true
	}

	m := &message{shard: sh, id: id, workflow: s, flight: sh.flight, began: at, attempt: saturatingInc(sh.failed[id])}
	m.scope = scope{message: m, order: 1}
	if p := sh.profiler; p.open.Add(1) > int64(p.cfg.Open) {
		p.open.Add(-1)
		m.ended = true
		m.mute = true
	} else {
		sh.open[id] = m
		m.delivery = from
		m.declare(from.Source())
		sh.mayHaveUnstored = sh.mayHaveUnstored || !s.Stored()
	}
	return m
}

// copyPayload returns a copy of a message's payload, or nil if payloads are not kept or this one is too long.
func (p *Profiler) copyPayload(payload []byte) *Detail {
	if !p.cfg.Payload || len(payload) == 0 {
		return nil
	}

	if len(payload) > p.cfg.MaxPayload {
		if p.oversizedPayloads.Add(1) == 1 {
			p.cfg.Log(fmt.Sprintf("profiler: a payload of %d bytes is not kept, because the limit is %d bytes; "+
				"further ones are only counted", len(payload), p.cfg.MaxPayload))
		}
		return nil
	}
	return &Detail{Payload: bytes.Clone(payload)}
}

// Once makes a workflow refuse a message that it has completed, or that this process is still processing. A message
// that failed, that a previous master left unfinished, or that only other workflows have completed, is accepted.
//
// To find out whether a message is done, the profiler calls Completed(workflow, id string) bool, or else
// Seen(id string) bool, on each plugin that has such a method, such as "failover". If the caller's context ends
// during that check, the message is refused as if it were still being processed.
//
// For a refused message, Do returns a [DuplicateError], and Begin returns a context that is cancelled with
// this error; see [Duplicate]. A message counts as being processed while a fenced step of its failed attempt runs.
//
// On a step that is no workflow, Once only logs a warning. To skip a step that has succeeded, use [Effect].
//
// A new program uses [Step.Deliver] instead, which skips a done message without this option.
func Once() StepOption { return func(s *Step) { s.once = true } }

// Duplicate returns the reason if Begin refused a message because it is a duplicate, and otherwise nil. ctx
// is the context that Begin returned.
func Duplicate(ctx context.Context) *DuplicateError {
	e, _ := errors.AsType[*DuplicateError](context.Cause(ctx))
	return e
}

// reserve is the duplicate check of a workflow made with Once. It reserves the id for that workflow, or returns a
// DuplicateError if the message is done or being processed. It calls plugins, so the caller must not hold sh.mu. An
// instance in another process checks and begins the workflow in one request; remote is then the span of that workflow.
func (sh *shard) reserve(
	ctx context.Context, s *Step, id string, d *Detail, from *delivery.Delivery,
) (remote *remoteSpan, _ error) {
	sh.mu.Lock()
	if _, asked := sh.reserved[id]; asked || sh.open[id] != nil || sh.hasLingeringStep(id) {
		sh.mu.Unlock()
		return nil, &DuplicateError{ID: id}
	}

	sh.reserved[id] = false
	sh.mu.Unlock()

	// The plugins receive events with a delay, and can recognise a done message only once they have its end. Without
	// Run there is nothing to wait for.
	err := sh.awaitEnd(ctx, id)
	if errors.Is(err, ErrNotRunning) {
		err = nil
	} else if err != nil {
		err = uncheckedDuplicate(id, err)
	}

	// This check comes first, so that the check for completion below sees a delivery that ends meanwhile.
	if err == nil && isBeingDelivered(sh.profiler.deliveries.ledger, s.name, id) {
		err = &DuplicateError{ID: id}
	}

	for _, pl := range sh.profiler.cfg.Plugins {
		if err == nil && !from.Source().Revoked && completed(pl, s.name, id, from.Source().Stamp) {
			err = &DuplicateError{ID: id, Done: true}
		}
	}

	if err == nil {
		remote, err = sh.profiler.failover.beginOnce(ctx, s, id, d, from)
	}

	if err != nil {
		sh.mu.Lock()
		delete(sh.reserved, id)
		sh.mu.Unlock()
	}
	return remote, err
}

// isBeingDelivered reports whether Deliver is processing a message, or still has to undo it. The ledger may be nil.
func isBeingDelivered(l *ledger.Ledger, workflow, id string) bool {
	return l != nil && (l.Delivers(workflow, id) || l.OwesUndo(workflow, id))
}

// uncheckedDuplicate returns the error for a message whose duplicate check has failed with the given cause. The message
// may be done or in progress elsewhere, so the error wraps a DuplicateError, and a caller of Begin refuses it too.
func uncheckedDuplicate(id string, cause error) error {
	return fmt.Errorf("the check for duplicates did not finish, so the profiler assumes that %w: %w",
		&DuplicateError{ID: id}, cause)
}

// completed reports whether a plugin has recorded that the workflow has completed the message.
func completed(pl Plugin, workflow, id, stamp string) bool {
	if store := storeOf(pl); store != nil && stamp != "" {
		return store.Completed(workflow, id, stamp)
	}

	switch known := pl.(type) {
	case *failover: // the instance decides when the workflow begins
	case interface {
		Completed(workflow, id string) bool
	}:
		return known.Completed(workflow, id)
	case interface{ Seen(id string) bool }:
		return known.Seen(id)
	}
	return false
}
