package runs

import (
	"context"

	"github.com/interlok-ha/interlok-ha/internal/host/timing"
)

// While the work of another master is on its way, a run may be stale or missing. So no attempt and no step begins, and
// no turn passes. Callers wait too, because a signal or a cancel for a stale version would conflict with the progress
// of the other one. See PROTOCOL.md §10.4.

// isPaused reports whether the cache waits for such work, or the term has not read what has arrived.
func (t *term) isPaused() bool { return t.amender.PausePhase() != t.resumedPhase.Load() }

// resumeAfterPause reads the runs that a pause has brought, if that has ended, and lets the term go on. It locks mu.
func (t *term) resumeAfterPause() {
	phase := t.amender.PausePhase()
	if phase%2 == 1 || phase == t.resumedPhase.Load() || !t.knowsAllRuns() {
		return
	}
	t.reconcile()

	t.mu.Lock()
	defer t.mu.Unlock()
	t.resumedPhase.Store(max(phase, t.resumedPhase.Load()))
	t.passTurns()
	t.dispatchAll()
}

// awaitResume waits until the term is not paused, and fails if ctx ends first. It locks mu.
func (t *term) awaitResume(ctx context.Context) error {
	for t.resumeAfterPause(); t.isPaused() && t.ctx.Err() == nil; t.resumeAfterPause() {
		if !timing.Sleep(ctx, pollEvery) {
			return t.cfg.toAPIError(ctx.Err())
		}
	}
	return nil
}
