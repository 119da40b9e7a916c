package steps

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/apierror"
	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// payloadDropped is the warning for a payload that is not stored.
const payloadDropped = "the payload is not stored: set failover.profiler.payload = true, or send none"

// Report records the steps in list, in this order; see [adminserver.Steps].
func (t *Tracker) Report(ctx context.Context, list []admin.Step) (a admin.StepsAnswer, err error) {
	b := batch{tracker: t, list: list, answer: &a}
	err = b.take(ctx)
	if err == nil {
		err = t.confirmMastership(&a)
	}

	// The program repeats a request that has failed. The workflows that it has begun are then no duplicates.
	if err != nil || ctx.Err() != nil {
		for i := range b.recorded {
			if beginsWorkflow(&list[i]) {
				t.allowRepeat(list[i].ID)
			}
		}
	}
	return a, err
}

// allowRepeat lets the workflow of a message begin again, even with [admin.Step].Once. It is for one that a failed
// request has begun, because the repeated request would otherwise be a duplicate of itself.
func (t *Tracker) allowRepeat(id string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if m := t.open[id]; m != nil {
		m.repeatable = true
	}
}

// confirmMastership fails if mastership has ended while a request was recorded. It also limits the request's permission
// to publish, if there is one, to the rest of the lease.
func (t *Tracker) confirmMastership(a *admin.StepsAnswer) error {
	left := t.cfg.Lease().Milliseconds()
	if left <= 0 {
		a.Fence = nil
		return t.notMasterError(nil)
	}

	if a.Fence != nil {
		a.Fence.ForMs = left
	}
	return nil
}

// record translates one report into calls of the ledger, and waits for nothing. If it returns a commit, the caller has
// to pass that to [Tracker.await]. isAwaited says that the program goes on only after the answer.
func (t *Tracker) record(st *admin.Step, isAwaited bool, a *admin.StepsAnswer) (*commit, error) {
	if t.cfg.Lease() <= 0 {
		return nil, t.notMasterError(nil)
	}
	if t.cfg.Block && !t.cfg.Profiler.Room(st.ID) {
		return nil, apierror.New(admin.KindBusy, "the buffer of hook events is full",
			"send the rest a little later, see Retry-After")
	}
	if st.Payload != "" && t.cfg.MaxPayload == 0 {
		a.Warning = payloadDropped
		t.warned.Do(func() { t.cfg.Log.Warn().Msg("A step was reported with a payload; " + payloadDropped) })
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case st.Kind != admin.StepWorkflow:
		return t.recordStep(st, isAwaited, a)
	case st.Phase == admin.StepStarted:
		return t.beginWorkflow(st)
	}
	return t.endWorkflow(st, isAwaited)
}

// attachLabels passes the labels in a report to the ledger, in the order of their names. The caller holds t.mu.
func (t *Tracker) attachLabels(m *openMessage, st *admin.Step) {
	if len(st.Labels) == 0 {
		return
	}

	for _, name := range slices.Sorted(maps.Keys(st.Labels)) {
		label := call.Label{Delivery: m.number, Label: record.Label{Name: name, Value: st.Labels[name]}}
		answer, _ := t.session.Apply(&label) // The other calls of the message get the error too.
		t.warnOfLabel(answer.Warning)
	}
}

// warnOfLabel logs why the ledger has left a label out, unless why is empty.
func (t *Tracker) warnOfLabel(why string) {
	if why == "" {
		return
	}
	t.warnedOfLabel.Do(func() {
		t.cfg.Log.Warn().Str("reason", why).Msg("A label is left out, and further ones are not logged")
	})
}

// nextNumber returns a number for a message or a step. The caller holds t.mu.
func (t *Tracker) nextNumber() uint64 {
	t.lastNumber++
	return t.lastNumber
}

func beginsWorkflow(st *admin.Step) bool {
	return st.Kind == admin.StepWorkflow && st.Phase == admin.StepStarted
}

func nameOf(st *admin.Step) stepName { return stepName{st.Kind, st.Step, st.Instance} }

// endOf returns the end that st reports. began is zero if the start was not reported.
func endOf(st *admin.Step, number uint64, began time.Time) call.End {
	c := call.End{Delivery: number, Outcome: call.Completed, Took: unknownTime}
	if st.Phase == admin.StepFailed {
		c.Outcome = call.Failed
		c.Error = cmp.Or(st.Error, "failed, without a reason given")
	}

	if st.TookUs != nil {
		c.Took = time.Duration(*st.TookUs) * time.Microsecond
	} else if !began.IsZero() {
		c.Took = time.Since(began)
	}
	return c
}
