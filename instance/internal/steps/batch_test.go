package steps

import (
	"testing"
	"testing/synctest"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/admin"
)

func TestProducerThatEndsInTheSameRequestNeedsNoPermission(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.commitErr = cache.ErrNoReplica
		r.must("m1 workflow w started", "m1 producer p started", "m1 producer p completed")
		r.wantRecord("m1", "active 1: p=completed")

		// The end of another producer, or of another message's, does not show that this one has run.
		for _, end := range []string{"m1 producer other completed", "m2 producer q completed"} {
			if a, err := r.report("m1 producer q started", end); err == nil {
				t.Errorf("a start before %q gives %+v, want an error", end, a)
			}
		}
	})
}

func TestStartsOfOneRequestShareACommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		a := r.must("m1 workflow w started", "m1 producer p started",
			"m2 workflow w started", "m2 service s completed", "m2 producer p started")
		if got := r.commits.Load(); got != 1 || a.Fence == nil {
			t.Errorf("the request has waited for %d commits and gives %+v, want one commit and a permission", got, a)
		}
		r.wantAfterCrash("m2", "active 1: p=")
	})
}

func TestQueuedEndWaitsForNoCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.must("m1 workflow w started", "m1 producer p started")
		r.must("m1 producer p completed")

		r.commitErr = cache.ErrNoReplica
		end := admin.Step{ID: "m1", Kind: admin.StepWorkflow, Step: "w", Phase: admin.StepCompleted, IsQueued: true}
		if a, err := r.Report(t.Context(), []admin.Step{end}); err != nil || a.Taken != 1 {
			t.Errorf("the end gives %+v and the error %v, want it taken", a, err)
		}
		r.wantRecord("m1", "done 1:")
	})
}

func TestStartsAreNotTakenUntilTheyAreCommitted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		lines := []string{
			"m1 workflow w started once", "m1 producer p started",
			"m2 workflow w started once", "m2 producer p started",
			"m3 workflow w completed",
		}

		r.commitErr = cache.ErrNoReplica
		if a, err := r.report(lines...); admin.KindOf(err) != admin.KindNoReplica || a.Taken != 1 {
			t.Errorf("the request gives %+v and the error %v, want only the first step taken", a, err)
		}
		r.wantRecord("m2", "active 1:")
		r.wantRecord("m3", "new 0:")

		r.commitErr = nil
		r.must(lines[1:]...)
		if got := r.record("m2").Repeated; len(got) > 0 {
			t.Errorf("the producers %q count as repeated, want none", got)
		}
	})
}

func TestStartBeforeARefusedStepIsCommitted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.must("m2 workflow w completed")
		r.refused(admin.KindRefused, "no workflow is open",
			"m1 workflow w started", "m1 producer p started", "m3 producer p started fence")
		r.refused(admin.KindDuplicate, "m2", "m1 producer q started", "m2 workflow w started once")
		r.wantAfterCrash("m1", "active 1: p= q=")
	})
}
