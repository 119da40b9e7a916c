package hook

import (
	"cmp"
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/report"
)

// The instance has one open step of each name for a message. So the runs of a producer that overlap, as for the
// parcels of one order, are reported as one, which ends with the last of them and has completed only if all have.

type overlapKey struct {
	message *report.Message
	step    string
}

type overlap struct {
	began    time.Time // when the first run began
	runs     int
	recorded bool   // whether the instance may have received a start
	owed     bool   // whether a start was queued
	failure  string // the first error of a run
}

var (
	overlapsMu sync.Mutex // guards overlaps; an end is queued under it, so that it precedes the next start
	overlaps   = map[overlapKey]overlap{}
)

// beginRun counts a run of a producer, before its start is queued.
func (sp *Span) beginRun() {
	overlapsMu.Lock()
	defer overlapsMu.Unlock()
	key := overlapKey{sp.message, sp.start.Step}
	o := overlaps[key]
	if o.runs++; o.runs == 1 {
		o.began = sp.began
	}
	overlaps[key] = o
}

// endRun reports the end of a producer if this was its last run. The run has completed if failure is empty.
func (sp *Span) endRun(failure string, recorded bool) {
	overlapsMu.Lock()
	defer overlapsMu.Unlock()
	key := overlapKey{sp.message, sp.start.Step}
	o := overlaps[key]
	o.recorded, o.owed = o.recorded || recorded, o.owed || !sp.dropped
	o.failure = cmp.Or(o.failure, failure)
	if o.runs--; o.runs > 0 {
		overlaps[key] = o
		return
	}
	delete(overlaps, key)
	if o.recorded {
		sp.queueEnd(o.began, o.failure, o.owed)
	}
}
