package profiler

import (
	"cmp"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/ledger"
)

// innerTable has the state of an attempt's inner deliveries, which are the calls of Deliver by its handler. The
// attempt's mutex guards it.
type innerTable struct {
	// refused has an entry for each inner delivery that the cluster has refused. The value is the effect in which
	// Deliver was called, or nil if it was called outside of any effect.
	refused map[subtask]*effect
	// effects counts the effects in progress of the inner deliveries, at any depth.
	effects int
	// waitEnd is the time until which a refused inner delivery waits for those effects.
	waitEnd time.Time
	// progressAt is when a completed inner delivery was last reported to the ledger.
	progressAt time.Time
}

// note records whether the cluster has refused the inner delivery p, which was called inside the effect around.
func (t *innerTable) note(p subtask, around *effect, isRefused bool) {
	switch {
	case !isRefused:
		delete(t.refused, p)
	case t.refused == nil:
		t.refused = map[subtask]*effect{p: around}
	default:
		t.refused[p] = around
	}
}

// isRefused reports whether the cluster has refused the inner delivery p.
func (t *innerTable) isRefused(p subtask) bool {
	_, ok := t.refused[p]
	return ok
}

// hasRefused reports whether the cluster has refused a call of Deliver inside the given effect, or any call for nil.
func (t *innerTable) hasRefused(inside *effect) bool {
	for _, around := range t.refused {
		if inside == nil || around == inside {
			return true
		}
	}
	return false
}

// listRefused returns the inner deliveries that the cluster has refused, in a fixed order.
func (t *innerTable) listRefused() (refused []ledger.Inner) {
	for p := range t.refused {
		refused = append(refused, ledger.Inner{Workflow: p.name, ID: p.id})
	}

	slices.SortFunc(refused, func(a, b ledger.Inner) int {
		return cmp.Or(cmp.Compare(a.Workflow, b.Workflow), cmp.Compare(a.ID, b.ID))
	})
	return refused
}

// addEffects changes the count of the effects in progress, and returns the new count.
func (t *innerTable) addEffects(n int) int {
	t.effects += n
	return t.effects
}

// hasEffects reports whether an inner delivery has an effect in progress.
func (t *innerTable) hasEffects() bool { return t.effects > 0 }

// limitWait returns until when a refused inner delivery may wait. The first call with any time left sets that limit for
// the whole attempt, to half of that time. Before that call the limit is the zero time.
func (t *innerTable) limitWait(left time.Duration) time.Time {
	if t.waitEnd.IsZero() && left > 0 {
		t.waitEnd = time.Now().Add(left / 2)
	}
	return t.waitEnd
}

// progressInterval is the shortest time between two reports of an attempt's progress, each of which costs a write.
const progressInterval = time.Second

// noteProgress records that an inner delivery has completed, and reports whether the ledger is due to learn of it.
func (t *innerTable) noteProgress() (isDue bool) {
	isDue = time.Since(t.progressAt) >= progressInterval
	if isDue {
		t.progressAt = time.Now()
	}
	return isDue
}
