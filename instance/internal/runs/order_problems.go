package runs

import (
	"maps"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/internal/finding"
)

// This file decides when the findings about order keys apply. The file order_findings.go words them.

const (
	// heldAfter is how long one run may keep others waiting before the status mentions it.
	heldAfter = 5 * time.Minute
	// keylessFor is how long the status mentions the runs that lacked their order key, after the last one has ended.
	keylessFor = time.Hour
)

// holdup describes the runs of a workflow that keep others waiting.
type holdup struct {
	workflow string
	keys     int // This many order keys are held.
	waiting  int // This many runs wait for those keys.

	// The fields below describe the holder that was started first.
	id       string
	behind   int  // This many runs wait for it.
	hasEnded bool // It was cancelled or removed, but its step has not returned.
}

// holdupOf sums up the lanes of a workflow in which runs wait for a run that matches.
func (t *term) holdupOf(q *queue, matches func(*run) bool) holdup {
	h := holdup{workflow: q.name}
	var first *run
	for l := range q.contended {
		r := t.blockerOf(l)
		if r == nil || !matches(r) {
			continue
		}

		h.keys++
		h.waiting += l.Len()
		if first == nil || r.place < first.place {
			first = r
		}
	}

	if first != nil {
		h.id = first.id()
		h.behind = first.lane.Len()
		h.hasEnded = first.lane.holder != first
	}
	return h
}

// holdsGivenUp reports whether a run has the turn although it was given up.
func holdsGivenUp(r *run) bool { return r.lane.holder == r && r.isGivenUp() }

// holdsLong reports whether a run that is not given up has kept others waiting for long.
func holdsLong(r *run) bool { return !holdsGivenUp(r) && time.Since(r.lane.waitedSince) > heldAfter }

// givenUpProblem reports the given-up runs of a workflow, together with the runs that wait behind them.
func (t *term) givenUpProblem(q *queue, count int) *finding.Draft {
	if h := t.holdupOf(q, holdsGivenUp); h.keys > 0 {
		return stuckKeyFinding(count, h)
	}
	return givenUpFinding(q.name, count)
}

// keylessEnds counts the runs that have ended without the order key that their workflow expects.
type keylessEnds struct {
	count int
	last  time.Time
}

func (k *keylessEnds) add() {
	k.count = k.recent() + 1
	k.last = time.Now()
}

// recent returns the count, or 0 once no run was added for keylessFor.
func (k *keylessEnds) recent() int {
	if time.Since(k.last) > keylessFor {
		return 0
	}
	return k.count
}

// orderAdvice reports the order keys that are held for long or have no room, and the runs that lack their key.
func (t *term) orderAdvice() (all []admin.Finding) {
	for _, name := range slices.Sorted(maps.Keys(t.queues)) {
		q := t.queues[name]
		if h := t.holdupOf(q, holdsLong); h.keys > 0 {
			all = append(all, t.cfg.finish(heldKeyFinding(h)))
		}
		if most, keys := q.refusals.recent(); keys > 0 {
			all = append(all, t.cfg.finish(refusedKeyFinding(name, most, keys)))
		}

		unfinished := q.runs - q.keyed
		if count := unfinished + q.keyless.recent(); q.settings.Ordered && count > 0 {
			all = append(all, t.cfg.finish(keylessFinding(name, count, unfinished)))
		}
	}
	return all
}
