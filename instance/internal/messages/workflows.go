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
)

// restPerEntry is for how long a count is reused. It is about 100 times what reading an entry of the cache takes.
const restPerEntry = 600 * time.Microsecond

// census has the last count of all runs. Counting reads the whole cache, so those who poll share one.
type census struct {
	mu     sync.Mutex                // guards the fields below, and lets one request count at a time
	counts map[string]map[string]int // by workflow, then by state and phase; never changed once it is stored
	at     time.Time
	rest   time.Duration // for how long they are reused
}

// count returns the numbers of runs, and their age. With reuse, they may be from an earlier call.
func (a *API) count(ctx context.Context, reuse bool) (map[string]map[string]int, time.Duration, error) {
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
	c.counts, c.at, c.rest = counts, time.Now(), 0
	for _, named := range a.cfg.Cache.Status().Caches {
		if named.Spec.Name == cache.DefaultName {
			c.rest = time.Duration(named.Entries) * restPerEntry
		}
	}
	return counts, 0, err
}

// Workflows returns the workflows that have runs, a schedule or a program, in the order of their names.
func (a *API) Workflows(ctx context.Context, reuse bool) (admin.WorkflowList, error) {
	l := admin.WorkflowList{Workflows: []admin.WorkflowSummary{}, MessageSource: a.source(ctx)}
	counts, age, err := a.count(ctx, reuse)
	l.AgeMs = age.Milliseconds()
	defined := a.cfg.Runs.Defined()
	names := slices.AppendSeq(slices.Collect(maps.Keys(counts)), maps.Keys(defined))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		due := a.cfg.Runs.DueOf(name)
		w := admin.WorkflowSummary{
			Name:      name,
			Counts:    map[string]int{},
			Cron:      due.Cron,
			Zone:      due.Zone,
			NextDue:   timeOf(due.Next.UnixMilli()),
			NoProgram: defined != nil && !defined[name],
		}
		w.ScheduleWarning = flowapi.Workflow{Cron: due.Cron}.ScheduleWarning()
		for _, word := range slices.Concat(flowapi.States(), flowapi.Phases()) {
			w.Counts[word] = counts[name][word]
		}
		l.Workflows = append(l.Workflows, w)
	}
	return l, err
}
