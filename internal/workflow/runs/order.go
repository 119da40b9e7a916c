package runs

import (
	"cmp"
	"container/heap"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/apierror"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

// The unfinished runs of a workflow with one order key form a lane. One of them has the turn, and only that one enters
// the workflow's queue. It keeps the turn until its end is saved and its steps have returned. A program receives an
// attempt only once that is committed, so the next run never works before that end is committed too. Both usually share
// one commit.
//
// If a run is cancelled, the next run in its lane waits until the cancelled run's descendants have stopped; see
// order_kept.go. If a run is retried, its descendants wait until that run has the turn again; see order_retry.go.
//
// A lane is not stored. Each run stores its key, its place, and whether it is still behind another run. So a new master
// resumes the runs that have their turn at once, and reads the others together with the sleeping runs.

// longLane is the number of waiting runs from which a lane may no longer use all the room for unfinished runs.
const longLane = 100

// turns has the lanes whose turn may have to be passed on.
type turns struct {
	vacant  []*lane        // The next call of passTurns looks at these lanes.
	delayed map[*lane]bool // Each tick checks these lanes, because they wait for a step, a descendant or an import.
}

// knowsAllRuns reports whether the term has read all inherited runs, so that the order in each lane is known.
func (t *term) knowsAllRuns() bool {
	select {
	case <-t.allRead:
		return true
	default:
		return false
	}
}

// awaitLanes delays the start of a run with an order key until the term knows the last place of its lane. The caller
// must not hold mu.
func (t *term) awaitLanes(ctx context.Context, n flowapi.Run) error {
	if n.OrderKey == "" || t.knowsAllRuns() {
		return nil
	}

	select {
	case <-t.allRead:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// checkHasOrderKey refuses a run without an order key if the program has declared that its workflow needs one. A new
// master knows that only once the program has connected.
func (t *term) checkHasOrderKey(n flowapi.Run) error {
	if q := t.queues[n.Workflow]; n.OrderKey != "" || q == nil || !q.settings.Ordered {
		return nil
	}
	return apierror.New(admin.KindRefused,
		fmt.Sprintf("the workflow %.64q keeps its runs in order, and a run without an order key would overtake them",
			n.Workflow),
		"pass the key with --order-key or orderKey, or give the program that starts it flow.OrderBy or order_by=")
}

// checkLaneRoom refuses a further run for a long lane once the unfinished runs have used half of their room. One key
// that is stuck could otherwise fill the cache, and stop the starts of all workflows. parent is the cache key of the
// run's parent, or "".
func (t *term) checkLaneRoom(n flowapi.Run, parent string) error {
	q := t.queues[n.Workflow]
	if q == nil {
		return nil
	}
	l := q.lanes[n.OrderKey]
	if l == nil || l.Len() < longLane {
		return nil
	}

	// The lane cannot get shorter while its holder waits to start a child.
	if l.holder != nil && l.holder.key == parent {
		return nil
	}

	// Any start needs memory for the unfinished runs to double, so half of that room is a factor of four.
	hasMemory := t.store.named.CanGrow(4)

	// The query names no particular run, because the cache exempts children from its limit of entries.
	entries := len(t.runs) + len(t.inFlight.pages)
	if hasMemory && t.store.named.Room(codec.RunPrefix, 0, entries) == nil {
		return nil
	}

	q.refusals.add(l.key)
	return apierror.New(admin.KindFull,
		fmt.Sprintf("%d runs wait for the order key %.64q, and the rest of the cache is kept for other keys",
			l.Len(), l.key),
		t.cfg.Target.Sprintf("try again later; on the master, %s names the run that they wait for",
			shell.Interlok("messages ls --phase queued --workflow", q.name)),
		cachetypes.ErrFull)
}

// takeLastPlace records in the header of a run that is started or retried that it comes after all others with its key.
// The place is the length of the cache's log, because the clocks of two masters can differ. Runs that were imported
// from another cluster can have greater places.
func (t *term) takeLastPlace(q *queue, h *Header) {
	h.Place = t.cfg.Cache.Pos().N + 1
	h.Behind = !t.knowsAllRuns()
	if l := q.lanes[h.OrderKey]; l != nil {
		h.Place = max(h.Place, l.lastPlace+1)
		h.Behind = true
	}
}

// joinLane adds a run to the lane of its order key, if it has one.
func (t *term) joinLane(r *run, h *Header) {
	if h.OrderKey == "" {
		return
	}

	l := t.openLane(r.queue, h.OrderKey)
	r.lane = l
	r.place = h.Place
	t.countKey(r, h)
	l.lastPlace = max(l.lastPlace, h.Place)

	if l.holder == nil && !h.Behind {
		l.holder = r
		l.waitedSince = time.Now()
	} else {
		heap.Push(l, r)
	}
}

// openLane returns the lane of an order key, and creates it on first use.
func (t *term) openLane(q *queue, key string) *lane {
	if q.lanes[key] == nil {
		q.lanes[key] = &lane{key: key, queue: q}
		t.reviewLane(q.lanes[key])
	}
	return q.lanes[key]
}

// countKey adds a run to its queue's count of runs with an order key, if the run has one. A second call does nothing.
func (t *term) countKey(r *run, h *Header) {
	if h.OrderKey != "" && !r.hasKey {
		r.hasKey = true
		r.queue.keyed++
	}
}

// leaveLane removes a run from its lane, and can be repeated. It begins no attempt, because its callers may have
// records loaded.
func (t *term) leaveLane(r *run) {
	switch l := r.lane; {
	case r.isBehind():
		heap.Remove(l, r.laneIndex-1)
	case l != nil && l.holder == r:
		l.holder = nil
		t.reviewLane(l)
	}
}

// reviewLane makes the next call of passTurns look at a lane, which may be nil.
func (t *term) reviewLane(l *lane) {
	if l != nil {
		t.turns.vacant = append(t.turns.vacant, l)
	}
}

// reviewDelayedLanes makes the next call of passTurns look at the lanes that have had to wait.
func (t *term) reviewDelayedLanes() {
	for l := range t.turns.delayed {
		t.reviewLane(l)
	}
	clear(t.turns.delayed)
}

// passTurns lets waiting runs go on. It first checks the deferred runs, which are retried runs that the master still
// holds back; see order_retry.go. Those that need not wait any longer join their lane or their workflow's queue. Then,
// in each lane in which no run has the turn, it passes the turn to the next run.
func (t *term) passTurns() {
	if !t.knowsAllRuns() || t.isPaused() {
		return
	}

	for t.admitDeferred(); len(t.turns.vacant) > 0; t.admitDeferred() {
		vacant := t.turns.vacant
		t.turns.vacant = nil
		for _, l := range vacant {
			t.passTurn(l)
		}
	}
}

// passTurn passes the turn to the first waiting run of a lane, unless a run already has it. It deletes an empty lane.
func (t *term) passTurn(l *lane) {
	if l.holder != nil || l.queue.lanes[l.key] != l { // Meanwhile a run has got the turn, or the lane was deleted.
		return
	}

	switch kept := t.dueKeptTurn(l); {
	case time.Now().Before(l.pausedUntil), t.lateRunOf(l) != nil:
		t.turns.delayed[l] = true
	case kept != nil:
		t.turns.delayed[l] = true
		t.beginKeptTurn(l, kept)
	case l.Len() == 0:
		delete(l.queue.lanes, l.key)
	default:
		t.beginTurn(heap.Pop(l).(*run))
	}
}

// beginTurn puts a run at the back of its workflow's queue, so that a busy key starves no other.
func (t *term) beginTurn(r *run) {
	r.lane.holder = r
	r.lane.waitedSince = time.Now()
	t.reviewWaiting(r.key)
	if !r.ended {
		t.asleep.remove(r)
		t.enqueue(r, false, r.wake)
	}
}

// blockerOf returns the run for which the others in a lane wait, or nil. A lane has the unfinished runs of a workflow
// with one order key. The result is normally the run whose turn it is to execute. If the previous run has ended but one
// of its steps has not returned yet, the result is that previous run. If a cancelled run has a descendant that has not
// stopped yet, the result can be that descendant, even if it belongs to another workflow.
func (t *term) blockerOf(l *lane) *run {
	if l.holder != nil {
		return cmp.Or(t.keeperOf(l.keptAt(l.holder.place)), l.holder)
	}
	return cmp.Or(t.lateRunOf(l), t.keeperOf(t.dueKeptTurn(l)))
}

// lateRunOf returns a run of a lane that was cancelled or removed, and whose step has not returned yet, or nil.
func (t *term) lateRunOf(l *lane) *run {
	for _, a := range t.lateAttempts {
		if a.run.lane == l {
			return a.run
		}
	}
	return nil
}

// awaitsOwnLane reports whether a wait can never end, because it is only for children that are behind the waiting run.
func (t *term) awaitsOwnLane(a *attempt, s *step) bool {
	if a.run.lane == nil || len(s.signals) == 0 || !Endless(a.readyAt(s)) {
		return false
	}

	for _, signal := range s.signals {
		child := t.childInOwnWorkflow(a, nameOf(signal))
		if child == nil || child.lane != a.run.lane || !child.isBehind() {
			return false
		}
	}
	return true
}

// childInOwnWorkflow returns the unfinished child whose end is the given signal, if the child has the workflow of its
// parent. Otherwise it returns nil.
func (t *term) childInOwnWorkflow(parent *attempt, signal string) *run {
	if !codec.StartsChild(signal) {
		return nil
	}

	// The signal has the workflow's name in an escaped form, so only its number is used.
	workflow := parent.run.queue.name
	slot := flowapi.FitStepName("("+workflow+")") + signal[strings.LastIndexByte(signal, '#'):]
	key := codec.RunPrefix + workflow + "/" + parent.key(slot)
	if signalOf(key) != signal {
		return nil
	}
	return t.find(key)
}

// awaitedTurn returns the lane in which the run r waits. r may be nil.
//
// After a retry, r may be held back until one of its ancestors has the turn. awaitedTurn then returns the lane in which
// that ancestor waits. The ancestor may be in no lane yet, because its own retry is not complete. In that case
// awaitedTurn returns a nil lane and the ancestor's cache key.
func (t *term) awaitedTurn(r *run) (l *lane, ancestor string) {
	for r != nil && r.isDeferred && !r.ended {
		key, l := t.awaitedAncestor(r)
		if l != nil {
			return l, ""
		}
		ancestor = cmp.Or(key, ancestor)
		r = t.runs[key]
	}

	if r != nil && r.isBehind() {
		return r.lane, ""
	}
	return nil, ancestor
}

// Ahead returns the run that blocks the run with this cache key, or the zero value. On a slave it is always zero.
func (e *Engine) Ahead(key string) flowapi.Run {
	t := e.current()
	if t == nil {
		return flowapi.Run{}
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	l, ahead := t.awaitedTurn(t.runs[key])
	if l != nil {
		if blocker := t.blockerOf(l); blocker != nil {
			ahead = blocker.key
		}
	}
	return runOf(ahead)
}
