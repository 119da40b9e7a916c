package runs

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
)

// This file finds out which runs wait for which others. The file order_cycles.go searches the result.

// cycleSearchEvery is the pause between two searches for cycles.
const cycleSearchEvery = 10 * time.Second

// waiter is a run together with the waits that only the end of another run can end.
type waiter struct {
	run     *run
	created int64

	// waits has the runs of each such wait. One of them has to end.
	waits [][]*run
	// isBehind says that the only wait is for the holder of an order key. Otherwise all waits are for descendants.
	isBehind bool

	// progress is the zero value if the run has ended.
	progress
}

// progress is what the search has read from the record of a run.
type progress struct {
	isRead bool
	saved  cache.Pos // This was the position of the run's last write.

	childKeys   [][]string // These are the keys of the children in each wait; see childWaits.
	completed   []string   // These are the names of the first few steps that the run has completed.
	compensates bool       // The run undoes its work when it is cancelled.
	isCancelled bool       // The run was cancelled, and has not finished its compensations.
}

// maxNamedSteps is how many completed steps of a run a finding names.
const maxNamedSteps = 4

// waitGraph has the holders of the contended lanes, and all runs that they wait for, directly or through others.
type waitGraph map[*run]waiter

// readWaitGraph returns the present graph, and takes the runs that have not changed from the last one. It locks mu for
// one run at a time. That suffices, because a wait in the graph lasts until one of its runs has ended.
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

	if t.ctx.Err() != nil { // The graph lacks some runs.
		return nil
	}
	return g
}

// contendedHolders returns the runs that have or keep a turn while others wait for it. It locks mu.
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

// holderOf returns the run that has the turn in a lane, or else a descendant that keeps it, or nil.
func (t *term) holderOf(l *lane) *run {
	if l.holder != nil {
		return l.holder
	}
	return t.keeperOf(t.dueKeptTurn(l))
}

// isUnfinished reports whether a run has not ended, and was neither given up nor replaced.
func (t *term) isUnfinished(r *run) bool { return r != nil && !r.ended && t.runs[r.key] == r }

// waiterOf returns what a run waits for. It reads the run's record unless last is still current. It locks mu, but not
// while it reads.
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

// readProgress reads the record of a run. One that cannot be read waits for nothing.
func (s store) readProgress(r *run, saved cache.Pos) progress {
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

// compensationWaits returns one wait for each descendant of a run that has not finished its compensations.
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

// childWaits returns the keys of the children in each open wait that has neither a timeout nor another signal. It omits
// a wait for more than maxAwaited children, because the journal does not say whether that has a signal too.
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

// unfinishedRuns returns the runs for the keys of each wait. It omits a wait if the term lacks one of its runs, which
// has then ended. It locks mu.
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

// completedNames returns the names of the user's steps that have completed, and one more than a finding names.
func completedNames(events []Event) (names []string) {
	for _, e := range events {
		name := nameOf(e.Step)
		isOfUser := e.Type == EventCompleted && !strings.HasPrefix(name, "(") // Such a name is one of the library.
		if isOfUser && len(names) <= maxNamedSteps && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}
