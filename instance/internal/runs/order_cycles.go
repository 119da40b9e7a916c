package runs

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/timing"
)

// A run that holds an order key can wait for a child that is behind another key's holder, which in turn waits for a
// child behind the first. This file finds such cycles; order_waits.go says what each run waits for. A cancel does not
// end a child that compensates, so a cycle can also lead through cancelled runs and the turns that they keep.
//
// The search has to read journals, so it runs in the background, and the status only reads its last result. It begins
// at the holders of the contended lanes, and visits a run that is behind only if a visited parent waits for it.

// cycle has runs of which each waits for the next one, and the last for the first. The first one is to be cancelled.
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

// cycles returns cycles that share no run, and that only a cancel can end. The oldest comes first.
func (g waitGraph) cycles() (all []cycle) {
	next := g.deadlocks()
	visited := map[*run]bool{}

	// Each deadlocked run leads to another one, so a walk ends in a new cycle, or in the path of an earlier walk.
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

// deadlocks returns the runs that can never end, each with such a run that it waits for. A run ends only when all its
// waits are over, and a wait is over when any of its runs has ended.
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

	// Each run that can end may free further ones.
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

// cycleOf describes a ring of runs. It begins at a cancelled run that waits for its key, if there is one. Otherwise it
// begins at the holder that was started last, which has probably done least.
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

// isCancelledBehind reports whether a run waits for its turn only to compensate.
func (w waiter) isCancelledBehind() bool { return w.isCancelled && w.isBehind }

// before returns the run that waits for the one at this index.
func (c cycle) before(i int) waiter { return c[(i+len(c)-1)%len(c)] }

// forgetCycleOf removes the cycle of a run that begins to compensate. Its finding would advise a second cancel, which
// skips the compensations. The next search finds what is left of the cycle.
func (t *term) forgetCycleOf(r *run) {
	t.cycles = slices.DeleteFunc(t.cycles, func(c cycle) bool {
		return slices.ContainsFunc(c, func(w waiter) bool { return w.run == r })
	})
}

// intactCycles returns the cycles of the last search that no cancel has broken since, by the workflow of their first
// runs.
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
