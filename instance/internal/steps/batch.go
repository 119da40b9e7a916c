package steps

import (
	"cmp"
	"context"
	"slices"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// batch is the reports of one request. Its starts share a commit, and so do the ends of its workflows. A report counts
// as taken only once it is committed, because the program then publishes, or acknowledges its message.
type batch struct {
	tracker  *Tracker
	list     []admin.Step
	answer   *admin.StepsAnswer
	recorded int // how many reports of list are recorded, which is more than answer.Taken after a failed commit

	starts, ends []*commit // These have not been awaited yet.
}

// take records the reports until one fails, and waits for their commits.
func (b *batch) take(ctx context.Context) (err error) {
	for b.recorded < len(b.list) && err == nil {
		err = b.recordNext(ctx)
	}

	err = cmp.Or(b.awaitStarts(ctx), err)
	if failure := b.tracker.awaitEnds(ctx, b.ends); failure != nil {
		b.stopAt(b.ends[0].report)
		return failure
	}
	return err
}

// recordNext records one more report.
func (b *batch) recordNext(ctx context.Context) error {
	st := &b.list[b.recorded]
	if b.needsStarts(st) {
		if err := b.awaitStarts(ctx); err != nil {
			return err
		}
	}

	isAwaited := !st.IsQueued && !hasRun(b.list[b.recorded:])
	c, err := b.tracker.record(st, isAwaited, b.answer)
	switch {
	case err != nil:
		return err
	case c != nil && beginsWorkflow(st): // It is a duplicate, which is refused once its record is committed.
		if err := b.repeatStart(ctx, st, b.tracker.await(ctx, c)); err != nil {
			return err
		}
	case c != nil && st.Phase == admin.StepStarted:
		b.starts = append(b.starts, c)
	case c != nil:
		b.ends = append(b.ends, c)
	}

	b.recorded++
	b.answer.Taken++
	return nil
}

// needsStarts reports whether the starts so far have to be committed before st is recorded. That is so if st may end
// one of them, or would count as a second publish when it is sent again.
func (b *batch) needsStarts(st *admin.Step) bool {
	if beginsWorkflow(st) {
		return slices.ContainsFunc(b.starts, func(c *commit) bool { return c.report.ID == st.ID })
	}
	return st.Kind == admin.StepWorkflow || (st.Kind == admin.StepProducer && st.Phase != admin.StepStarted)
}

// awaitStarts waits for the commit of the starts so far, and returns the answer to the first that fails.
func (b *batch) awaitStarts(ctx context.Context) error {
	starts := b.starts
	b.starts = nil
	if len(starts) == 0 {
		return nil
	}

	_ = b.tracker.await(ctx, starts...) // Each has its own error.
	for _, c := range starts {
		if err := b.repeatStart(ctx, c.report, c.err); err != nil {
			b.stopAt(c.report)
			return err
		}
	}
	return nil
}

// repeatStart returns the answer to a start whose wait has ended with err. While the request allows more time than the
// ledger has waited, it records the start again.
func (b *batch) repeatStart(ctx context.Context, st *admin.Step, err error) error {
	for mayWaitLonger(ctx, err) {
		c, refusal := b.tracker.record(st, true, b.answer)
		if c == nil {
			return refusal
		}
		err = b.tracker.await(ctx, c)
	}
	return err
}

// stopAt makes the program send a report of the list again, and all that follow it.
func (b *batch) stopAt(st *admin.Step) {
	for i := range b.answer.Taken {
		if &b.list[i] == st {
			b.answer.Taken = i
			return
		}
	}
}

// hasRun reports whether a list begins with the start of a producer, and also has its end. Such a producer has run
// before the request was sent, so a refusal would only hide its publish.
func hasRun(list []admin.Step) bool {
	start := &list[0]
	if start.Kind != admin.StepProducer || start.Phase != admin.StepStarted {
		return false
	}

	return slices.ContainsFunc(list[1:], func(st admin.Step) bool {
		return st.ID == start.ID && nameOf(&st) == nameOf(start) && st.Phase != admin.StepStarted
	})
}
