package runs

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/apierror"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

// Cancel ends a run that is running or was given up, and its children. The context of a step in progress ends. If the
// workflow has chosen to undo its work when it is cancelled, the first cancel only reaches it as an error, and the run
// ends by itself. A second cancel ends it at once.
func (e *Engine) Cancel(ctx context.Context, n flowapi.Run) error {
	return e.operate(ctx, n, (*term).cancelForOperator)
}

// CancelForSlave is like Cancel, but refuses a run that has compensations, or whose descendants have some. A script may
// send its cancel from every machine, and the second one to arrive would cut off those compensations. Even the first
// one is refused, because the master's own may follow.
func (e *Engine) CancelForSlave(ctx context.Context, n flowapi.Run) error {
	return e.operate(ctx, n, func(t *term, rec *Record) (*run, error) {
		if t.mayCompensate(rec) {
			detail := fmt.Sprintf("the run %.200q or a child has compensations, which a second cancel would cut off, "+
				"so a slave does not pass this cancel on", keyOf(n))
			return nil, apierror.New(admin.KindNotMaster, detail, "run it on the master "+e.cfg.Instance)
		}
		return t.cancelForOperator(rec)
	})
}

// cancelForOperator is the change that Cancel makes. It returns the run whose changes have to be committed, or nil.
func (t *term) cancelForOperator(rec *Record) (*run, error) {
	did, err := t.cancelTree(rec, rec.Cancelling || rec.State == flowapi.Cancelled)
	if !did && err == nil {
		err = refuse(rec.Message.ID, rec, "it has ended already")
	}
	return t.runs[rec.Message.ID], t.cfg.toAPIError(err)
}

// mayCompensate reports whether a run or a descendant has not ended, and undoes its work after a cancel.
func (t *term) mayCompensate(rec *Record) bool {
	if rec.pinned() && rec.Compensates {
		return true
	}

	return slices.ContainsFunc(t.store.children(rec), func(c *child) bool {
		descendant, _ := t.newestRecord(c.key)
		return descendant != nil && t.mayCompensate(descendant)
	})
}

// kindEnded is the master's answer to a request to cancel a run that is done or has failed.
const kindEnded admin.Kind = "ended"

// CancelOnce is like Cancel, but works on every instance, and is safe to repeat. Unlike a second Cancel, a second
// CancelOnce does not end a run that is still undoing its work.
func (e *Engine) CancelOnce(ctx context.Context, n flowapi.Run) (flowapi.Cancellation, error) {
	err := e.commitOnMaster(ctx, request{Cancel: &n})
	if admin.KindOf(err) == kindEnded {
		return flowapi.Cancellation{}, nil
	}
	return flowapi.Cancellation{Cancelled: err == nil}, err
}

// cancelOnce is the master's part of CancelOnce. It returns the run whose changes have to be committed, or nil.
func (t *term) cancelOnce(rec *Record) (*run, error) {
	if rec.State == flowapi.Done || rec.State == flowapi.Failed {
		return nil, &admin.Error{Kind: kindEnded}
	}
	_, err := t.cancelTree(rec, false)
	return t.runs[rec.Message.ID], t.cfg.toAPIError(err)
}

// cancelTree cancels a run and its descendants, and reports whether any of them had not ended. It cancels a parent
// first, because the parent would otherwise react to the end of its child. A run that is already compensating for an
// earlier cancel is ended only if repeated is true.
func (t *term) cancelTree(rec *Record, repeated bool) (did bool, err error) {
	children := t.store.children(rec)
	did = rec.pinned()
	if did && (repeated || !rec.Cancelling) {
		t.keepTurn(rec)
		err = t.cancelRun(rec)
	}

	for _, c := range children {
		if child, _ := t.newestRecord(c.key); child != nil && err == nil {
			var also bool
			also, err = t.cancelTree(child, repeated)
			did = did || also
		}
	}
	return did, err
}

// cancelRun cancels one run without its children. If the workflow has chosen to compensate, which is to undo its work,
// the run receives its first cancel as an error, and goes on. Any other run ends at once.
func (t *term) cancelRun(rec *Record) error {
	r := t.runs[rec.Message.ID]
	known := r != nil
	if !known {
		r = t.addRun(rec.Message.ID)
	}

	if rec.Compensates && !rec.Cancelling {
		return t.beginCancelling(r, rec, r.ended || !known)
	}

	t.cancelSteps(r)
	r.rec = rec
	if rec.Open && r.attempt == nil { // a retry has to know that the last master may have begun a step
		t.interrupt(r)
	}
	t.finish(r, cancelledOutcome(""))
	return nil
}

// beginCancelling marks a run that compensates as cancelling, and wakes it so that its next step fails with the cancel.
// stopped says that the run is in no queue and does not sleep, so that it has to be resumed.
func (t *term) beginCancelling(r *run, rec *Record, stopped bool) error {
	if err := t.checkNoLateStep(r.key); err != nil { // a compensation must not overtake a step in progress
		t.cancelSteps(r)
		return err
	}

	rec.Cancelling = true
	rec.Format = formatScopes
	t.forgetCycleOf(r)
	if r.isDeferred {
		t.deferred.due = append(t.deferred.due, r)
	}
	if stopped {
		return t.resume(rec, EventCancelling, nil)
	}

	r.rec = rec
	t.record(r, Event{Type: EventCancelling, Instance: t.cfg.Instance})
	if r.attempt != nil {
		r.attempt.wake = 1 // the attempt may be about to suspend itself for a sleep, so make the next one due at once
	} else {
		t.wake(r)
	}
	return t.save(r)
}

// cancelledOutcome returns the outcome of a cancelled run. If failure says more than that the run was cancelled, for
// example that a compensation has failed, the outcome includes that text.
func cancelledOutcome(failure string) flowapi.Outcome {
	o := flowapi.Outcome{State: flowapi.Cancelled, Error: "it was cancelled"}
	if codec.SaysMoreThanCancelled(failure) {
		o.Error += ", and has ended with: " + errorText(failure)
	}
	return o
}

// mustRaiseCancel reports whether a step or a wait has to fail because its run was cancelled. Compensations and steps
// in progress are exempt.
func (a *attempt) mustRaiseCancel(s *step) bool {
	return a.run.rec.Cancelling && !s.policy.Compensation && s.began.IsZero()
}

// raiseCancel makes a step fail permanently with the cancel. The error is in the journal, so each later attempt takes
// the same path.
func (t *term) raiseCancel(a *attempt, slot string) flowapi.Answer {
	s := a.step(slot)
	if s.permanentError.State != "" { // the report was repeated
		return flowapi.Answer{Proceed: true, Outcome: s.permanentError}
	}

	// An earlier step of this branch has already failed with the cancel. After that, the branch may call only steps
	// that are marked as compensations, and this step is not.
	if a.cancelled[flowapi.PathOf(slot)] {
		advice := "mark that step with flow.Compensation() or compensation=True"
		if strings.HasPrefix(slot, "(") {
			advice = "a child, a sleep or a wait cannot compensate, so do that work in a step that is a compensation"
		}
		t.giveUp(a, "it calls "+slot+" after its cancel; "+advice+" and retry the run, or cancel it again to end it")
		return flowapi.Answer{}
	}

	// Before the run first receives the cancel, its descendants have to finish undoing their own work.
	if len(a.cancelled) == 0 && t.awaitDescendants(a) {
		return flowapi.Answer{}
	}

	s.permanentError = flowapi.Outcome{State: flowapi.Failed, Error: codec.WordRun(record.RunCancelled)}
	t.fail(a, flowapi.Report{Step: slot, Permanent: true}, codec.WordRun(record.RunCancelled))
	a.noteCancelled(slot)
	return flowapi.Answer{Proceed: true, Outcome: s.permanentError}
}

// endsCancelled reports whether a run ends as cancelled when its function returns with the report r. That is so if the
// function has received the cancel, and then returns a result or a permanent error. After an ordinary error, the
// function is tried again instead.
func (a *attempt) endsCancelled(r flowapi.Report) bool {
	return len(a.cancelled) > 0 && (r.Op == flowapi.OpComplete || r.Permanent)
}

// lateStepCheckEvery is how often a run checks whether a step of a cancelled descendant is still in progress. Such a
// step can vanish together with its program or term.
const lateStepCheckEvery = 30 * time.Second

// awaitDescendants reports whether the attempt of a cancelled run has to be suspended, because a descendant of the run
// is still in a step or has not finished its compensations. Work is undone in reverse order, so children come before
// their parent.
func (t *term) awaitDescendants(a *attempt) bool {
	// pause makes the next attempt due in ms milliseconds, or when a descendant wakes the run.
	pause := func(ms int64) bool {
		a.run.rec.Listens = true
		a.wake = cmp.Or(a.wake, time.Now().UnixMilli()+ms)
		return true
	}

	// The run is already set to wait for a wake-up, so the descendants need no second search.
	if a.run.rec.Listens {
		return pause(maxWaitMs)
	}
	return t.anyDescendant(a.run.rec, func(rec *Record) bool {
		// Cancelling a run with an order key updates each descendant twice: it first sets the field Keeps, and later
		// Cancelling. A takeover can come between the two updates. Such a descendant has yet to be cancelled, so wait
		// for it.
		lacksCancel := len(rec.Keeps) > 0 && !rec.Cancelling
		if lacksCancel || t.lateAttemptOf(rec.Message.ID) != nil {
			return pause(lateStepCheckEvery.Milliseconds())
		}
		return rec.compensating() && pause(maxWaitMs)
	})
}

// anyDescendant calls found for the descendants of a run until it returns true.
func (t *term) anyDescendant(parent *Record, found func(*Record) bool) bool {
	return slices.ContainsFunc(t.store.children(parent), func(c *child) bool {
		rec, _ := t.newestRecord(c.key)
		return rec != nil && (found(rec) || t.anyDescendant(rec, found))
	})
}

// wakeAncestors wakes the runs that may be waiting in awaitDescendants for the run with this key.
func (t *term) wakeAncestors(key string) {
	for codec.IsChildKey(key) {
		key = t.store.parentByKey(key)
		if rec, _ := t.newestRecord(key); rec == nil || !rec.compensating() || !rec.Listens {
			continue
		}

		r, _ := t.openRun(key)
		if r == nil {
			continue
		}
		if r.attempt != nil {
			r.attempt.wake = 1 // the attempt may be about to suspend itself, so make the next one due at once
		} else if !r.ended {
			// Store the wake-up in the cache. Then the next master resumes the run if a takeover comes before the run's
			// next attempt.
			r.dirty = true
			t.wake(r)
			_ = t.save(r) // the next commit tries again
		}
	}
}

// retryCompensations retries the descendants that were given up in a compensation, and reports whether there was one. A
// retried descendant normally waits until the ancestors in the parameter waitsFor have the turn of their order keys.
func (t *term) retryCompensations(parent *Record, waitsFor []string) (did bool, err error) {
	t.anyDescendant(parent, func(rec *Record) bool {
		if rec.compensating() && rec.State == flowapi.GivenUp {
			did, err = t.retry(rec.Message.ID, waitsFor)
		}
		return err != nil
	})
	return did, err
}

// compensating reports whether the run was cancelled, and has not finished its compensations.
func (h *Header) compensating() bool { return h.Cancelling && h.pinned() }

// noteCancelled records that a step has failed with the run's cancel, for its branch and all branches around that.
func (a *attempt) noteCancelled(slot string) {
	if a.cancelled == nil {
		a.cancelled = map[string]bool{"": true}
	}

	path := flowapi.PathOf(slot)
	for i := range path {
		if path[i] == '.' {
			a.cancelled[path[:i+1]] = true
		}
	}
}
