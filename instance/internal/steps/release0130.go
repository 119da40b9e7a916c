package steps

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
)

// UPGRADE(0.13.0): This file has what only the Go programs of that release report.

const (
	// phaseRunning is the phase of a report that records nothing, and only waits for a commit.
	phaseRunning = "running"
	// onlyParcel is the instance of a workflow's end that counts only if its id is stored as a parcel.
	onlyParcel = "(parcel)"
	// permitExpired begins the error of a workflow that has failed after a producer's permission had expired.
	permitExpired = "interlok-ha: the mastership ends too soon to run this step"

	// renewalPoll is how often a master whose commit has failed checks its lease.
	renewalPoll = 5 * time.Millisecond
)

func isOnlyCommit(st *admin.Step) bool { return st.Phase == phaseRunning }

func isEndOfParcel(st *admin.Step) bool { return st.Instance == onlyParcel }

func hasOutlastedItsPermit(st *admin.Step) bool { return strings.HasPrefix(st.Error, permitExpired) }

// Record records a step that has arrived as a line of the stream, and waits for nothing. If wait is not nil, the caller
// has to call it, and a is final only afterwards. isAwaited says that the program goes on only after the answer.
func (t *Tracker) Record(
	st *admin.Step, isAwaited bool, a *admin.StepsAnswer,
) (wait func(context.Context) error, _ error) {
	c, err := t.record(st, isAwaited, a)
	switch {
	case err != nil, c == nil && a.Fence == nil:
		return nil, err
	case c == nil:
		return nil, t.confirmMastership(a)
	case st.Phase != admin.StepStarted:
		return func(ctx context.Context) error { return t.awaitEnds(ctx, []*commit{c}) }, nil
	}

	return func(ctx context.Context) error {
		if err := t.await(ctx, c); err != nil {
			return err
		}
		return t.confirmMastership(a)
	}, nil
}

// endParcel ends the entry of a parcel. The caller holds t.mu.
func (t *Tracker) endParcel(st *admin.Step) error {
	call := endOf(st, 0, time.Time{})
	call.Op = ledger.OpPublishEnd
	call.Parcel = st.ID
	_, err := t.session.Apply(&call)
	return err
}

// afterRenewal returns the error of a commit that has failed. An adapter answers its source after any such error but
// not-master. So if a report has asked for the commit, afterRenewal first waits until the lease is renewed, which shows
// that this master is not cut off, or until the lease has ended.
func (t *Tracker) afterRenewal(ends []*commit, err error) error {
	kind := admin.KindOf(err)
	isUncommitted := kind == admin.KindTimeout || kind == admin.KindNoReplica
	if !isUncommitted || !slices.ContainsFunc(ends, func(c *commit) bool { return c.report.Commit }) {
		return err
	}

	left := t.cfg.Lease()
	formerEnd := time.Now().Add(left + renewalPoll)
	for {
		time.Sleep(renewalPoll)
		now := time.Now()
		left = t.cfg.Lease()
		switch {
		case left <= 0:
			return t.notMasterError(err)
		case now.Add(left).After(formerEnd):
			return err
		}
	}
}
