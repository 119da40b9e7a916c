package runs

import (
	"cmp"
	"slices"
	"time"
)

// A cancelled run often ends at once, while its descendants are still in a step or are undoing their work. The next run
// with the same order key must not work at the same time as these descendants. So they keep the cancelled run's turn
// until they have stopped.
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
	keepers  []string // These are the descendants' cache keys. keeperOf removes the keys of stopped descendants.
	hasBegun bool     // This is true once all runs ahead of the cancelled run have ended, so that its turn has come.
}

// keepTurn makes the descendants of a run that is about to be cancelled keep its turn. The descendants are saved before
// the cancel is. So after a takeover, the new master never finds a cancelled run whose turn nobody has recorded.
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

// addKeepers records that the descendants of parent keep the given turn in the lane l. It skips stopped descendants.
func (t *term) addKeepers(parent *Record, turn Turn, l *lane) {
	for _, c := range t.store.children(parent) {
		rec, _ := t.newestRecord(c.key)
		if rec == nil {
			continue
		}

		// A descendant with the same order key waits in the same lane. If it kept this turn, it would block itself.
		if rec.pinned() && rec.OrderKey == l.key && rec.Message.Workflow == l.queue.name {
			continue
		}

		if r := t.runs[c.key]; r != nil && rec.pinned() && !slices.Contains(rec.Keeps, turn) {
			rec.Keeps = append(rec.Keeps, turn)
			r.rec = rec
			r.dirty = true
			r.keeps = rec.Keeps
			// Ignore the error, because a full cache must not prevent a cancel. The cancel saves this run again.
			_ = t.save(r)
		}
		if rec.pinned() || t.lateAttemptOf(c.key) != nil {
			l.addKeeper(turn, c.key)
		}
		t.addKeepers(rec, turn, l)
	}
}

// adoptKeptTurns registers r in the lane of each turn that r keeps. r comes from a former master or from an import.
func (t *term) adoptKeptTurns(r *run) {
	for _, turn := range r.keeps {
		t.openLane(t.queue(runOf(turn.Run).Workflow), turn.OrderKey).addKeeper(turn, r.key)
	}
}

// laneOf returns the lane to which a turn belongs, or nil if that lane has no runs.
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

// dueKeptTurn returns the lane's first kept turn if it comes before all waiting runs of the lane, and otherwise nil.
func (t *term) dueKeptTurn(l *lane) *keptTurn {
	for len(l.kept) > 0 && t.keeperOf(l.kept[0]) == nil {
		l.kept[0] = nil
		l.kept = l.kept[1:]
	}

	// Equal places mean that the first waiting run is the cancelled run itself, which has to run its compensations.
	if len(l.kept) == 0 || (l.Len() > 0 && l.behind[0].place <= l.kept[0].Place) {
		return nil
	}
	return l.kept[0]
}

// beginKeptTurn begins the turn of a run that was cancelled while it waited in its lane. The descendants that have
// waited for that turn can then go on.
func (t *term) beginKeptTurn(l *lane, k *keptTurn) {
	if !k.hasBegun {
		k.hasBegun = true
		l.waitedSince = time.Now()
		t.reviewWaiting(k.Run)
	}
}

// reviewKeptTurns makes the next call of passTurns check the lanes to which these turns belong.
func (t *term) reviewKeptTurns(turns []Turn) {
	for _, turn := range turns {
		t.reviewLane(t.laneOf(turn))
	}
}
