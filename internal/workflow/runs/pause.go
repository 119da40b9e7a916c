package runs

import (
	"cmp"
	"math/rand/v2"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

// Runs that a busy receiver has refused together would return together, and be refused again. So their pauses are
// lengthened at random. The addition is at most half of the pause, and at most maxSpread.
const (
	// crowdWindow is the time within which the failures of two runs count as one event.
	crowdWindow = time.Second
	// exactBackoffs is how many of a step's first back-offs are never lengthened, because most errors pass by then.
	exactBackoffs = 2
	// maxSpread limits the random time that is added to the pause before a retry. Without this limit, a pause of one
	// day could grow by hours.
	maxSpread = time.Minute
)

// failure records that a run has to try something again.
type failure struct {
	run *run
	at  time.Time
}

// pauseAfter returns for how many milliseconds a run pauses after the reported error. failures counts that error too.
func (t *term) pauseAfter(r *run, report flowapi.Report, failures int) int64 {
	requested := min(report.Ms, maxWaitMs)
	pause := backoff(cmp.Or(report.BackoffMs, r.queue.settings.BackoffMs), failures)
	if t.cfg.exactPauses {
		return max(pause, requested)
	}

	// The present time is rounded down to a millisecond, and the receiver must not be called early.
	pause = max(pause, requested+1)

	isInCrowd := r.queue.noteFailure(r)
	if isInCrowd && (requested > 0 || failures > exactBackoffs) {
		pause += rand.Int64N(min(pause/2, maxSpread.Milliseconds()) + 1)
	}
	return pause
}

// noteFailure records that a run has failed, and reports whether another unfinished run has just failed too.
func (q *queue) noteFailure(r *run) (isInCrowd bool) {
	if q.lastFailure.run != r {
		q.otherFailure = q.lastFailure
	}
	q.lastFailure = failure{run: r, at: time.Now()}

	other := q.otherFailure
	return other.run != nil && !other.run.ended && time.Since(other.at) < crowdWindow
}

// backoff returns the pause after the given number of failures, in milliseconds. The pause begins with first, and
// doubles with each failure up to maxBackoff. The shift is limited so that it cannot overflow.
func backoff(first int64, failures int) int64 {
	first = min(cmp.Or(first, defaultBackoff.Milliseconds()), maxWaitMs)
	return max(first, min(first<<min(failures-1, 20), maxBackoff.Milliseconds()))
}
