package steps

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/admin"
)

func TestProducerIsAnsweredOnlyWhenItsStartIsCommitted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.must("m1 workflow w started", "m1 producer ship started")
		r.wantAfterCrash("m1", "active 1: ship=")
	})
}

func TestNothingWaitsOutsideAWorkflow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		a := r.must("m1 producer ship started", "m1 producer ship completed")
		if a.Late != 2 || a.Fence != nil || r.commits.Load() != 0 {
			t.Errorf("the answer is %+v after %d commits, want two late steps and no commit", a, r.commits.Load())
		}
		r.refused(admin.KindRefused, "no workflow is open", "m1 producer ship started fence")
	})
}

func TestSecondStartOfAProducerOnlyRenewsItsPermission(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.must("m1 workflow w started", "m1 producer ship started fence digest=7")

		a := r.must("m1 producer ship started fence digest=7")
		if a.Fence == nil || r.commits.Load() != 1 {
			t.Errorf("the renewal gives %+v after %d commits, want a permission after one", a, r.commits.Load())
		}

		r.must("m1 producer ship completed")
		r.wantRecord("m1", "active 1: ship=completed")
		if got := r.record("m1").Report.Digests; !slices.Equal(got, []string{"7"}) {
			t.Errorf("the digests are %q, want 7", got)
		}
	})
}

func TestRefusedProducerLeavesNoTrace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.must("m1 workflow w started")

		r.commitErr = cache.ErrNoReplica
		r.refused(admin.KindNoReplica, "do not publish", "m1 producer ship started")
		r.wantRecord("m1", "active 1:")

		r.commitErr = nil
		r.slowness = 6 * time.Second
		r.refused(admin.KindTimeout, "do not publish", "m1 producer ship started")
		r.wantRecord("m1", "active 1:")
	})
}

func TestStartThatTimesOutKeepsAnOverlappingOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.must("m1 workflow w started")
		r.slowness = 2 * time.Second

		go r.reportWithin(time.Second, "m1 producer ship started") //nolint:errcheck // Its program has given up.
		synctest.Wait()
		r.must("m1 producer ship started")
		r.wantAfterCrash("m1", "active 1: ship=")
	})
}

func TestProducerMayNotRunIfItsAttemptEndsDuringTheCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.must("m1 workflow w started")
		r.slowness = 2 * time.Second

		time.AfterFunc(time.Second, func() { _, _ = r.report("m1 workflow w started") })
		r.refused(admin.KindRefused, "do not publish", "m1 producer ship started")
	})
}

func TestEndOfAProducerEndsEachParcelThatWasPermitted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const parcels = 300 // That is more than the steps of one message.
		r := newRig(t)
		r.must("m1 workflow w started")
		for i := range parcels {
			r.must(fmt.Sprint("m1 producer ship started fence parcel=p", i))
		}
		r.must("m1 producer ship started parcel=listed")

		r.slowness = 6 * time.Second
		r.refused(admin.KindTimeout, "do not publish", "m1 producer ship started fence parcel=late")
		r.must("m1 producer ship started", "m1 producer ship completed")

		for id, want := range map[string]bool{"p0": true, "p299": true, "listed": false, "late": false} {
			if got := r.cfg.Ledger.Seen(id); got != want {
				t.Errorf("the parcel %s is done: %v, want %v", id, got, want)
			}
		}
	})
}
