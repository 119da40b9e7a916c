package steps

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/instance/internal/apierror"
	"github.com/interlok-ha/interlok-ha/internal/ledger"
)

// payloadDropped is the warning for a payload that is not stored.
const payloadDropped = "the payload is not stored: set failover.profiler.payload = true, or send none"

// Report records the steps in list, in this order; see [admin.Steps].
func (t *Tracker) Report(ctx context.Context, list []admin.Step) (a admin.StepsAnswer, err error) {
	// The ends of all workflows share one wait, after the last step.
	var ends []*commit
	firstEnd := 0
	for a.Taken < len(list) && err == nil {
		var end *commit
		end, err = t.take(ctx, &list[a.Taken], !hasRun(list[a.Taken:]), &a)
		if end != nil && len(ends) == 0 {
			firstEnd = a.Taken
		}
		if end != nil {
			ends = append(ends, end)
		}
		if err == nil {
			a.Taken++
		}
	}

	// An end counts as taken only once it is committed, because the program then acknowledges its message.
	recorded := list[:a.Taken]
	if failure := t.awaitEnds(ctx, ends); failure != nil {
		a.Taken = firstEnd
		err = failure
	}

	if err == nil {
		err = t.confirmMastership(&a)
	}

	// The program repeats a request that has failed. The workflows that it has begun are then no duplicates.
	if err != nil || ctx.Err() != nil {
		for i := range recorded {
			if beginsWorkflow(&recorded[i]) {
				t.AllowRepeat(recorded[i].ID)
			}
		}
	}
	return a, err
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

// take records one step of a request, and waits for the commit of a start. It returns the commit that an end needs.
func (t *Tracker) take(ctx context.Context, st *admin.Step, isAwaited bool, a *admin.StepsAnswer) (*commit, error) {
	for {
		c, err := t.record(st, isAwaited, a)
		if c == nil || st.Phase != admin.StepStarted {
			return c, err
		}

		err = t.await(ctx, c)
		if !mayWaitLonger(ctx, err) {
			return nil, err
		}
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
	case isOnlyCommit(st):
		return t.commitAll(st)
	case isEndOfParcel(st):
		return nil, t.endParcel(st)
	}
	return t.endWorkflow(st, isAwaited)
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

// endOf returns the call for the end that st reports, without its operation. began is zero if the start was not
// reported.
func endOf(st *admin.Step, number uint64, began time.Time) ledger.Call {
	c := ledger.Call{Delivery: number, Mode: ledger.Completed, Took: unknownTime}
	if st.Phase == admin.StepFailed {
		c.Mode = ledger.Failed
		c.Error = cmp.Or(st.Error, "failed, without a reason given")
	}

	if st.TookUs != nil {
		c.Took = time.Duration(*st.TookUs) * time.Microsecond
	} else if !began.IsZero() {
		c.Took = time.Since(began)
	}
	return c
}
