package steps

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/profiler"
)

func TestReportsReachTheLedgerAndThePlugins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.must("m1 workflow orders started", "m1 service check started")
		r.wantRecord("m1", "active 1: check=")

		a := r.must("m1 service check failed error=empty", "m1 service pack completed", "m1 producer ship started")
		if a.Fence == nil || *a.Fence != (admin.StepsFence{Token: "0-a", ForMs: time.Hour.Milliseconds()}) {
			t.Errorf("the permission is %+v, want the token and the lease", a.Fence)
		}
		r.wantRecord("m1", "active 1: ship=")

		end := parse("m1 producer ship completed")
		end[0].TookUs = new(int64(600))
		if _, err := r.Report(t.Context(), end); err != nil {
			t.Fatal(err)
		}
		r.must("m1 workflow orders completed")

		r.wantRecord("m1", "done 1:")
		r.wantEnds("m1 SERVICE check failed 1s: empty", "m1 SERVICE pack completed 0s",
			"m1 PRODUCER ship completed 600µs", "m1 WORKFLOW orders completed 2s")
	})
}

func TestSlaveRefusesReports(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.must("m1 workflow w started")
		r.cluster.Promote(false)
		r.refused(admin.KindNotMaster, "b is; stop working", "m1 service s completed")
	})
}

func TestSlowPluginDelaysReportsOnlyIfTheSettingsSaySo(t *testing.T) {
	for _, blocks := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, func(r *rig, cfg *Config, events *profiler.Config) {
				r.plugin.hold = make(chan struct{})
				events.Buffer = 16
				events.Patience = time.Hour
				cfg.Block = blocks
				if blocks {
					events.Overflow = profiler.Block
				}
			})
			defer close(r.plugin.hold)

			r.must("m1 workflow w started")
			var err error
			for err == nil && r.cfg.Profiler.Stats().Dropped == 0 {
				_, err = r.report("m1 service s completed")
			}
			if (admin.KindOf(err) == admin.KindBusy) != blocks {
				t.Fatalf("with blocks = %v, a full buffer gives the error %v", blocks, err)
			}

			if !blocks { // The dropped events change nothing about the message.
				r.must("m1 workflow w completed", "m1 workflow v started", "m1 producer ship completed")
				r.wantRecord("m1", "active 2: ship=completed")
			}
		})
	}
}

func TestPayloadIsStoredOnlyIfTheSettingsSaySo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		a := r.must("m1 workflow w started payload=spoon")
		if got := r.record("m1").Report.Payload; got != nil || a.Warning == "" {
			t.Errorf("the payload is %q with the warning %q, want none and a warning", got, a.Warning)
		}

		r = newRig(t, func(_ *rig, cfg *Config, _ *profiler.Config) { cfg.MaxPayload = 5 })
		r.must("m1 workflow w started payload=spoon")
		if got := r.record("m1").Report.Payload; !slices.Equal(got, []byte("spoon")) {
			t.Errorf("the payload is %q, want spoon", got)
		}
		r.refused(admin.KindTooLarge, "at most 5", "m2 workflow w started payload=kettle")
	})
}

func TestWithoutThePluginFailoverReportsReachOnlyThePlugins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, func(_ *rig, cfg *Config, _ *profiler.Config) { cfg.OnlyPlugins = true })
		r.refused(admin.KindRefused, "plugin is disabled", "m1 workflow w started", "m1 producer p started fence")
		a := r.must("m1 producer p started", "m1 producer p completed", "m1 workflow w completed commit")
		if a.Fence != nil {
			t.Errorf("the answer has the permission %+v, want none", a.Fence)
		}

		r.wantEnds("m1 PRODUCER p completed 1ns", "m1 WORKFLOW w completed 1ns")
		r.wantRecord("m1", "new 0:")
	})
}
