package steps

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/admin"
)

func TestEndIsCommittedIfItsWorkflowHasPublishedOrAsks(t *testing.T) {
	for _, tt := range []struct {
		name, want string
		lines      []string
	}{
		{"published", "done 1:", []string{"m1 producer p completed", "m1 workflow w completed"}},
		{"published and failed", "failed 1: p=failed", []string{"m1 producer p failed", "m1 workflow w failed"}},
		{"asks", "done 1:", []string{"m1 workflow w completed commit"}},
		{"neither", "new 0:", []string{"m1 service s completed", "m1 workflow w completed"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newRig(t)
				r.must("m1 workflow w started")
				r.must(tt.lines...)
				r.wantAfterCrash("m1", tt.want)
			})
		})
	}
}

func TestEndsOfOneRequestShareACommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.must("m1 workflow w started", "m1 producer p completed", "m1 workflow w completed",
			"m2 workflow w started", "m2 producer p completed", "m2 workflow w completed")
		if got := r.commits.Load(); got != 1 {
			t.Errorf("the request has waited for %d commits, want one", got)
		}
		r.wantAfterCrash("m2", "done 1:")
	})
}

func TestEndIsNotTakenUntilItIsCommitted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.must("m1 workflow w started", "m1 producer p started")

		r.commitErr = cache.ErrNoReplica
		r.refused(admin.KindNoReplica, "do not acknowledge", "m1 producer p completed", "m1 workflow w completed")
		a, err := r.report("m1 workflow w completed", "m2 workflow w started")
		if admin.KindOf(err) != admin.KindNoReplica || a.Taken != 0 {
			t.Errorf("the repetition gives %+v and the error %v, want no step taken", a, err)
		}

		r.commitErr = nil
		r.must("m1 workflow w completed")
		r.wantAfterCrash("m1", "done 1:")
	})
}

func TestRequestMayAllowMoreTimeThanTheLedger(t *testing.T) {
	for _, line := range []string{"m1 producer p started", "m1 workflow w completed commit"} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t)
			r.must("m1 workflow w started")
			r.cluster.BeforeCommit = func() error {
				time.Sleep(5 * time.Second)
				if r.commits.Add(1) < 3 {
					return context.DeadlineExceeded
				}
				return nil
			}

			if _, err := r.reportWithin(time.Minute, line); err != nil {
				t.Errorf("%q gives the error %v, want none", line, err)
			}
		})
	}
}

func TestEndThatNobodyAwaitsIsAnsweredAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.must("m1 workflow w started", "m1 producer p completed")

		r.commitErr = cache.ErrNoReplica
		end := parse("m1 workflow w completed")
		end[0].IsQueued = true
		if _, err := r.Report(t.Context(), end); err != nil {
			t.Errorf("the report has waited for a commit, and fails with %v", err)
		}
		if r.cfg.Ledger.Committing() {
			t.Error("the ledger counts a call that waits for its commit")
		}
		r.wantRecord("m1", "done 1:")
	})
}
