package runs

import (
	"context"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

// EventRetriedNow says that an operator has cut short the pause before the next try of a run's failed steps. Unlike
// EventRetried, this event does not repeat a step that has failed permanently, and does not reset the counts of
// failures.
const EventRetriedNow = "retried-now"

// RetryNow does what Retry does, and also makes each failed step that is waiting for its next try run at once. That
// applies to the steps of the run and of its unfinished descendants. A run that was only waiting for such a try keeps
// its place among the runs with its order key.
func (e *Engine) RetryNow(ctx context.Context, n flowapi.Run) error {
	return e.operate(ctx, n, func(t *term, rec *Record) (*run, error) {
		wasRetried, err := t.retry(keyOf(n), nil)
		t.passTurns()
		if err != nil {
			return nil, e.cfg.toAPIError(err)
		}

		wasPausing, err := t.endPausesOfTree(keyOf(n))
		if wasRetried || wasPausing || err != nil {
			return nil, e.cfg.toAPIError(err)
		}
		return nil, refuse(keyOf(n), rec, "it is in no pause between tries, and --now ends no sleep or wait")
	})
}

// endPausesOfTree calls endPauses for a running run and its running descendants. It reports whether any pause has
// ended.
func (t *term) endPausesOfTree(key string) (did bool, _ error) {
	rec, err := t.newestRecord(key)
	if rec == nil || rec.State != flowapi.Running {
		return false, err
	}

	for _, c := range t.store.children(rec) {
		if c.ended {
			continue
		}

		also, err := t.endPausesOfTree(c.key)
		if err != nil {
			return false, err
		}
		did = did || also
	}

	also, err := t.endPauses(key)
	return did || also, err
}

// endPauses makes the failed steps of one run due at once, and reports whether any of them was waiting for its next
// try.
func (t *term) endPauses(key string) (did bool, _ error) {
	r, err := t.openRun(key)
	if r == nil {
		return false, err
	}

	stored, _ := t.store.get(key) // The call of openRun has saved all changes.
	if r.ended || !t.store.awaitsTry(&stored, &r.rec.Header) {
		return false, t.save(r)
	}

	t.record(r, Event{Type: EventRetriedNow, Instance: t.cfg.Instance})
	if a := r.attempt; a != nil {
		a.endPauses()
		a.wakeBranches(time.Now().UnixMilli())
		a.wake = min(a.wake, 1) // If the attempt is about to suspend itself for the pause, it wakes up again at once.
	} else {
		t.wake(r)
	}
	return true, t.save(r)
}

// endPauses makes the steps that have failed due at once.
func (a *attempt) endPauses() {
	for _, s := range a.steps {
		if s.failures > 0 {
			s.due = 1 // This is a time in the past.
		}
	}
}
