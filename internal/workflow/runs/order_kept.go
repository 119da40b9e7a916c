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
// The cancelled run's own record cannot store this fact, because a new master does not read the records of ended runs,
// and the cache may evict them. So each descendant stores the turns that it keeps in its own record, in Header.Keeps.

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

// keepTurn is called just before the run rec is cancelled. It records in each unfinished descendant that the descendant
// keeps rec's turn. These records are saved before the cancel, so a new master that finds the cancel also finds them.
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

// addKeepers records that the descendants of parent keep a cancelled run's turn, so that the next run waits for them.
// The parameter l is the cancelled run's lane, the line of runs with its order key. Descendants that have stopped are
// skipped.
func (t *term) addKeepers(parent *Record, turn Turn, l *lane) {
	for _, c := range t.store.children(parent) {
		rec, _ := t.newestRecord(c.key)
		if rec == nil {
			continue
		}

		// Skip a descendant that has the same workflow and order key as the cancelled run. Such a descendant waits in
		// line behind the cancelled run. If it kept that run's turn, it would wait for itself.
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

// adoptKeptTurns restores the turns that r keeps for its cancelled ancestors, so that later runs with those ancestors'
// order keys wait for r. It is called when the master loads a run that a former master or an import has stored.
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

// presentKeptTurn returns the turn of the cancelled run whose descendants now block the runs in l. The caller must
// already know from blockerOf that a descendant of a cancelled run blocks l.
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

// dueKeptTurn returns the earliest turn in l that descendants of a cancelled run still keep. It returns nil if no turn
// is kept, or if a waiting run has to go first.
func (t *term) dueKeptTurn(l *lane) *keptTurn {
	for len(l.kept) > 0 && t.keeperOf(l.kept[0]) == nil {
		l.kept[0] = nil
		l.kept = l.kept[1:]
	}

	// A cancelled run can still wait in the lane, because it needs the turn for its compensations. It then has the same
	// place as its kept turn, and goes first. That is why the comparison includes equal places.
	if len(l.kept) == 0 || (l.Len() > 0 && l.behind[0].place <= l.kept[0].Place) {
		return nil
	}
	return l.kept[0]
}

// beginKeptTurn is called when the turn k of a cancelled run has reached the front of the lane l. If that run was
// retried before the cancel, its descendants may still be waiting for this turn. They can now go on.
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
