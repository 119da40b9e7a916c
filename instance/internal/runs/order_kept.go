package runs

import (
	"cmp"
	"slices"
	"time"
)

// A cancelled run often ends at once, while its descendants are still in a step or are undoing their work. The next run
// with the same order key must not work at the same time as these descendants. So the turn, which is the right to work
// under that key, does not pass to the next run until the descendants have stopped. We say that they keep the cancelled
// run's turn.
//
// Once the cancelled run has ended, a new master does not read its record, and the cache may evict that record. Each
// descendant therefore stores the turns that it keeps, in Header.Keeps.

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

// addKeepers records that the descendants of parent keep a cancelled run's turn, so that the next run with its order
// key waits for them. l is the lane, the line of runs with that key. Descendants that have stopped are skipped.
func (t *term) addKeepers(parent *Record, turn Turn, l *lane) {
	for _, c := range t.store.children(parent) {
		rec, _ := t.newestRecord(c.key)
		if rec == nil {
			continue
		}

		// A descendant with the same workflow and order key as the cancelled run is waiting for that run's turn to end.
		// If it also kept that turn, it would wait for itself.
		if rec.pinned() && rec.OrderKey == l.key && rec.Message.Workflow == l.queue.name {
			continue
		}

		if r := t.runs[c.key]; r != nil && rec.pinned() && !slices.Contains(rec.Keeps, turn) {
			rec.Keeps = append(rec.Keeps, turn)
			r.rec = rec
			r.dirty = true
			r.keeps = rec.Keeps
			// Ignore the error, because a full cache must not prevent a cancel. The descendant is saved again when the
			// cancel reaches it.
			_ = t.save(r)
		}
		if rec.pinned() || t.lateAttemptOf(c.key) != nil {
			l.addKeeper(turn, c.key)
		}
		t.addKeepers(rec, turn, l)
	}
}

// adoptKeptTurns is called for a run r that a former master or an import has stored. If r keeps the turns of cancelled
// ancestors, it makes the later runs with those ancestors' order keys wait for r again.
func (t *term) adoptKeptTurns(r *run) {
	for _, turn := range r.keeps {
		t.openLane(t.queue(runOf(turn.Run).Workflow), turn.OrderKey).addKeeper(turn, r.key)
	}
}

// laneOf returns the lane, the line of runs, for the workflow and order key of a turn. It returns nil if there are no
// such runs.
func (t *term) laneOf(turn Turn) *lane {
	if q := t.queues[runOf(turn.Run).Workflow]; q != nil {
		return q.lanes[turn.OrderKey]
	}
	return nil
}

// addKeeper records that the descendant with this cache key has to stop before a cancelled run's turn can pass on.
func (l *lane) addKeeper(turn Turn, key string) {
	i, exists := l.searchKept(turn.Place)
	if !exists {
		l.kept = slices.Insert(l.kept, i, &keptTurn{Turn: turn})
	}
	l.kept[i].keepers = append(l.kept[i].keepers, key)
	l.lastPlace = max(l.lastPlace, turn.Place)
}

// keptAt returns the turn of the cancelled run at this place in the order, if descendants keep that turn. Otherwise, or
// if l is nil, it returns nil.
func (l *lane) keptAt(place uint64) *keptTurn {
	if l == nil {
		return nil
	}
	if i, exists := l.searchKept(place); exists {
		return l.kept[i]
	}
	return nil
}

// presentKeptTurn returns the turn of the cancelled run whose descendants now block the runs in l. Call it only if
// blockerOf(l) has returned such a descendant.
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

// dueKeptTurn returns the earliest turn in l that descendants of a cancelled run still keep. It returns nil if there is
// none, or if that turn is not ahead of all the runs that wait in l.
func (t *term) dueKeptTurn(l *lane) *keptTurn {
	for len(l.kept) > 0 && t.keeperOf(l.kept[0]) == nil {
		l.kept[0] = nil
		l.kept = l.kept[1:]
	}

	// If the first waiting run has the same place as the kept turn, it is the cancelled run itself. That run needs the
	// turn to run its compensations.
	if len(l.kept) == 0 || (l.Len() > 0 && l.behind[0].place <= l.kept[0].Place) {
		return nil
	}
	return l.kept[0]
}

// beginKeptTurn begins the turn of a run that was cancelled while it waited behind other runs. After a retry,
// descendants wait for their ancestor's turn, so they can now go on.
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
