package runs

import (
	"cmp"
	"strings"
	"time"
)

// lane has the unfinished runs of a workflow that share an order key. It implements heap.Interface for those that wait.
type lane struct {
	key   string
	queue *queue

	holder    *run   // This run has the turn. It is nil between two turns.
	behind    []*run // These are the other runs, as a heap by their places.
	lastPlace uint64 // No run of the lane has a greater place.

	kept []*keptTurn // Descendants of cancelled runs keep these turns. They are sorted by their places.

	waitedSince time.Time // Since this time, runs have waited for the present turn to end.
	pausedUntil time.Time // No run gets the turn before this time.
}

func (l *lane) Len() int { return len(l.behind) }

// Less also compares the runs' keys in the cache, because runs from two sides of a split can have the same place.
func (l *lane) Less(i, j int) bool {
	a := l.behind[i]
	b := l.behind[j]
	return cmp.Or(cmp.Compare(a.place, b.place), strings.Compare(a.key, b.key)) < 0
}

func (l *lane) Swap(i, j int) {
	l.behind[i], l.behind[j] = l.behind[j], l.behind[i]
	l.behind[i].laneIndex = i + 1
	l.behind[j].laneIndex = j + 1
}

func (l *lane) Push(r any) {
	if len(l.behind) == 0 {
		l.waitedSince = time.Now()
		l.queue.contended[l] = true
	}

	l.behind = append(l.behind, r.(*run))
	r.(*run).laneIndex = len(l.behind)
}

func (l *lane) Pop() any {
	last := len(l.behind) - 1
	r := l.behind[last]
	l.behind[last] = nil
	l.behind = l.behind[:last]
	r.laneIndex = 0

	if len(l.behind) == 0 {
		delete(l.queue.contended, l)
	}
	return r
}

// isBehind reports whether a run waits for an earlier one with its order key.
func (r *run) isBehind() bool { return r.laneIndex > 0 }
