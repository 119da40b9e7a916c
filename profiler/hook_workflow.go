package profiler

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
)

// Once makes a workflow refuse a message that it has completed, or that is being processed. A message that has failed,
// that a previous master left unfinished, or that only other workflows have completed, is accepted. A plugin can
// declare further messages done, with a method Completed(workflow, id string) bool, or else Seen(id string) bool.
//
// For a refused message, Do returns a [DuplicateError], and Begin returns a context that is cancelled with
// this error; see [Duplicate]. A message counts as being processed while a fenced step of its failed attempt runs.
// The cluster remembers a completed message for seven days, as far as its memory allows; see [Remember].
//
// On a step that is no workflow, Once only logs a warning. To skip a step that has succeeded, use [Effect].
// [Step.Deliver] skips a done message without this option.
func Once() StepOption { return func(s *Step) { s.once = true } }

// Duplicate returns the reason if Begin refused a message because it is a duplicate, and otherwise nil. ctx
// is the context that Begin returned.
func Duplicate(ctx context.Context) *DuplicateError {
	e, _ := errors.AsType[*DuplicateError](context.Cause(ctx))
	return e
}

// warnOfOnce logs that Once is ignored, once for each name. A program may create its steps anew for each message.
func (p *Profiler) warnOfOnce(s *Step) {
	if _, warned := p.warnedOfOnce.LoadOrStore(s.name, nil); warned {
		return
	}
	p.warn("profiler: Once has no effect on the step " + s.name + ", which is no workflow; " +
		"to skip a step that has succeeded, use profiler.Effect")
}

// enterWorkflow begins a message. A workflow that runs within another one of the same message is a step of that one.
func (s *Step) enterWorkflow(ctx context.Context, id string, payload []byte) (context.Context, Span, error) {
	if around := s.enclosingScope(ctx, id); around != nil {
		if inner, sp, isInner, err := s.enterInner(ctx, around.message, id); isInner {
			return inner, sp, err
		}

		id = around.message.id
		if r := around.message.record; r != nil {
			r.open.Wait() // Until then, the ledger would refuse the id as being processed.
		}
	}
	return s.enterMessage(ctx, s.profiler.idOrNew(id), payload)
}

// enterMessage begins a message whose first step is s. That is a workflow, or a fenced step outside of any workflow.
func (s *Step) enterMessage(ctx context.Context, id string, payload []byte) (context.Context, Span, error) {
	p := s.profiler
	switch {
	case s.fenced && !p.hasLedger():
		return ctx, Span{}, errFenceWithoutLedger
	case s.refusesDuplicates() && s.isDoneForPlugin(id):
		return ctx, Span{}, &DuplicateError{ID: id, Done: true}
	}

	m := &message{id: id, detail: p.copyPayload(payload)}
	if p.hasLedger() {
		var err error
		if m.record, err = s.beginRecord(ctx, id, m.payload()); err != nil {
			return ctx, Span{}, err
		}
		m.record.open.Add(1)
	}

	inner, sp, err := s.open(ctx, m)
	if err != nil || m.record == nil {
		return inner, sp, err
	}

	sp.run.entry = entry{record: m.record, endsMessage: true}
	if !s.fenced {
		return inner, sp, nil
	}
	m.admitProducer() // The message cannot have ended, because only this call has its span.
	return s.enterProducer(inner, sp, m, id)
}

// refusesDuplicates reports whether the option Once applies to s.
func (s *Step) refusesDuplicates() bool { return s.once && s.kind == Workflow }

// isDoneForPlugin reports whether a plugin without a ledger says that the workflow has completed the message.
func (s *Step) isDoneForPlugin(id string) bool {
	return slices.ContainsFunc(s.profiler.queues, func(q *pluginQueue) bool {
		if q.hasLedger {
			return false
		}

		switch known := q.plugin.(type) {
		case interface {
			Completed(workflow, id string) bool
		}:
			return known.Completed(s.name, id)
		case interface{ Seen(id string) bool }:
			return known.Seen(id)
		}
		return false
	})
}

// idOrNew returns id, or a new one if it is empty.
func (p *Profiler) idOrNew(id string) string {
	if id != "" {
		return id
	}
	return p.unnamedPrefix + strconv.FormatUint(p.unnamed.Add(1), 10)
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
