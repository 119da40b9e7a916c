package messages

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/instance/internal/messages/kinds"
	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// A count of all messages is reused for a time that grows with the cache: reusePerEntry for each of its entries. That
// is about 100 times as long as it takes to read one run in flight.
const reusePerEntry = 600 * time.Microsecond

// countCache has the last count of all runs. Counting reads all runs in flight, so clients that poll share one count.
type countCache struct {
	mu        sync.Mutex // guards the fields below, and lets one request count at a time
	counts    tally      // never changed once it is stored
	countedAt time.Time
	reuseFor  time.Duration // for how long counts is reused
}

// tally has the numbers of messages by workflow, and then by state and phase.
type tally struct{ runs, hooks map[string]map[string]int }

// add counts n messages under a word, which is their state or their phase.
func (t tally) add(of traits, word string, n int) {
	counts := t.hooks
	if of.run {
		counts = t.runs
	}

	if of.workflow == "" || word == "" {
		return
	}
	if counts[of.workflow] == nil {
		counts[of.workflow] = map[string]int{}
	}
	counts[of.workflow][word] += n
}

// countAll counts the finished messages from the summaries. It reads those in flight, because their phases change with
// time.
func (a *API) countAll(ctx context.Context) tally {
	t := tally{runs: map[string]map[string]int{}, hooks: map[string]map[string]int{}}
	for _, name := range a.cfg.Engine.Scheduled() {
		t.runs[name] = map[string]int{}
	}

	_, all := a.summarise(ctx)
	for _, s := range all {
		for _, g := range s.groups {
			if !g.inFlight {
				t.add(g.traits, g.state, g.count)
			}
		}
	}

	var m kinds.Entry
	a.entries.WalkInFlight("", func(e *cache.Entry) bool {
		if m.Read(e) {
			of := a.traitsOf(&m)
			t.add(of, of.state, 1)
			t.add(of, a.cfg.Runs.Phase(&m), 1)
		}
		return true
	})
	return t
}

// count returns the numbers of messages and runs, and their age. With reuse, they may be from an earlier call.
func (a *API) count(ctx context.Context, reuse bool) (tally, time.Duration) {
	c := &a.census
	c.mu.Lock()
	defer c.mu.Unlock()
	if age := time.Since(c.countedAt); reuse && age < c.reuseFor {
		return c.counts, age
	}

	// The count is completed even if the request is cancelled, so that the next request can reuse it. Otherwise a slow
	// machine would never stop counting.
	c.counts = a.countAll(context.WithoutCancel(ctx))
	c.countedAt = time.Now()

	c.reuseFor = 0
	for _, named := range a.cfg.Cache.Status().Caches {
		if named.Spec.Name == cache.DefaultName {
			c.reuseFor = time.Duration(named.Entries) * reusePerEntry
		}
	}
	return c.counts, 0
}

// Workflows returns the workflows that have messages, runs, a schedule or a program, in the order of their names.
func (a *API) Workflows(ctx context.Context, reuse bool) (admin.WorkflowList, error) {
	l := admin.WorkflowList{Workflows: []admin.WorkflowSummary{}, MessageSource: a.source(ctx)}
	counts, age := a.count(ctx, reuse)
	l.AgeMs = age.Milliseconds()

	defined := a.cfg.Engine.Defined()
	names := slices.AppendSeq(slices.Collect(maps.Keys(counts.runs)), maps.Keys(defined))
	names = slices.AppendSeq(names, maps.Keys(counts.hooks))
	slices.Sort(names)

	for _, name := range slices.Compact(names) {
		w := admin.WorkflowSummary{
			Name:      name,
			Counts:    map[string]int{},
			NoProgram: defined != nil && !defined[name] && counts.runs[name] != nil,
		}
		a.cfg.Runs.DescribeWorkflow(&w)

		for word := range w.Counts {
			w.Counts[word] = counts.runs[name][word]
		}
		for state, n := range counts.hooks[name] {
			w.Counts[state] += n
		}
		l.Workflows = append(l.Workflows, w)
	}
	return l, nil
}
