package mirror

import (
	"sync"
	"time"
)

// retryPause is the longest pause between a refused fence and the next one that still counts as one wait.
const retryPause = 3 * time.Second

// fenceWaits tracks how long producers have been requesting a fence without getting one.
type fenceWaits struct {
	mu        sync.Mutex // guards the fields below
	pending   int        // calls of Mirror.Fence that have not returned
	since     time.Time  // when the wait began
	refusedAt time.Time  // when a fence was last refused; zero if one was granted after that
}

// begin records that a call of Mirror.Fence has begun.
func (w *fenceWaits) begin(now time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.isWaiting(now) {
		w.since = now
	}
	w.pending++
}

// end records that a call of Mirror.Fence has returned, and whether it allowed its step to run.
func (w *fenceWaits) end(now time.Time, granted bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.pending--
	w.refusedAt = now
	if granted {
		w.since = now
		w.refusedAt = time.Time{}
	}
}

// isWaiting reports whether a producer waits, or is about to try again. The caller holds w.mu.
func (w *fenceWaits) isWaiting(now time.Time) bool {
	return w.pending > 0 || now.Sub(w.refusedAt) <= retryPause
}

// waitTime returns for how long producers are known to have waited. A producer that was refused may have given up.
func (w *fenceWaits) waitTime(now time.Time) time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case w.pending > 0:
		return now.Sub(w.since)
	case w.isWaiting(now):
		return w.refusedAt.Sub(w.since)
	}
	return 0
}

// FenceWait returns for how long producers have called [Mirror.Fence] without one of them being allowed to run. It
// returns 0 if none does so now.
func (m *Mirror) FenceWait() time.Duration {
	return max(m.ledger.ProducerWait(), m.fenceWaits.waitTime(time.Now()))
}
