package ledger

import (
	"sync"
	"time"
)

// Committing reports whether a call waits for its commit.
func (l *Ledger) Committing() bool { return l.committing.Load() > 0 || l.committingReports.Load() > 0 }

// beginWait counts an answer that has to pass [Session.Commit].
func (l *Ledger) beginWait(a *Answer) {
	if !a.isReport {
		l.committing.Add(1)
		return
	}

	l.committingReports.Add(1)
	if a.publisher != nil {
		l.producerWaits.begin(time.Now())
	}
}

// endWait undoes beginWait. err is the error that the program receives in place of the answer.
func (l *Ledger) endWait(a *Answer, err error) {
	if !a.isReport {
		l.committing.Add(-1)
		return
	}

	l.committingReports.Add(-1)
	if a.publisher != nil {
		l.producerWaits.end(time.Now(), err == nil)
	}
}

// ForgoCommit replaces [Session.Commit] for the end of a reported message, if its program does not wait for the answer.
func (l *Ledger) ForgoCommit(a *Answer) { l.endWait(a, nil) }

// ProducerWait returns for how long producers have waited for their commits without one of them being allowed to run.
// It returns 0 if none waits now.
func (l *Ledger) ProducerWait() time.Duration { return l.producerWaits.waitTime(time.Now()) }

// retryPause is the longest pause between the refusal of a producer and the next call that still counts as one wait.
const retryPause = 3 * time.Second

// producerWaits tracks how long producers have been asking to run without being allowed to.
type producerWaits struct {
	mu        sync.Mutex // guards the fields below
	pending   int        // calls of call.Publish that have no answer yet
	since     time.Time  // when the wait began
	refusedAt time.Time  // when a producer was last refused; zero if one could run after that
}

// begin records that a producer has begun to wait.
func (w *producerWaits) begin(now time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.isWaiting(now) {
		w.since = now
	}
	w.pending++
}

// end records that a producer has its answer, and whether it may run.
func (w *producerWaits) end(now time.Time, granted bool) {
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
func (w *producerWaits) isWaiting(now time.Time) bool {
	return w.pending > 0 || now.Sub(w.refusedAt) <= retryPause
}

// waitTime returns for how long producers are known to have waited. A producer that was refused may have given up.
func (w *producerWaits) waitTime(now time.Time) time.Duration {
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
