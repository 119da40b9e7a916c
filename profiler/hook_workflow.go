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
// For a refused message, Do and Begin return a [DuplicateError]. A message counts as being processed while a fenced
// step of its failed attempt runs. If the profiler lacks the plugin failover, the workflow refuses every message.
// The cluster remembers a completed message for seven days, as far as its memory allows; see [Remember].
//
// On a step that is no workflow, Once only logs a warning. To skip a step that has succeeded, use [Effect].
// [Step.Deliver] skips a done message without this option.
func Once() StepOption { return func(s *Step) { s.repetition = duplicate } }

// Again makes a workflow process a message again that it has completed. It is for a program that repeats an id on
// purpose, such as a nightly job with one id, or a consumer whose id is a customer's number. A message that its source
// delivers twice is then published twice, so prefer [Once] and an id for each piece of work.
//
// A workflow needs one of these two options to publish. Without either, its first producer is refused, and the message
// fails. A workflow that has only services needs none, and neither does [Step.Deliver].
func Again() StepOption { return func(s *Step) { s.repetition = newWork } }

// repetition says what a repeated id means to a workflow.
type repetition uint8

const (
	undeclared repetition = iota
	duplicate             // Once
	newWork               // Again
)

// undeclaredError returns the error for a workflow that has tried to publish without Once or Again.
func undeclaredError(workflow string) error {
	return fmt.Errorf("the workflow %.64q does not declare what a repeated id means; add profiler.Once() if an id "+
		"that is done must not be published again, or profiler.Again() if the program repeats ids on purpose "+
		"(for weave, add the word once or again)", workflow)
}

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
	case s.refusesDuplicates() && !p.hasLedger():
		return ctx, Span{}, fmt.Errorf("profiler: the workflow %.64q has Once, but cannot recognise a duplicate: %w, "+
			"or in a test with package profilertest", s.name, errNoLedger)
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

	inner, sp := s.open(ctx, m)
	if m.record == nil {
		return inner, sp, nil
	}

	sp.run.entry = entry{record: m.record, endsMessage: true}
	if !s.fenced {
		return inner, sp, nil
	}
	m.admitProducer() // The message cannot have ended, because only this call has its span.
	return s.enterProducer(inner, sp, m, id)
}

// refusesDuplicates reports whether the option Once applies to s.
func (s *Step) refusesDuplicates() bool { return s.repetition == duplicate && s.kind == Workflow }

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
