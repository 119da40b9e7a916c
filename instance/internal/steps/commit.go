package steps

import (
	"cmp"
	"context"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/apierror"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
)

// commit is a report that is recorded, and that may be answered only after a commit.
type commit struct {
	report  *admin.Step
	session *session
	pending ledger.Pending
	// refusal is the answer after a successful commit. It may be nil.
	refusal error
	// settle is called under Tracker.mu when the wait is over. It may be nil.
	settle func(isCommitted bool) error
	// err is the answer to the report, once the wait is over.
	err error
}

// commitOf returns the commit for a call that the ledger has applied. The caller holds t.mu.
func (t *Tracker) commitOf(st *admin.Step, answer *ledger.Answer) *commit {
	return &commit{report: st, session: t.session, pending: ledger.Pending{Answer: *answer}}
}

// commitAll returns the commit of all reports so far, or nil if nothing is stored. The caller holds t.mu.
func (t *Tracker) commitAll(st *admin.Step) (*commit, error) {
	answer, err := t.session.Apply(new(call.Commit))
	if err != nil || !answer.NeedsCommit() {
		delete(t.uncommitted, st.ID)
		return nil, err
	}
	return t.commitOf(st, &answer), nil
}

// awaitEnds waits for the commit of the ends of workflows, until ctx ends.
func (t *Tracker) awaitEnds(ctx context.Context, ends []*commit) error {
	if len(ends) == 0 {
		return nil
	}

	err := t.await(ctx, ends...)
	for mayWaitLonger(ctx, err) {
		t.mu.Lock()
		again, refusal := t.commitAll(ends[0].report)
		t.mu.Unlock()
		if again == nil {
			return refusal
		}
		err = t.await(ctx, again)
	}

	if err != nil {
		return err
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	for _, c := range ends {
		delete(t.uncommitted, c.report.ID)
	}
	return nil
}

// mayWaitLonger reports whether the ledger has given up on a commit before the request's own time is over.
func mayWaitLonger(ctx context.Context, err error) bool {
	_, isLimited := ctx.Deadline()
	return admin.KindOf(err) == admin.KindTimeout && isLimited && ctx.Err() == nil
}

// await waits until the reports are committed or ctx ends, and returns the answer to the first that fails.
func (t *Tracker) await(ctx context.Context, all ...*commit) (first error) {
	pending := make([]ledger.Pending, len(all))
	for i, c := range all {
		pending[i] = c.pending
	}

	// The ledger's wait takes no context, so it needs a goroutine.
	finished := make(chan struct{})
	go func() {
		defer close(finished)
		all[0].session.Commit(pending)
	}()

	errs := make([]error, len(all))
	select {
	case <-finished:
		for i := range errs {
			errs[i] = pending[i].Err
		}
	case <-ctx.Done():
		for i := range errs {
			errs[i] = ctx.Err()
		}
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	for i, c := range all {
		if c.settle != nil {
			c.err = c.settle(errs[i] == nil)
		}
		c.err = cmp.Or(c.err, t.explain(c.report, errs[i]), c.refusal)
		first = cmp.Or(first, c.err)
	}
	return first
}

// explain adds to the error of a commit what the program has to do. err may be nil.
func (t *Tracker) explain(st *admin.Step, err error) error {
	consequence := "do not acknowledge the message"
	if st.Kind == admin.StepProducer {
		consequence = "do not publish"
	}

	switch admin.KindOf(err) {
	case admin.KindNoReplica:
		return apierror.New(admin.KindNoReplica,
			"too few slaves are in sync, so the next master would not know of the step; "+consequence,
			t.cfg.Target.Sprintf("start a slave, or look at: %s", shell.Interlok("cache stats")), err)
	case admin.KindTimeout:
		return apierror.New(admin.KindTimeout, "the slaves did not confirm the step in time; "+consequence,
			"try again, or allow more time with timeoutMs", err)
	}
	return err
}
