package runs

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

// The runs with one order key wait in a line, called a lane, and only the first has the turn to work. A run leaves its
// lane when it ends, for example by failing. An operator can then retry the run, which also resumes the descendants
// that the run still needs. At first all these runs are deferred: they join neither a lane nor their workflow's queue.
//
// A deferred run waits until the retry has resumed all the other runs too. It also waits until each ancestor in its
// Header.WaitsFor has got the turn. Then the run is admitted, which means that it joins its lane or queue. Runs that
// are admitted together go to the back of their lanes, in the order in which they were first started.
//
// After a retry, a child may work only once its parent has the turn. Until then the child must not even line up for its
// own order key, or four runs could deadlock. Suppose that the parents A and B share one key, and that their children
// share another. B waits behind A, but B's child has lined up ahead of A's child. Then A waits for its child, A's child
// for B's child, B's child for B's turn, and B for A.

// gatherFor is how long the master waits for the next retry, after a client has announced a series of retries with
// [Engine.GatherRetries]. The master holds the retried runs back during the series, so that it can line them all up in
// their original order.
const gatherFor = 10 * time.Second

// deferredRuns has the runs that a retry has resumed, but that the master still holds back.
type deferredRuns struct {
	due     []*run            // The next call of passTurns checks whether these runs can be admitted.
	waiting map[string][]*run // This has the runs that wait for an ancestor's turn, by the ancestor's cache key.
	// A retry resumes descendants before their ancestor, and can be interrupted in between. The field left has the
	// descendants that were resumed without their ancestor. Each value is that ancestor's cache key.
	left map[*run]string

	gathered    []*run          // These runs wait until a series of retries is complete.
	gatherKeys  map[laneID]bool // These are the gathered runs' lanes. A new run for one of them is gathered too.
	gatherUntil time.Time       // Until this time, further retries are expected.
}

// laneID names a lane, the line of a workflow's runs with one order key. The lane need not exist yet.
type laneID struct{ workflow, orderKey string }

func newDeferredRuns() deferredRuns {
	return deferredRuns{waiting: map[string][]*run{}, left: map[*run]string{}, gatherKeys: map[laneID]bool{}}
}

// GatherRetries announces that more retries will follow. The resumed runs line up for their order keys only when
// [Engine.AdmitRetries] is called, or after gatherFor.
func (e *Engine) GatherRetries() {
	if t := e.current(); t != nil {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.deferred.gatherUntil = time.Now().Add(gatherFor)
	}
}

// AdmitRetries lines up the runs that were held back since [Engine.GatherRetries], and returns once their new places in
// the order are committed.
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

// turnsToAwait decides which ancestors a retried run has to wait for. A run may work only after its retried ancestors
// have got the turn for their order keys.
//
// A retry calls turnsToAwait for each run, from parent to child, and passes down a list of such ancestors. The
// parameter inherited is the list from rec's parent. The first result is the list for rec itself, and the second is the
// list to pass to rec's children.
func (t *term) turnsToAwait(rec *Record, inherited []string) (own, forChildren []string) {
	key := rec.Message.ID
	r := t.runs[key]
	isInLane := rec.pinned() && r != nil && r.lane != nil

	// A run that already blocks other runs must not wait for its ancestors. An ancestor could be behind one of the
	// blocked runs, and all three would deadlock. A run can block others if it is in a lane, or if it keeps a cancelled
	// ancestor's turn.
	if isInLane || len(rec.Keeps) > 0 {
		inherited = nil
	}

	hasTurn := isInLane && !r.isBehind()
	if rec.OrderKey == "" || len(rec.Keeps) > 0 || hasTurn {
		return inherited, inherited
	}
	return inherited, append(slices.Clip(inherited), key)
}

// deferRun holds a run back, so that it neither lines up for its order key nor enters its workflow's queue.
func (t *term) deferRun(r *run, h *Header) {
	r.isDeferred = true
	r.waitsFor = h.WaitsFor
	r.place = h.Place
	t.countKey(r, h)
}

// gather holds a run back until the present retry is complete. If the client has announced further retries, the run
// waits for those too.
func (t *term) gather(r *run, h *Header) {
	t.deferRun(r, h)
	t.deferred.gathered = append(t.deferred.gathered, r)
	t.deferred.gatherKeys[laneID{r.queue.name, h.OrderKey}] = true
}

// placeNewRun puts a new run behind all other runs with its order key, including those that a retry has gathered.
func (t *term) placeNewRun(r *run, h *Header) {
	t.takeLastPlace(r.queue, h)
	if t.deferred.gatherKeys[laneID{r.queue.name, h.OrderKey}] {
		h.Behind = true
		t.gather(r, h)
	} else {
		t.joinLane(r, h)
	}
}

// reviewWaiting makes the next call of passTurns check the runs that wait for the ancestor with this cache key.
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

		// Sort by the time of the first start. Runs that were started in the same millisecond keep their former order.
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

// awaitedAncestor returns the cache key of the ancestor whose turn a deferred run has to wait for, or "". It also
// returns that ancestor's lane, or nil if the ancestor is in no lane. The search goes upwards from the nearest
// ancestor, and stops at the first one that has a turn or waits for one. That ancestor does its own waiting for the
// ancestors above it.
func (t *term) awaitedAncestor(r *run) (key string, _ *lane) {
	for _, key := range slices.Backward(r.waitsFor) {
		ancestor := t.runs[key]
		kept := slices.IndexFunc(r.keeps, func(turn Turn) bool { return turn.Run == key })
		isUnfinished := ancestor != nil && !ancestor.ended

		switch {
		case ancestor != nil && ancestor.lane != nil && ancestor.lane.holder == ancestor:
			return "", nil
		case kept >= 0:
			l := t.laneOf(r.keeps[kept])
			if k := l.keptAt(r.keeps[kept].Place); k != nil && !k.hasBegun {
				return key, l
			}
			return "", nil
		case isUnfinished && (ancestor.isBehind() || ancestor.isDeferred):
			return key, ancestor.lane
		case t.isLeftByRetry(r, key):
			return key, nil
		}
	}
	return "", nil
}

// isLeftByRetry reports whether a retry has resumed r, but was interrupted before it resumed the given ancestor. A
// takeover or an error can cause that. In that case r waits until an operator retries the ancestor again. The result is
// false if r is cancelled.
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

// admitRun releases a run that was held back. A run with an order key lines up behind the others with that key, and any
// other run enters its workflow's queue. The run's record must be loaded.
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
	_ = t.save(r) // If the save fails, the run's next attempt saves it again.
	t.asleep.remove(r)
	if !r.ended {
		t.enqueue(r, true, 0)
	}
}
