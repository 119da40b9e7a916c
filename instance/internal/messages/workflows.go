package messages

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/flowapi"
	"github.com/interlok-ha/interlok-ha/mirror"
)

// restPerEntry is for how long a count is reused. It is about 100 times what reading an entry of the cache takes.
const restPerEntry = 600 * time.Microsecond

// census has the last count of all runs. Counting reads the whole cache, so those who poll share one.
type census struct {
	mu     sync.Mutex // guards the fields below, and lets one request count at a time
	counts tally      // never changed once it is stored
	at     time.Time
	rest   time.Duration // for how long they are reused
}

// tally has the numbers of messages by workflow, and then by state and phase.
type tally struct{ runs, hooks map[string]map[string]int }

// countHooks returns the numbers of the messages of the hooks.
func (a *API) countHooks() map[string]map[string]int {
	counts := map[string]map[string]int{}
	a.named.Walk("", func(e *cache.Entry) bool {
		if mirror.FlowPayload(e.Value) != nil {
			return true
		}
		if m, ok := decode(e); ok && m.Workflow != "" {
			if counts[m.Workflow] == nil {
				counts[m.Workflow] = map[string]int{}
			}
			counts[m.Workflow][hookState(&m)]++
		}
		return true
	})
	return counts
}

// count returns the numbers of messages and runs, and their age. With reuse, they may be from an earlier call.
func (a *API) count(ctx context.Context, reuse bool) (tally, time.Duration, error) {
	c := &a.census
	c.mu.Lock()
	defer c.mu.Unlock()
	if age := time.Since(c.at); reuse && age < c.rest {
		return c.counts, age, nil
	}
	counts := map[string]map[string]int{}
	for _, name := range a.cfg.Runs.Scheduled() {
		counts[name] = map[string]int{}
	}
	// A request that gives up must leave its count to the next one, or a slow machine would count without a rest.
	err := a.cfg.Runs.WalkRuns(context.WithoutCancel(ctx), "", func(workflow string, s flowapi.RunState) {
		if counts[workflow] == nil {
			counts[workflow] = map[string]int{}
		}
		if counts[workflow][s.State]++; s.Phase != "" {
			counts[workflow][s.Phase]++
		}
	})
	c.counts, c.at, c.rest = tally{runs: counts, hooks: a.countHooks()}, time.Now(), 0
	for _, named := range a.cfg.Cache.Status().Caches {
		if named.Spec.Name == cache.DefaultName {
			c.rest = time.Duration(named.Entries) * restPerEntry
		}
	}
	return c.counts, 0, err
}

// Workflows returns the workflows that have messages, runs, a schedule or a program, in the order of their names.
func (a *API) Workflows(ctx context.Context, reuse bool) (admin.WorkflowList, error) {
	l := admin.WorkflowList{Workflows: []admin.WorkflowSummary{}, MessageSource: a.source(ctx)}
	counts, age, err := a.count(ctx, reuse)
	l.AgeMs = age.Milliseconds()
	defined := a.cfg.Runs.Defined()
	names := slices.AppendSeq(slices.Collect(maps.Keys(counts.runs)), maps.Keys(defined))
	names = slices.AppendSeq(names, maps.Keys(counts.hooks))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		due := a.cfg.Runs.DueOf(name)
		w := admin.WorkflowSummary{
			Name:      name,
			Counts:    map[string]int{},
			Cron:      due.Cron,
			Zone:      due.Zone,
			NextDue:   timeOf(due.Next.UnixMilli()),
			NoProgram: defined != nil && !defined[name] && counts.runs[name] != nil,
		}
		w.ScheduleWarning = flowapi.Workflow{Cron: due.Cron}.ScheduleWarning()
		for _, word := range slices.Concat(flowapi.States(), flowapi.Phases()) {
			w.Counts[word] = counts.runs[name][word]
		}
		for state, n := range counts.hooks[name] {
			w.Counts[state] += n
		}
		l.Workflows = append(l.Workflows, w)
	}
	return l, err
}
