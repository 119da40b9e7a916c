package steps

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// line sends a step as a line of the stream, and reports whether its answer has waited.
func (r *rig) line(st admin.Step, isAwaited bool) (a admin.StepsAnswer, hasWaited bool) {
	r.t.Helper()
	wait, err := r.Record(&st, isAwaited, &a)
	if wait != nil {
		err = wait(r.t.Context())
	}
	if err != nil {
		r.t.Fatal(err)
	}
	return a, wait != nil
}

func TestProducerThatDoesNotWaitIsRecordedEvenWithoutACommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.commitErr = cache.ErrNoReplica
		r.must("m1 workflow w started")

		if _, hasWaited := r.line(parse("m1 producer p started")[0], false); hasWaited {
			t.Error("the line has waited for a commit")
		}
		r.wantRecord("m1", "active 1: p=")
	})
}

func TestLineOfAFenceGetsTheLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.must("m1 workflow w started")

		for _, wantsCommit := range []bool{true, false} {
			a, hasWaited := r.line(parse("m1 producer p started fence")[0], true)
			if a.Fence == nil || a.Fence.ForMs != time.Hour.Milliseconds() || hasWaited != wantsCommit {
				t.Errorf("the permission is %+v after a commit: %v; want the lease after %v",
					a.Fence, hasWaited, wantsCommit)
			}
		}
	})
}

func TestPhaseRunningOnlyCommits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.must("m1 workflow w started")
		r.line(parse("m1 workflow any running commit")[0], true)
		r.wantAfterCrash("m1", "active 1:")
	})
}

func TestWovenEndCountsOnlyForAParcel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.must("m2 workflow w failed", "m1 workflow w started")
		r.must("m1 producer p started fence parcel=p1", "m1 producer p failed")

		for id, want := range map[string]bool{"p1": true, "m2": false} {
			end := parse(id + " workflow p completed")[0]
			end.Instance = onlyParcel
			r.line(end, false)
			if got := r.cfg.Ledger.Seen(id); got != want {
				t.Errorf("%s is done: %v, want %v", id, got, want)
			}
		}
	})
}

func TestWorkflowThatHasOutlastedItsPermitStaysInFlight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.must("m1 workflow w started")

		end := parse("m1 workflow w failed")[0]
		end.Error = permitExpired + ": context canceled"
		r.line(end, true)
		r.wantRecord("m1", "active 1:")
	})
}

func TestFailedCommitIsAnsweredOnlyOnceTheLeaseIsRenewed(t *testing.T) {
	for isRenewed, want := range map[bool]admin.Kind{true: admin.KindNoReplica, false: admin.KindNotMaster} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			lease := func() time.Duration {
				if isRenewed && time.Since(began) > 10*time.Second {
					return time.Minute
				}
				return time.Minute - time.Since(began)
			}
			r := newRig(t, func(_ *rig, cfg *Config, _ *profiler.Config) { cfg.Lease = lease })

			r.commitErr = cache.ErrNoReplica
			r.refused(want, "", "m1 workflow w completed commit")
		})
	}
}
