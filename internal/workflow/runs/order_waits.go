package runs

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
)

// This file builds the graph of which runs wait for which other runs. order_cycles.go searches that graph for cycles.

// cycleSearchEvery is the pause between two searches for cycles.
const cycleSearchEvery = 10 * time.Second

// waiter describes a run and the other runs that it waits for. It includes only waits that last until another run ends.
// A wait with a timeout, for example, is left out.
type waiter struct {
	run     *run
	created int64

	// The field waits has one element for each open wait of the run. An element lists several runs if the wait is for
	// whichever of them ends first.
	waits [][]*run
	// isBehind says that the run waits only for the turn of its order key. Otherwise all its waits are for descendants.
	isBehind bool

	// The embedded progress is the zero value if the run has ended.
	progress
}

// progress is what the search has read from the record of a run.
type progress struct {
	isRead bool
	saved  cachetypes.Pos // This was the position of the run's last write.

	childKeys   [][]string // These are the keys of the children in each wait; see childWaits.
	completed   []string   // These are the names of the first few steps that the run has completed.
	compensates bool       // The run undoes its work when it is cancelled.
	isCancelled bool       // The run was cancelled, and has not finished its compensations.
}

// maxNamedSteps is how many completed steps of a run a finding names.
const maxNamedSteps = 4

// waitGraph has each run that makes others wait for an order key, and all runs that those runs wait for, directly or
// indirectly.
type waitGraph map[*run]waiter

// readWaitGraph returns the present graph. The parameter last is the previous graph, which saves reading the records of
// unchanged runs again.
//
// readWaitGraph releases mu after each run, so the graph is not a snapshot of one moment. But each wait in the graph
// lasts until an awaited run ends. So a cycle in the graph still exists if none of its runs has ended since.
func (t *term) readWaitGraph(last waitGraph) waitGraph {
	g := waitGraph{}
	for todo := t.contendedHolders(); len(todo) > 0 && t.ctx.Err() == nil; todo = todo[1:] {
		r := todo[0]
		if _, isKnown := g[r]; isKnown {
			continue
		}

		g[r] = t.waiterOf(r, last[r].progress)
		for _, awaited := range g[r].waits {
			todo = append(todo, awaited...)
		}
	}

	if t.ctx.Err() != nil { // The loop was cut short, so the graph is incomplete.
		return nil
	}
	return g
}

// contendedHolders returns the result of holderOf for each order key for which runs are waiting. It locks mu.
func (t *term) contendedHolders() (all []*run) {
	t.mu.Lock()
	defer t.mu.Unlock()

	for _, q := range t.queues {
		for l := range q.contended {
			if holder := t.holderOf(l); holder != nil {
				all = append(all, holder)
			}
		}
	}
	return all
}

// holderOf returns the run that has the turn in a lane. Without such a run, it returns a descendant that keeps the turn
// of a cancelled run, or nil.
func (t *term) holderOf(l *lane) *run {
	if l.holder != nil {
		return l.holder
	}
	return t.keeperOf(t.dueKeptTurn(l))
}

// isUnfinished reports whether r has neither ended nor been given up. It returns false for a stale r, which t.runs no
// longer contains.
func (t *term) isUnfinished(r *run) bool { return r != nil && !r.ended && t.runs[r.key] == r }

// waiterOf returns what a run waits for. The parameter last has what the previous search has read from the run's
// record, and is reused if the record has not changed. It locks mu, but releases the lock before it reads the record.
func (t *term) waiterOf(r *run, last progress) waiter {
	t.mu.Lock()
	w := waiter{run: r, created: r.created, isBehind: r.isBehind()}
	if w.isBehind {
		if holder := t.holderOf(r.lane); holder != nil {
			w.waits = [][]*run{{holder}}
		}
	}
	isUnfinished := t.isUnfinished(r)
	saved := r.saved
	t.mu.Unlock()

	if !isUnfinished {
		return w
	}

	w.progress = last
	if !last.isRead || last.saved != saved {
		w.progress = t.store.readProgress(r, saved)
	}
	if !w.isBehind {
		w.waits = t.unfinishedRuns(w.childKeys)
	}
	return w
}

// readProgress reads the record of a run. If the record cannot be read, the run counts as waiting for nothing.
func (s store) readProgress(r *run, saved cachetypes.Pos) progress {
	p := progress{isRead: true, saved: saved}
	rec, _ := s.load(r.key)
	if rec == nil {
		return p
	}

	p.compensates = rec.Compensates
	p.isCancelled = rec.Cancelling
	if !rec.Parent && !rec.Cancelling {
		return p
	}

	events, _ := s.journal(rec)
	p.completed = completedNames(events)
	if !rec.Cancelling {
		p.childKeys = childWaits(r, events)
	} else if rec.Listens && Endless(rec.Wake) { // A compensation cannot wait, so the run is in awaitDescendants.
		p.childKeys = s.compensationWaits(rec)
	}
	return p
}

// compensationWaits finds the descendants of parent that have not finished their compensations, and returns one wait
// for each.
func (s store) compensationWaits(parent *Record) (all [][]string) {
	for _, c := range s.children(parent) {
		rec, _ := s.load(c.key)
		if rec != nil && rec.compensating() {
			all = append(all, []string{c.key})
		}
		all = append(all, s.compensationWaits(rec)...)
	}
	return all
}

// childWaits finds the open waits of r that only the end of a child can finish. It returns the children's cache keys
// for each such wait. A wait that has a timeout, or that also accepts a signal, is left out.
//
// The journal records at most maxAwaited of the children and signals in one wait. A wait with more is left out too,
// because it might include a signal that was not recorded.
func childWaits(r *run, events []Event) (all [][]string) {
	children := map[string]string{}
	for _, e := range events {
		if e.Type == EventChild {
			children[e.Step] = e.Key
		}
	}

	a := &attempt{run: r, steps: map[string]*step{}}
	outcomes := a.replay(events).Steps
	for _, slot := range slices.Sorted(maps.Keys(a.steps)) {
		s := a.steps[slot]
		s.signals = s.wait.Signals
		_, isOver := outcomes[slot]
		if isOver || !Endless(s.due) || a.inbox.firstSignalFor(s) != "" {
			continue
		}

		var keys []string
		for _, signal := range s.signals {
			keys = append(keys, children[nameOf(signal)])
		}
		if len(keys) > 0 && !slices.Contains(keys, "") {
			all = append(all, keys)
		}
	}
	return all
}

// unfinishedRuns looks up the runs for the cache keys of each wait. It omits each wait that is already over because one
// of its runs has ended. Such a run is no longer in t.runs. It locks mu.
func (t *term) unfinishedRuns(waits [][]string) (all [][]*run) {
	t.mu.Lock()
	defer t.mu.Unlock()

	for _, keys := range waits {
		var awaited []*run
		for _, key := range keys {
			awaited = append(awaited, t.runs[key])
		}
		if !slices.Contains(awaited, nil) {
			all = append(all, awaited)
		}
	}
	return all
}

// completedNames returns the names of the user's steps that have completed. It returns at most maxNamedSteps+1 names,
// so that the caller can see whether there are more than it shows.
func completedNames(events []Event) (names []string) {
	for _, e := range events {
		name := nameOf(e.Step)
		isOfUser := e.Type == EventCompleted && !strings.HasPrefix(name, "(") // The library's own steps begin with "(".
		if isOfUser && len(names) <= maxNamedSteps && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}
