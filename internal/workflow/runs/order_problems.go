package runs

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/advice/finding"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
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

	// The descendants of a cancelled run block its order key until they have stopped. If the blocking run is such a
	// descendant, the field cancelled names its cancelled ancestor.
	cancelled flowapi.Run
}

// hold describes a blocked order key. It has the lane, which is the line of runs with that key, and the run that they
// wait for.
type hold struct {
	lane *lane
	run  *run
}

// holds returns the blocked order keys, grouped by the workflow of the run that blocks each key. The blocking run
// usually belongs to the same workflow as the waiting runs. But it can also be a descendant of a cancelled run, and
// belong to another workflow.
func (t *term) holds() map[string][]hold {
	all := map[string][]hold{}
	for _, q := range t.queues {
		for l := range q.contended {
			if r := t.blockerOf(l); r != nil {
				all[r.queue.name] = append(all[r.queue.name], hold{lane: l, run: r})
			}
		}
	}
	return all
}

// holdupOf summarizes the blocked order keys that the function matches selects. All blocking runs in the slice holds
// must belong to the same workflow.
func holdupOf(holds []hold, matches func(hold) bool) holdup {
	var h holdup
	var first hold
	for _, held := range holds {
		if !matches(held) {
			continue
		}

		h.keys++
		h.waiting += held.lane.Len()
		if first.run == nil || held.isBefore(first) {
			first = held
		}
	}
	if first.run == nil {
		return h
	}

	h.workflow = first.run.queue.name
	h.id = first.run.id()
	h.behind = first.lane.Len()
	h.hasEnded = first.run.ended && !first.isGivenUp()
	if first.run.lane != first.lane {
		h.cancelled = runOf(first.lane.presentKeptTurn().Run)
	}
	return h
}

// isBefore reports whether the blocking run of h was started before the blocking run of other.
func (h hold) isBefore(other hold) bool {
	a := h.run
	b := other.run
	return cmp.Or(cmp.Compare(a.place, b.place), cmp.Compare(a.created, b.created), cmp.Compare(a.key, b.key)) < 0
}

// isGivenUp reports whether the blocking run was given up, and still blocks the order key. The blocked key can be the
// run's own order key, or that of a cancelled ancestor.
func (h hold) isGivenUp() bool {
	hasTurn := h.lane.holder == h.run || (len(h.run.keeps) > 0 && !h.run.removed)
	return hasTurn && h.run.isGivenUp()
}

// isLong reports whether the blocking run has kept other runs waiting for longer than heldAfter. It returns false if
// the blocking run is given up, because givenUpProblem already reports that case.
func (h hold) isLong() bool { return !h.isGivenUp() && time.Since(h.lane.waitedSince) > heldAfter }

// givenUpProblem reports the given-up runs of a workflow, together with the runs that wait behind them.
func (t *term) givenUpProblem(q *queue, count int) *finding.Draft {
	if h := holdupOf(t.holds()[q.name], hold.isGivenUp); h.keys > 0 {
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

// orderAdvice reports the order keys that one run has blocked for a long time, and the order keys whose new runs were
// refused for lack of room. It also reports runs that lack the order key that their workflow expects, and retries that
// were interrupted.
func (t *term) orderAdvice() (all []admin.Finding) {
	if ancestors := t.leftByRetries(); len(ancestors) > 0 {
		all = append(all, t.cfg.finish(interruptedRetryFinding(runOf(ancestors[0]), len(ancestors)-1)))
	}

	holds := t.holds()
	for _, name := range slices.Sorted(maps.Keys(t.queues)) {
		q := t.queues[name]
		if h := holdupOf(holds[name], hold.isLong); h.keys > 0 {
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
