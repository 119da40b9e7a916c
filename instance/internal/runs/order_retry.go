package runs

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/flowapi"
)

// A retry defers the runs that it resumes, if they have lost their turn or have an ancestor that has. A deferred run is
// in no lane and in no queue. It is admitted when the retry is complete, and the ancestors in Header.WaitsFor allow it.
// Runs that are admitted together go to the back of their lanes in the order of their first starts.
//
// A child must not enter its own lane before its parent has the turn. It could otherwise get ahead of a child of the
// run that is ahead of its parent, and each of the four would wait for another.

// gatherFor is how long the runs of a command's retries stay deferred if the rest of those retries does not arrive.
const gatherFor = 10 * time.Second

// deferredRuns has the runs that a retry has resumed, and that are not admitted yet.
type deferredRuns struct {
	due     []*run            // The next call of passTurns looks at these runs.
	waiting map[string][]*run // These runs wait for the turn of the ancestor with this cache key.
	left    map[*run]string   // An interrupted retry has resumed these runs, but not the ancestor with this cache key.

	gathered    []*run          // These runs wait for further retries of their command.
	gatherKeys  map[laneID]bool // The gathered runs have these keys. A new run with one of them is gathered too.
	gatherUntil time.Time       // Until this time, further retries are expected.
}

// laneID names a lane, which need not exist.
type laneID struct{ workflow, orderKey string }

func newDeferredRuns() deferredRuns {
	return deferredRuns{waiting: map[string][]*run{}, left: map[*run]string{}, gatherKeys: map[laneID]bool{}}
}

// GatherRetries announces that a command retries several runs. These take their places only at [Engine.AdmitRetries].
func (e *Engine) GatherRetries() {
	if t := e.current(); t != nil {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.deferred.gatherUntil = time.Now().Add(gatherFor)
	}
}

// AdmitRetries lets the gathered runs take their places, and returns once those are committed.
func (e *Engine) AdmitRetries(ctx context.Context) error {
	t := e.current()
	if t == nil {
		return nil
	}

	t.mu.Lock()
	hasGathered := len(t.deferred.gathered) > 0
	t.deferred.gatherUntil = time.Time{}
	t.passTurns()
	t.mu.Unlock()

	if !hasGathered {
		return nil
	}
	return e.cfg.toAPIError(t.commit(ctx, nil))
}

// turnsToAwait returns the ancestors for whose turns a run has to wait if a retry resumes it, and those for its
// children. inherited has the ones that the retry has passed on its way down to the run.
func (t *term) turnsToAwait(rec *Record, inherited []string) (own, forChildren []string) {
	key := rec.Message.ID
	r := t.runs[key]
	isInLane := rec.pinned() && r != nil && r.lane != nil

	// A run that has a place, or keeps one, does not wait for its ancestors, because the runs ahead of those may be
	// waiting for it.
	if isInLane || len(rec.Keeps) > 0 {
		inherited = nil
	}

	if rec.OrderKey == "" || len(rec.Keeps) > 0 || (isInLane && !r.isBehind()) {
		return inherited, inherited
	}
	return inherited, append(slices.Clip(inherited), key)
}

// deferRun keeps a run out of its lane and its queue.
func (t *term) deferRun(r *run, h *Header) {
	r.isDeferred = true
	r.waitsFor = h.WaitsFor
	r.place = h.Place
	t.countKey(r, h)
}

// gather defers a run until the present retry, or all retries of its command, are complete.
func (t *term) gather(r *run, h *Header) {
	t.deferRun(r, h)
	t.deferred.gathered = append(t.deferred.gathered, r)
	t.deferred.gatherKeys[laneID{r.queue.name, h.OrderKey}] = true
}

// placeNewRun puts a new run with an order key behind all others with that key, including the gathered ones.
func (t *term) placeNewRun(r *run, h *Header) {
	t.takeLastPlace(r.queue, h)
	if t.deferred.gatherKeys[laneID{r.queue.name, h.OrderKey}] {
		h.Behind = true
		t.gather(r, h)
	} else {
		t.joinLane(r, h)
	}
}

// reviewWaiting makes the next call of passTurns look at the runs that wait for the ancestor with this cache key.
func (t *term) reviewWaiting(key string) {
	d := &t.deferred
	d.due = append(d.due, d.waiting[key]...)
	delete(d.waiting, key)
}

// admitDeferred admits the deferred runs that need not wait any longer.
func (t *term) admitDeferred() {
	d := &t.deferred
	if len(d.gathered) > 0 && !time.Now().Before(d.gatherUntil) {
		d.due = append(d.due, d.gathered...)
		d.gathered = nil
		clear(d.gatherKeys)
	}

	for len(d.due) > 0 {
		due := d.due
		d.due = nil

		// The former places decide between starts in one millisecond.
		slices.SortStableFunc(due, func(a, b *run) int {
			return cmp.Or(cmp.Compare(a.created, b.created), cmp.Compare(a.place, b.place))
		})

		for _, r := range due {
			if !r.isDeferred || r.ended || t.runs[r.key] != r {
				continue
			}
			if ancestor, l := t.awaitedAncestor(r); ancestor != "" {
				d.waiting[ancestor] = append(d.waiting[ancestor], r)
				if l == nil && !t.isUnfinished(t.runs[ancestor]) {
					d.left[r] = ancestor
				}
			} else if t.load(r) {
				t.admitRun(r)
			}
		}
	}
}

// awaitedAncestor returns the cache key of the ancestor for whose turn a deferred run has to wait, or "". The lane is
// that of the ancestor, or nil if that is in none. The nearest ancestor that has or will get a turn decides, because
// that one waits for the others itself.
func (t *term) awaitedAncestor(r *run) (key string, _ *lane) {
	for _, key := range slices.Backward(r.waitsFor) {
		ancestor := t.runs[key]
		kept := slices.IndexFunc(r.keeps, func(turn Turn) bool { return turn.Run == key })

		switch {
		case ancestor != nil && ancestor.lane != nil && ancestor.lane.holder == ancestor:
			return "", nil
		case kept >= 0:
			l := t.laneOf(r.keeps[kept])
			if k := l.keptAt(r.keeps[kept].Place); k != nil && !k.hasBegun {
				return key, l
			}
			return "", nil
		case ancestor != nil && !ancestor.ended && (ancestor.isBehind() || ancestor.isDeferred):
			return key, ancestor.lane
		case t.isLeftByRetry(r, key):
			return key, nil
		}
	}
	return "", nil
}

// isLeftByRetry reports whether the retry of an ancestor has resumed a run, but not the ancestor, because of a takeover
// or an error. The run then waits until that retry is repeated, unless the run is cancelled.
func (t *term) isLeftByRetry(r *run, ancestorKey string) bool {
	ancestor, _ := t.newestRecord(ancestorKey)
	if ancestor == nil || ancestor.pinned() || ancestor.State == flowapi.Done {
		return false
	}

	rec, _ := t.newestRecord(r.key)
	return rec != nil && !rec.Cancelling
}

// leftByRetries returns the cache keys of the ancestors whose retries were interrupted, in alphabetical order. It
// forgets the runs that no longer wait for such a retry.
func (t *term) leftByRetries() []string {
	maps.DeleteFunc(t.deferred.left, func(r *run, ancestor string) bool {
		return !r.isDeferred || !t.isUnfinished(r) || t.isUnfinished(t.runs[ancestor])
	})
	return slices.Compact(slices.Sorted(maps.Values(t.deferred.left)))
}

// admitRun puts a deferred run, whose record is loaded, at the back of its lane or into its queue.
func (t *term) admitRun(r *run) {
	h := &r.rec.Header
	h.WaitsFor = nil
	h.Behind = false
	r.waitsFor = nil
	r.isDeferred = false

	if h.OrderKey != "" {
		t.takeLastPlace(r.queue, h)
		t.joinLane(r, h)
		t.reviewWaiting(r.key)
	}

	r.dirty = true
	_ = t.save(r) // The run's next attempt tries again.
	t.asleep.remove(r)
	if !r.ended {
		t.enqueue(r, true, 0)
	}
}
