package steps

import (
	"testing"
	"testing/synctest"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/call"
)

func TestSecondStartBeginsAnotherAttemptAndKeepsTheDoubt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.must("m1 workflow w started", "m1 service s started", "m1 producer p started")
		r.must("m1 workflow w started")
		r.wantRecord("m1", "active 2: p=")

		r.must("m1 workflow w completed")
		r.wantRecord("m1", "done 2:")
		if open := r.cfg.Profiler.Stats().Open; open != 0 {
			t.Errorf("the profiler has %d open messages, want none", open)
		}
	})
}

func TestEndAloneIsAWholeAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.must("m1 workflow w failed", "m1 workflow w completed")
		r.wantRecord("m1", "done 2:")
		r.wantEnds("m1 WORKFLOW w failed 0s: failed, without a reason given", "m1 WORKFLOW w completed 0s")
	})
}

func TestEndOfAnotherWorkflowIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.refused(admin.KindRefused, `open in the workflow "w", not in "v"`,
			"m1 workflow w started", "m1 workflow v completed")
		r.wantRecord("m1", "active 1:")
	})
}

func TestOnceRefusesAMessageThatIsOpenOrDone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.must("m1 workflow w started once")
		r.refused(admin.KindDuplicate, "is under way", "m1 workflow w started once")

		r.must("m1 workflow w failed", "m1 workflow w started once", "m1 workflow w completed")
		r.refused(admin.KindDuplicate, "is done", "m1 workflow w started once")
		r.wantAfterCrash("m1", "done 2:") // The source may forget a message after that refusal.
	})
}

func TestRepeatedRequestIsNoDuplicate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		lines := []string{"m1 workflow w started once", "m2 producer p started fence"}
		r.refused(admin.KindRefused, "no workflow is open", lines...)
		r.refused(admin.KindRefused, "no workflow is open", lines...)
		r.must(lines[0])
		r.refused(admin.KindDuplicate, "under way", lines[0])

		r.refused(admin.KindRefused, "no workflow is open", "m3 workflow w started once", lines[1])
		r.must("m3 service s started") // The worker goes on, and does not repeat its request.
		r.refused(admin.KindDuplicate, "under way", "m3 workflow w started once")
	})
}

func TestMessageOfAGoProgramIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		begin := &call.BeginReport{Workflow: "w", Message: "m1"}
		if _, err := r.OpenSession(1).Apply(begin); err != nil {
			t.Fatal(err)
		}

		r.refused(admin.KindDuplicate, "under way", "m1 workflow w started")
		r.refused(admin.KindDuplicate, "under way", "m1 workflow w completed")
	})
}

func TestCancelledMessageBeginsAgainOnlyAfterItsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.must("m1 workflow w started", "m1 producer p started")
		if err := r.cfg.Ledger.Cancel("m1"); err != nil {
			t.Fatal(err)
		}

		r.refused(admin.KindRefused, "has cancelled", "m1 producer p started")
		r.refused(admin.KindRefused, "has cancelled", "m1 producer q started")
		r.refused(admin.KindRefused, "has cancelled", "m1 workflow w started")
		r.must("m1 producer p completed", "m1 workflow w failed")
		r.wantRecord("m1", "cancelled 1: p=completed")

		r.must("m1 workflow w started")
		r.wantRecord("m1", "active 2: p=completed")
	})
}

func TestWorkflowWithoutTheFieldOnceMayNotPublish(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.refused(admin.KindRefused, "does not declare", "m1 workflow w started undeclared", "m1 producer p started")
		r.refused(admin.KindRefused, "the message has failed", "m1 workflow w completed")
		r.wantRecord("m1", "failed 1:")
		if got := r.cfg.Ledger.UndeclaredWorkflows(); len(got) != 1 {
			t.Errorf("the status names the workflows %q, want w", got)
		}

		r.must("m1 workflow w started once", "m1 producer p started")
		if got := r.cfg.Ledger.UndeclaredWorkflows(); len(got) != 0 {
			t.Errorf("after the declaration the status names the workflows %q, want none", got)
		}

		// The start of a worker that replaces a dead one keeps the declaration.
		r.must("m1 workflow w started undeclared", "m1 producer p started")
	})
}

func TestProducerThatHasRunIsRecordedWithoutADeclaration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.must("m1 workflow w started undeclared", "m1 producer p completed", "m1 workflow w completed")
		r.wantRecord("m1", "done 1:")
		if got := r.cfg.Ledger.UndeclaredWorkflows(); len(got) != 1 {
			t.Errorf("the status names the workflows %q, want w", got)
		}
	})
}
