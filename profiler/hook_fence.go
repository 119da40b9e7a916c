package profiler

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/stream"
)

// Errors of a step made with [Fence]. Callers can compare them with errors.Is.
var (
	ErrNoID  = errors.New("profiler: a step with Fence was refused: its message has no id")
	ErrEnded = errors.New("profiler: a step with Fence was refused: the processing of its message has already ended")
)

var errFenceWithoutLedger = fmt.Errorf("profiler: a step with Fence was refused: %w", errNoLedger)

// Fence ties a step to the master's lease. Its context ends when this instance is no longer sure to be master, when an
// operator cancels its message, after its [Timeout], and with the step itself; see also [Lease].
//
// A fenced step of any kind counts as a producer, and never runs without a committed start. Outside of any workflow it
// is therefore recorded as a message of its own. It is refused with [ErrNoID] if it has no id then, and with [ErrEnded]
// if the workflow of its message has returned. It is also refused if the profiler lacks the plugin failover.
//
// In a cluster without a quorum, a fenced step is refused while no slave is in sync, unless it also has [Alone].
//
// If the step's argument has an id of its own, that id is done when the step has succeeded, so [Dedupe] skips it.
func Fence() StepOption { return func(s *Step) { s.fenced = true } }

// Alone lets a step made with [Fence] run on a master without a quorum that has no slave in sync, as a plain producer
// does. Its start is then only on that master's disk, so a master that is elected while this machine is away does not
// know of the step.
func Alone() StepOption { return func(s *Step) { s.alone = true } }

// Fenced is called by the adapters, and programs do not need it. It reports whether the step was made with [Fence].
func (s *Step) Fenced() bool { return s != nil && s.fenced }

// enterUnhosted begins a fenced step that no running workflow can record. m is the message that it would belong to, or
// nil.
func (s *Step) enterUnhosted(ctx context.Context, m *message, id string) (context.Context, Span, error) {
	switch {
	case !s.profiler.hasLedger():
		return ctx, Span{}, errFenceWithoutLedger
	case m != nil:
		return ctx, Span{}, ErrEnded
	case id == "":
		return ctx, Span{}, ErrNoID
	}
	return s.enterMessage(ctx, id, nil)
}

// fence returns the context for a fenced step that has begun at the given time, and the function that ends it.
func (s *Step) fence(ctx context.Context, began time.Time) (context.Context, context.CancelCauseFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	if s.timeout <= 0 {
		return ctx, cancel
	}

	ctx, stopTimer := context.WithDeadline(ctx, began.Add(s.timeout))
	return ctx, func(cause error) {
		cancel(cause)
		stopTimer()
	}
}

// fenceWithLease is like fence for a producer of r, whose context also ends with the lease, or when the ledger
// interrupts the message. It returns the function for entry.release.
func (s *Step) fenceWithLease(
	ctx context.Context, began time.Time, r *recording, run string,
) (_ context.Context, release func(hasFailed bool)) {
	ctx, cancel := s.fence(ctx, began)
	ctx = &lease{Context: ctx, until: r.until, expire: func() { cancel(errPermissionExpired) }, began: began}
	stopRenewing := r.keepLease()

	r.mu.Lock()
	defer r.mu.Unlock()
	if r.fenced == nil {
		r.fenced = map[string]context.CancelCauseFunc{}
	}
	r.fenced[run] = cancel

	return ctx, func(hasFailed bool) {
		isInterrupted := hasFailed && ctx.Err() != nil && isInterruption(context.Cause(ctx))
		stopRenewing()
		cancel(nil)
		r.endFenced(run, isInterrupted)
	}
}

// isInterruption reports whether the cluster has ended a context with this cause.
func isInterruption(cause error) bool { return errors.As(cause, new(interruption)) }

// interrupt ends the contexts of the running fenced steps. The ledger calls it at a cancel, and at the end of a term.
func (r *recording) interrupt(why error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, cancel := range r.fenced {
		cancel(interruption{why})
	}
}

// endFenced records that a fenced step has ended. If its workflow has failed before, the last one ends the message.
func (r *recording) endFenced(run string, isInterrupted bool) {
	r.mu.Lock()
	delete(r.fenced, run)
	r.isInterrupted = isInterrupted
	end := r.delayedEnd
	r.delayedEnd = nil
	r.mu.Unlock()

	if end != nil {
		_ = r.end(*end) // The source of the message has received a failure already.
	}
}

// keepLease has an instance in another process renew r.until up to the call of stop. The renewals for the message do
// not suffice, because a fenced step may outlive its workflow.
func (r *recording) keepLease() (stop func()) {
	remote := r.caller.Remote
	if remote == nil {
		return func() {}
	}

	calls, err := stream.OpenCalls(r.profiler.failover.instance.socket)
	if err != nil { // The instance is gone, so the lease has to expire.
		return func() {}
	}

	tenant := &fencedTenant{remote}
	calls.JoinLease(tenant, 0, remote.Until())
	return func() { calls.LeaveLease(tenant) }
}

// fencedTenant passes the renewals of the lease to a Remote, for as long as a fenced step runs.
type fencedTenant struct{ *ledger.Remote }

// Exclude implements [stream.Tenant]. The lease then expires.
func (*fencedTenant) Exclude() {}
