package profiler

import (
	"context"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
)

// A workflow inside another one of the same message counts as a service. If both are woven, the message stays in flight
// until both have ended, because the inner one may run in a goroutine that outlives the outer one.

// postponedEnd is the end of a workflow that has returned before its inner workflows.
type postponedEnd struct {
	span  Span
	phase Phase
	text  string
}

// enterInner begins a workflow as a step of m. If m has ended, it does nothing, and isInner is false.
func (s *Step) enterInner(
	ctx context.Context, m *message, id string,
) (_ context.Context, _ Span, isInner bool, _ error) {
	isRecorded := m.record != nil && m.record.err == nil
	prolongs := isRecorded && s.isWovenIn(ctx) && m.workflow.isWovenIn(m.scope.Context)

	m.shard.mu.Lock()
	isInner = !m.ended
	if isInner && prolongs {
		m.innerWorkflows++
	}
	m.shard.mu.Unlock()
	if !isInner {
		return ctx, Span{}, false, nil
	}

	ctx, sp, err := s.enterStep(ctx, id)
	if prolongs { // A woven workflow is never fenced, and m cannot have ended, so the span is not the zero value.
		sp.run.entry.prolongs = m
	}
	return ctx, sp, true, err
}

// isWovenIn reports whether woven code has passed ctx to s. Such code declares itself with this key.
func (s *Step) isWovenIn(ctx context.Context) bool { return !s.fenced && ctx.Value((*Step)(nil)) == s }

// postponeEnd keeps the outcome of a workflow for the last of its inner ones. It returns an error if what the message
// has published cannot be committed. It releases the lock of the shard, which the caller holds.
func (r *run) postponeEnd(phase Phase, text string) error {
	m := r.message
	r.seq++ // The caller's span has ended.
	m.postponed = &postponedEnd{span: Span{run: r, seq: r.seq}, phase: phase, text: text}
	r.shard.mu.Unlock()

	if phase != Completed || !m.record.hasProducer.Load() {
		return nil
	}
	if _, err := m.record.caller.Call(&call.Commit{}); err != nil {
		return unrecorded(m.id, err)
	}
	return nil
}

// endInner notes the end of an inner workflow, which has completed if failure is empty. If the outer one has returned
// before, a failure becomes that of the message, and the last inner workflow ends the message.
func (m *message) endInner(failure string) error {
	m.shard.mu.Lock()
	m.innerWorkflows--
	end := m.postponed
	if end != nil && end.phase == Completed && failure != "" {
		end.phase = Failed
		end.text = failure
	}
	if end == nil || m.innerWorkflows > 0 {
		m.shard.mu.Unlock()
		return nil
	}

	m.postponed = nil
	m.shard.mu.Unlock()
	return end.span.finish(end.phase, end.text, outcomeKnown)
}
