package profiler

import (
	"sync/atomic"
	"time"
)

// innerTable has the state of an attempt's inner deliveries, which are the calls of Deliver by its handler. The
// attempt's mutex guards it.
type innerTable struct {
	// unfinished has the inner messages that still need the handler. It also has each skipped effect that has left an
	// inner message unfinished.
	unfinished map[subtask]unfinishedInner
	// effects counts the effects in progress of the inner deliveries, at any depth.
	effects int
	// waitEnd is the time until which a refused inner delivery waits for those effects.
	waitEnd time.Time
	// progressAt is when a completed inner delivery was last reported to the ledger.
	progressAt time.Time
	// isAnnounced says that the ledger knows that there is an inner delivery. It needs no lock.
	isAnnounced atomic.Bool
}

// unfinishedInner describes the last delivery of an inner message, which has failed.
type unfinishedInner struct {
	// around is the effect in which Deliver was called, or nil.
	around *effect
	// isRefused says that the cluster has refused the delivery.
	isRefused bool
}

func (t *innerTable) add(p subtask, u unfinishedInner) {
	if t.unfinished == nil {
		t.unfinished = map[subtask]unfinishedInner{}
	}
	t.unfinished[p] = u
}

func (t *innerTable) remove(p subtask) { delete(t.unfinished, p) }

// inside returns an unfinished message that was delivered inside an effect, at any depth.
func (t *innerTable) inside(e *effect) (_ subtask, ok bool) {
	for p, u := range t.unfinished {
		for around := u.around; around != nil; around = around.outer() {
			if around == e {
				return p, true
			}
		}
	}
	return subtask{}, false
}

// hasRefused reports whether the cluster has refused the delivery of an unfinished message.
func (t *innerTable) hasRefused() bool {
	for _, u := range t.unfinished {
		if u.isRefused {
			return true
		}
	}
	return false
}

// addEffects changes the count of the effects in progress.
func (t *innerTable) addEffects(n int) { t.effects += n }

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

// announce calls report, unless an earlier call of it has returned. So a parallel inner delivery cannot overtake the
// report.
func (t *innerTable) announce(report func()) {
	if !t.isAnnounced.Load() {
		report()
		t.isAnnounced.Store(true)
	}
}
