package profiler

import (
	"context"
	"fmt"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
)

// This file decides to which message a service or a producer belongs. The argument of such a step may have an id of its
// own, which is called a parcel, after the example of an order whose workflow ships parcels.

// enterStep begins a step that does not begin a message, unless it is fenced and has none.
func (s *Step) enterStep(ctx context.Context, id string) (context.Context, Span, error) {
	m, parent := s.messageOf(ctx, id)
	isRecorded := m != nil && m.record != nil

	if isRecorded && s.publishes() {
		if inner, sp := s.joinAsProducer(ctx, m, parent); sp.run != nil {
			return s.enterProducer(inner, sp, m, id)
		}
		if id != "" && id != ID(ctx) { // The message has ended since it was chosen, so choose again.
			return s.enterStep(ctx, id)
		}
	}
	if s.fenced {
		return s.enterUnhosted(ctx, m, id)
	}
	if s.publishes() && ctx.Err() != nil && ctx.Value(refusedWorkflowKey{}) != nil {
		why := context.Cause(ctx)
		return ctx, Span{}, fmt.Errorf("profiler: the producer %.64q is refused with its workflow: %w", s.name, why)
	}

	ctx, sp := s.join(ctx, m, parent, id)
	if isRecorded && sp.run != nil && !s.publishes() {
		sp.run.entry = entry{record: m.record, run: m.nextRun()}
		m.record.beginStep(s, sp.run.entry.run)
	}
	return ctx, sp, nil
}

// publishes reports whether the ledger records s as a producer.
func (s *Step) publishes() bool { return s.kind == Producer || s.fenced }

// messageOf returns the message to which a step with this id belongs, and the Event.Order of its parent. That is the
// message in ctx, unless id names another running one. The result is nil for a step outside of any workflow.
func (s *Step) messageOf(ctx context.Context, id string) (_ *message, parent uint32) {
	around := s.enclosingScope(ctx, "")
	if around != nil && (id == "" || id == around.message.id) {
		return around.message, around.order
	}

	if m := s.profiler.findOpen(id); m != nil && m.workflow.stored == s.stored {
		return m, 1
	}

	mayHaveParcel := (s.kind == Producer || s.kind == Service) && !s.stored
	isInHook := around != nil && !around.message.workflow.stored
	if mayHaveParcel && isInHook && around.message.isRunning() {
		return around.message, around.order
	}
	return nil, 0
}

// joinAsProducer is like join for a producer of a message with a record. Unless the span is the zero value, because the
// message has ended, the caller has to pass it to enterProducer.
func (s *Step) joinAsProducer(ctx context.Context, m *message, parent uint32) (context.Context, Span) {
	if !m.admitProducer() {
		return ctx, Span{}
	}

	ctx, sp := s.join(ctx, m, parent, m.id)
	if sp.run == nil {
		m.record.starting.Done()
	}
	return ctx, sp
}

// enterProducer waits until the start of a producer is committed, after m has admitted it. id is that of its argument.
// sp is its span, which ends if the producer is refused.
func (s *Step) enterProducer(ctx context.Context, sp Span, m *message, id string) (context.Context, Span, error) {
	ctx, err := s.requestPermission(ctx, &sp.run.entry, m, id)
	m.record.starting.Done()

	if err != nil {
		err = fmt.Errorf("profiler: the producer %.64q does not run: %w", s.name, err)
		sp.fail(Failed, textOf(err))
		return ctx, Span{}, err
	}
	return ctx, sp, nil
}

// requestPermission returns the context for a producer whose start is committed, and notes that start in e.
func (s *Step) requestPermission(ctx context.Context, e *entry, m *message, id string) (context.Context, error) {
	began := time.Now()
	r := m.record
	run := m.nextRun()
	var parcel string
	if id != m.id && s.profiler.canRecord(id) {
		parcel = id
	}

	err := r.beginProducer(s, run, parcel)
	if err != nil {
		return ctx, err
	}

	e.record = r
	if s.fenced {
		e.parcel = parcel
		ctx, e.release = s.fenceWithLease(ctx, began, r, run)
		if ctx.Err() != nil {
			r.post(&call.PublishEnd{Delivery: r.number, Outcome: call.Withdrawn, Run: run, Parcel: e.parcel})
			return ctx, context.Cause(ctx)
		}
	}

	e.run = run
	e.isProducer = true
	return ctx, nil
}

// enterStored begins a step made with Stored, which only the plugins see. An instance passes the context ledger.Apart
// for a message that runs in its command.
func (s *Step) enterStored(ctx context.Context, id string, payload []byte) (context.Context, Span) {
	p := s.profiler
	if ctx == ledger.Apart {
		return s.openApart(ctx, &message{id: id, detail: p.copyPayload(payload)})
	}

	if s.kind == Workflow && s.enclosingScope(ctx, id) == nil {
		return s.open(ctx, &message{id: p.idOrNew(id), detail: p.copyPayload(payload)})
	}

	m, parent := s.messageOf(ctx, id)
	return s.join(ctx, m, parent, id)
}
