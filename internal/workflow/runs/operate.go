package runs

import (
	"context"
	"fmt"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/apierror"
	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

// Retry resumes a run that has failed, was given up or was cancelled, together with the children that it still needs.
// Completed steps do not run again.
func (e *Engine) Retry(ctx context.Context, n flowapi.Run) error {
	return e.operate(ctx, n, func(t *term, rec *Record) (*run, error) {
		did, err := t.retry(keyOf(n), nil)
		t.passTurns()
		if did || err != nil {
			return nil, e.cfg.toAPIError(err)
		}
		return nil, refuse(keyOf(n), rec, "only a run that has failed, was given up or was cancelled can be retried")
	})
}

// retry resumes a run and the children that it still needs, and reports whether it has resumed any of them. The
// children come first, so that the retry can be repeated after a crash.
//
// retry is recursive. When it is called for a child, some ancestors of that child may be queued behind other runs with
// the same order key. The parameter waitsFor lists the cache keys of those ancestors. The child normally waits until
// they have the turn; turnsToAwait has the exceptions.
func (t *term) retry(key string, waitsFor []string) (bool, error) {
	rec, err := t.newestRecord(key)
	if rec == nil || rec.State == flowapi.Done {
		return false, err
	}
	if err := t.checkNoLateStep(key); err != nil {
		return false, err
	}

	waitsFor, childrenWaitFor := t.turnsToAwait(rec, waitsFor)
	compensating := rec.compensating()
	var did bool
	if compensating {
		did, err = t.retryCompensations(rec, childrenWaitFor)
	} else {
		did, err = t.retryChildren(rec, childrenWaitFor)
	}
	if err != nil || rec.State == flowapi.Running {
		return did, err
	}

	if rec, err = t.newestRecord(key); rec == nil {
		return false, err
	}

	// If no child was retried, the run may have failed because a wait timed out. A retry repeats what has failed
	// permanently, so record such a timeout as a permanent error.
	if rec.State == flowapi.Failed && !did {
		events, _ := t.store.journal(rec) // resume reports the error
		for _, slot := range fatalTimeouts(events) {
			rec.add(Event{Type: EventError, Step: slot, Permanent: true, Error: "nothing has come in time"})
		}
	}

	if rec.State == flowapi.GivenUp {
		rec.acceptAdvice()
	}
	rec.Cancelling = compensating
	return true, t.resume(rec, EventRetried, waitsFor)
}

// resume lets a run go on after its end, and records an event of the given type. The run may execute only when the
// ancestors in the parameter waitsFor have the turn of their order keys.
func (t *term) resume(rec *Record, event string, waitsFor []string) error {
	key := rec.Message.ID
	if _, err := t.store.journal(rec); err != nil {
		return err
	}
	if err := t.store.pinPages(key, rec.Pages, true); err != nil {
		return err
	}

	// A run's Place is its position among the runs with the same order key. A resumed run that has lost its turn goes
	// to the last place. The place that is stored here is provisional, because admitRun later assigns the final one.
	// The provisional place is used only if another master takes over before admitRun has run.
	formerPlace := rec.Place
	hasLostTurn := rec.OrderKey != "" && !rec.pinned() // A run that was given up still has its turn.
	if hasLostTurn {
		t.takeLastPlace(t.queue(rec.Message.Workflow), &rec.Header)
	}

	isDeferred := hasLostTurn || len(waitsFor) > 0
	rec.Behind = rec.Behind || isDeferred
	rec.WaitsFor = waitsFor

	rec.State = flowapi.Running
	rec.Crashes = 0
	rec.Unsure = 0
	rec.Reported = false
	for _, e := range rec.takeOpenSteps() { // the steps in doubt decide which permanent errors a retry keeps
		rec.add(e)
	}
	rec.add(Event{Type: event, Instance: t.cfg.Instance})
	if _, err := t.store.save(rec); err != nil {
		return err
	}

	if old := t.runs[key]; old != nil {
		old.rec = nil
		old.dirty = false
	}
	if rec.Parent {
		t.parentsToCheck = append(t.parentsToCheck, parentToCheck{key, time.Now()})
	}

	r := t.addRun(key)
	t.noteStored(r, rec)
	if isDeferred {
		t.gather(r, &rec.Header)
		r.place = formerPlace
		return nil
	}

	t.joinLane(r, &rec.Header)
	t.enqueue(r, true, 0)
	return nil
}

// operate applies an operator's change to a run. It calls change with the newest record while it holds term.mu, and
// then commits all changes. change may return a run that still has to be saved.
func (e *Engine) operate(ctx context.Context, n flowapi.Run, change func(*term, *Record) (*run, error)) error {
	if err := n.Check(); err != nil {
		return usageError(err)
	}
	t, err := e.awaitTerm(ctx)
	if err != nil {
		return err
	}

	var changed *run
	e.writeDelayed()
	t.mu.Lock()
	rec, err := t.newestRecord(keyOf(n))
	switch {
	case t.ctx.Err() != nil:
		err = e.cfg.toAPIError(cachetypes.ErrNotMaster)
	case err != nil:
		err = e.cfg.toAPIError(err)
	case rec == nil:
		err = t.store.unknownRunError(keyOf(n))
	default:
		changed, err = change(t, rec)
	}
	t.mu.Unlock()
	if err != nil {
		return err
	}

	if changed != nil {
		err = t.commit(ctx, changed)
	}
	if err == nil { // its children may have changed too
		err = t.commit(ctx, nil)
	}
	return e.cfg.toAPIError(err)
}

// checkNoLateStep returns an error if the run with this key has ended, but one of its steps is still in progress.
func (t *term) checkNoLateStep(key string) error {
	if t.lateAttemptOf(key) == nil {
		return nil
	}
	return apierror.New(admin.KindRefused,
		fmt.Sprintf("a step of the run %q is still in progress, and would run twice at once", key),
		"retry when it has returned; if it hangs, restart its program, for example by a switchover")
}

// lateAttemptOf returns an attempt whose step is still in progress although the run with this key has ended, or nil.
func (t *term) lateAttemptOf(key string) *attempt {
	for _, a := range t.lateAttempts {
		if a.run.key == key {
			return a
		}
	}
	return nil
}

// refuse returns the API error for an operation that the state of a run does not allow.
func refuse(key string, rec *Record, why string) error {
	return apierror.New(admin.KindRefused, fmt.Sprintf("the run %q has the state %s: %s", key, rec.State, why), "")
}

// acceptAdvice switches off the check of the workflow's code for which a run was given up, when an operator retries it.
func (r *Record) acceptAdvice() {
	switch codec.RunReasonOf(r.Message.Error) {
	case record.ChangedCode:
		r.Code = flowapi.AnyCode
	case record.ChangedPosition:
		r.ByPosition = true
	case record.ChangedSleep:
		r.AnySleep = true
	default:
	}
}
