package runs

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/host/timing"
)

// Among the runs with one order key, only the run that has the turn may work. So runs with order keys can deadlock. For
// example, the runs A and B each have the turn of their own key, and each waits for a child that needs the other's key.
// This file finds such cycles; order_waits.go says what each run waits for.
//
// A cycle can include a cancelled run, because that run may still have to undo its work with compensations. It can also
// include a descendant of a cancelled run, because the next run with the cancelled run's order key waits until that
// descendant has stopped.
//
// The search has to read journals, so it runs in the background, and the status only reads its last result. The search
// begins at each run that has the turn while others are queued behind it. From there it visits the runs that this run
// waits for, and so on. A queued run that no visited run waits for is never examined.

// cycle lists runs that wait for each other: each waits for the next, and the last waits for the first. The status
// advises cancelling the first run.
type cycle []waiter

// watchCycles searches for cycles until the term ends. It locks mu.
func (t *term) watchCycles() {
	select {
	case <-t.hasWorkflow:
	case <-t.ctx.Done():
	}

	var graph waitGraph
	for timing.Sleep(t.ctx, cycleSearchEvery) {
		graph = t.readWaitGraph(graph)
		found := graph.cycles()

		t.mu.Lock()
		t.cycles = found
		t.mu.Unlock()
	}
}

// cycles returns the cycles of waits in g, the oldest first. No run is in two of them. Only a cancel can end a cycle.
func (g waitGraph) cycles() (all []cycle) {
	next := g.deadlocks()
	visited := map[*run]bool{}

	// Each deadlocked run waits for another deadlocked run. So a walk along these waits either closes a new cycle, or
	// reaches a run that an earlier walk has visited.
	for _, r := range slices.SortedFunc(maps.Keys(next), func(a, b *run) int { return strings.Compare(a.key, b.key) }) {
		var path []*run
		for ; !visited[r]; r = next[r] {
			visited[r] = true
			path = append(path, r)
		}

		if start := slices.Index(path, r); start >= 0 {
			all = append(all, g.cycleOf(path[start:]))
		}
	}

	slices.SortStableFunc(all, func(a, b cycle) int { return cmp.Compare(a[0].created, b[0].created) })
	return all
}

// deadlocks finds the runs that can never end, and maps each to another deadlocked run that it waits for. A run can
// have several waits at once, and can end only when all of them are over. Each wait lists one or more runs, and is over
// as soon as any one of those runs has ended.
func (g waitGraph) deadlocks() (next map[*run]*run) {
	type wait struct {
		owner  *run
		canEnd bool
	}

	var free []*run
	waitsLeft := map[*run]int{}
	waitsFor := map[*run][]*wait{}
	for r, w := range g {
		waitsLeft[r] = len(w.waits)
		if len(w.waits) == 0 {
			free = append(free, r)
		}

		for _, awaited := range w.waits {
			shared := &wait{owner: r}
			for _, other := range awaited {
				waitsFor[other] = append(waitsFor[other], shared)
			}
		}
	}

	// The list free has the runs that can end. Mark the waits for each of them as over. If that was the last wait of
	// another run, that run can end too, and is added to the list.
	for ; len(free) > 0; free = free[1:] {
		for _, w := range waitsFor[free[0]] {
			if w.canEnd {
				continue
			}

			w.canEnd = true
			waitsLeft[w.owner]--
			if waitsLeft[w.owner] == 0 {
				free = append(free, w.owner)
			}
		}
	}

	next = map[*run]*run{}
	canEnd := func(r *run) bool { return waitsLeft[r] == 0 }
	for r, w := range g {
		i := slices.IndexFunc(w.waits, func(awaited []*run) bool { return !slices.ContainsFunc(awaited, canEnd) })
		if i >= 0 {
			next[r] = w.waits[i][0]
		}
	}
	return next
}

// cycleOf returns the given runs as a cycle, rotated so that the best run to cancel comes first. It prefers a run that
// was cancelled before, and still waits for its turn to run its compensations. A second cancel ends such a run at once.
// Otherwise it picks the most recently started run that has a turn, because that run has probably done the least work.
func (g waitGraph) cycleOf(ring []*run) cycle {
	var c cycle
	for _, r := range ring {
		c = append(c, g[r])
	}

	if i := slices.IndexFunc(c, waiter.isCancelledBehind); i >= 0 {
		return slices.Concat(c[i:], c[:i])
	}

	first := -1
	for i, w := range c {
		isHolder := c.before(i).isBehind && !w.isBehind
		if isHolder && (first < 0 || w.created >= c[first].created) {
			first = i
		}
	}

	first = max(first, 0)
	return slices.Concat(c[first:], c[:first])
}

// isCancelledBehind reports whether the run was cancelled, and waits for its turn in order to run its compensations.
func (w waiter) isCancelledBehind() bool { return w.isCancelled && w.isBehind }

// before returns the run that waits for the one at this index.
func (c cycle) before(i int) waiter { return c[(i+len(c)-1)%len(c)] }

// forgetCycleOf forgets the cycle that contains r, when r has been cancelled and begins its compensations. The status
// would otherwise still advise cancelling r. An operator who followed that advice would cancel r a second time, which
// skips the compensations. If a cycle remains, the next search finds it.
func (t *term) forgetCycleOf(r *run) {
	t.cycles = slices.DeleteFunc(t.cycles, func(c cycle) bool {
		return slices.ContainsFunc(c, func(w waiter) bool { return w.run == r })
	})
}

// intactCycles returns the cycles from the last search in which no run has ended since. They are grouped by the
// workflow of each cycle's first run.
func (t *term) intactCycles() map[string][]cycle {
	hasEnded := func(w waiter) bool { return !t.isUnfinished(w.run) }

	all := map[string][]cycle{}
	for _, c := range t.cycles {
		if !slices.ContainsFunc(c, hasEnded) {
			workflow := c[0].run.queue.name
			all[workflow] = append(all[workflow], c)
		}
	}
	return all
}
