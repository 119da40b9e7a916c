package runs

import (
	"cmp"
	"slices"
	"time"
)

// A cancelled run often ends at once, while its descendants are still in a step or undo their work. These descendants
// keep its turn until they have stopped, so that the next run does not work beside them.
//
// The cancelled run is not in flight, so a new master does not read it, and the cache may evict it. Each descendant
// therefore stores the turns that it keeps, in Header.Keeps.

// Turn is the place of a run among those with its order key.
type Turn struct {
	Run      string `json:"run"` // This is the run's key in the cache.
	OrderKey string `json:"orderKey"`
	Place    uint64 `json:"place"`
}

// keptTurn is the turn of a cancelled run, together with the descendants that keep it.
type keptTurn struct {
	Turn
	keepers  []string // These are the cache keys of the descendants. keeperOf removes those that have stopped.
	hasBegun bool     // The runs ahead have ended. That is false for a run that was cancelled while it was behind.
}

// keepTurn makes the descendants of a run that is about to be cancelled keep its turn. They store that before the
// cancel is stored, so that no takeover finds a cancelled run whose descendants do not know of it.
func (t *term) keepTurn(rec *Record) {
	r := t.find(rec.Message.ID)
	if r == nil || r.lane == nil {
		return
	}

	turn := Turn{Run: r.key, OrderKey: r.lane.key, Place: r.place}
	t.addKeepers(rec, turn, r.lane)
	if k := r.lane.keptAt(r.place); k != nil && r.lane.holder == r {
		k.hasBegun = true
	}
}

// addKeepers makes the descendants of a run keep a turn of the lane l, unless they have stopped.
func (t *term) addKeepers(parent *Record, turn Turn, l *lane) {
	for _, c := range t.store.children(parent) {
		rec, _ := t.newestRecord(c.key)
		if rec == nil {
			continue
		}

		// A descendant with the same order key has a turn of its own, which it could never reach if it kept this one.
		if rec.pinned() && rec.OrderKey == l.key && rec.Message.Workflow == l.queue.name {
			continue
		}

		if r := t.runs[c.key]; r != nil && rec.pinned() && !slices.Contains(rec.Keeps, turn) {
			rec.Keeps = append(rec.Keeps, turn)
			r.rec = rec
			r.dirty = true
			r.keeps = rec.Keeps
			_ = t.save(r) // A full cache must not prevent a cancel, which saves the run again.
		}
		if rec.pinned() || t.lateAttemptOf(c.key) != nil {
			l.addKeeper(turn, c.key)
		}
		t.addKeepers(rec, turn, l)
	}
}

// adoptKeptTurns adds the turns that an inherited or imported run keeps to their lanes.
func (t *term) adoptKeptTurns(r *run) {
	for _, turn := range r.keeps {
		t.openLane(t.queue(runOf(turn.Run).Workflow), turn.OrderKey).addKeeper(turn, r.key)
	}
}

// laneOf returns the lane of a turn, or nil if that has no runs.
func (t *term) laneOf(turn Turn) *lane {
	if q := t.queues[runOf(turn.Run).Workflow]; q != nil {
		return q.lanes[turn.OrderKey]
	}
	return nil
}

// addKeeper records that the run with this cache key keeps a turn.
func (l *lane) addKeeper(turn Turn, key string) {
	i, exists := l.searchKept(turn.Place)
	if !exists {
		l.kept = slices.Insert(l.kept, i, &keptTurn{Turn: turn})
	}
	l.kept[i].keepers = append(l.kept[i].keepers, key)
	l.lastPlace = max(l.lastPlace, turn.Place)
}

// keptAt returns the kept turn with this place, or nil. The lane may be nil.
func (l *lane) keptAt(place uint64) *keptTurn {
	if l == nil {
		return nil
	}
	if i, exists := l.searchKept(place); exists {
		return l.kept[i]
	}
	return nil
}

// presentKeptTurn returns the kept turn for which a lane waits. Call it only if blockerOf has returned a descendant.
func (l *lane) presentKeptTurn() *keptTurn {
	if l.holder != nil {
		return l.keptAt(l.holder.place)
	}
	return l.kept[0]
}

func (l *lane) searchKept(place uint64) (index int, exists bool) {
	return slices.BinarySearchFunc(l.kept, place, func(k *keptTurn, place uint64) int {
		return cmp.Compare(k.Place, place)
	})
}

// keeperOf returns the first descendant that still keeps a turn, or nil. k may be nil.
func (t *term) keeperOf(k *keptTurn) *run {
	for ; k != nil && len(k.keepers) > 0; k.keepers = k.keepers[1:] {
		key := k.keepers[0]
		if r := t.runs[key]; r != nil && slices.Contains(r.keeps, k.Turn) {
			return r
		}
		if a := t.lateAttemptOf(key); a != nil {
			return a.run
		}
	}
	return nil
}

// dueKeptTurn returns the kept turn that is ahead of all runs that wait in a lane, or nil.
func (t *term) dueKeptTurn(l *lane) *keptTurn {
	for len(l.kept) > 0 && t.keeperOf(l.kept[0]) == nil {
		l.kept[0] = nil
		l.kept = l.kept[1:]
	}

	// If the places are equal, the cancelled run itself is waiting, because it compensates.
	if len(l.kept) == 0 || (l.Len() > 0 && l.behind[0].place <= l.kept[0].Place) {
		return nil
	}
	return l.kept[0]
}

// beginKeptTurn lets the descendants go on that have waited for the turn of a run that was cancelled meanwhile.
func (t *term) beginKeptTurn(l *lane, k *keptTurn) {
	if !k.hasBegun {
		k.hasBegun = true
		l.waitedSince = time.Now()
		t.reviewWaiting(k.Run)
	}
}

// reviewKeptTurns makes the next call of passTurns look at the lanes of these turns.
func (t *term) reviewKeptTurns(turns []Turn) {
	for _, turn := range turns {
		t.reviewLane(t.laneOf(turn))
	}
}
