package profile

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"sync"
	"time"

	hdr "github.com/HdrHistogram/hdrhistogram-go"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/meter"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

const (
	// maxWorkflows and maxSteps limit the rows, because a program may put an id into each name.
	maxWorkflows, maxSteps = 100, 400
	// otherName is the name under which further workflows and steps are summed.
	otherName = admin.ProfileOther
	// idleAfter is for how long a name has to be unused until it makes room for others.
	idleAfter = time.Minute
	// jarWorkflow is the workflow under which the jar for Interlok reports that it is idle. It has no row.
	jarWorkflow = "interlok-ha-profiler"
)

// remainderLabels has the kinds of rows for the time that belongs to no step, with what stands in place of a step.
var remainderLabels = map[string]string{admin.ProfileNoStep: "(no step)", admin.ProfileWaiting: "(sleeps and waits)"}

// remainderOf returns the name of such a row.
func remainderOf(workflow, kind string) meter.Name {
	return meter.Name{Workflow: workflow, Step: remainderLabels[kind], Kind: kind}
}

// rows has a value for each of a limited number of names. The zero value is empty.
type rows[T any] struct {
	byName           map[meter.Name]*T
	workflows, steps int
}

// of returns the row that counts for a name. It adds that row if necessary, and for a step also that of its workflow.
func (t *rows[T]) of(n meter.Name) *T {
	if r := t.byName[n]; r != nil {
		return r
	}

	workflow := meter.OfWorkflow(cmp.Or(record.Cut(n.Workflow, record.MaxName), "unnamed"))
	if t.byName[workflow] == nil && t.workflows >= maxWorkflows {
		workflow.Workflow = otherName
	}
	whole := t.ensure(workflow)
	if n.Kind == meter.Workflow {
		return whole
	}
	if remainderLabels[n.Kind] != "" {
		return t.ensure(remainderOf(workflow.Workflow, n.Kind))
	}

	step := meter.Name{Workflow: workflow.Workflow, Kind: n.Kind}
	step.Step = cmp.Or(record.Cut(n.Step, record.MaxName), "unnamed")
	if step.Step == otherName || (t.byName[step] == nil && t.steps >= maxSteps) {
		step.Step = otherName
		step.Kind = admin.StepService
	}
	return t.ensure(step)
}

// ensure returns the row with this very name, which it adds if necessary.
func (t *rows[T]) ensure(n meter.Name) *T {
	if t.byName == nil {
		t.byName = map[meter.Name]*T{}
	}
	if t.byName[n] == nil {
		t.byName[n] = new(T)
		t.addToCount(n, 1)
	}
	return t.byName[n]
}

// remove removes a row that exists.
func (t *rows[T]) remove(n meter.Name) {
	delete(t.byName, n)
	t.addToCount(n, -1)
}

// addToCount changes the number of workflows or steps. Sums of other rows and remainders count as neither.
func (t *rows[T]) addToCount(n meter.Name, change int) {
	switch {
	case cmp.Or(n.Step, n.Workflow) == otherName, remainderLabels[n.Kind] != "":
	case n.Kind == meter.Workflow:
		t.workflows += change
	default:
		t.steps += change
	}
}

// sortedNames returns the names in a map, so that the steps of a workflow follow each other.
func sortedNames[T any](byName map[meter.Name]T) []meter.Name {
	return slices.SortedFunc(maps.Keys(byName), func(a, b meter.Name) int {
		return cmp.Or(cmp.Compare(a.Workflow, b.Workflow), cmp.Compare(a.Step, b.Step), cmp.Compare(a.Kind, b.Kind))
	})
}

// counter has the figures that are not in a page yet, and those for the metrics.
type counter struct {
	mu   sync.Mutex // guards the fields below
	rows rows[liveRow]
	// earlier has the runs that have ended before the present minute, by their minute.
	earlier map[time.Time]*counter
}

// liveRow has the figures of one workflow or step in this process.
type liveRow struct {
	// recent has the runs since the last call of take. In the row of a workflow, noStep and waiting have the parts of
	// their time that belong to no step.
	recent, noStep, waiting tally
	// usedAt is when take has last found figures in the row.
	usedAt time.Time

	// lifetime has all runs, and buckets counts their durations by [meter.Buckets].
	lifetime totals
	buckets  [len(meter.Buckets) + 1]uint64
}

// tally counts runs. durations is nil if none of them was timed.
type tally struct {
	totals
	durations *hdr.Histogram
}

// totalsOf returns the totals of one run.
func totalsOf(run *meter.Run) (one totals) {
	if run.Took > 0 {
		one = timed(run.ID, run.Took)
		one.time = float64(max(0, run.Took-run.CountedTime))
	}
	if run.IsCounted {
		return one
	}

	one.runs = 1
	if run.HasFailed {
		one.failures = 1
	}
	if run.IsInterrupted {
		one.interrupted = 1
	}
	return one
}

// timed returns the totals of a duration of the message with this id.
func timed(id string, took time.Duration) totals {
	return totals{time: float64(took), max: min(took, longest), slowestID: id}
}

// record adds the totals of one run.
func (t *tally) record(one totals) {
	t.add(one)
	if one.max == 0 {
		return
	}

	if t.durations == nil {
		t.durations = newHistogram()
	}
	_ = t.durations.RecordValue(int64(one.max)) // The value is within the range.
}

// counterFor returns the counter for a time in another minute than the present one, or else nil. The caller holds c.mu.
func (c *counter) counterFor(at time.Time) *counter {
	if at.IsZero() {
		return nil
	}
	minute := at.Truncate(time.Minute).UTC()
	if minute.Equal(time.Now().Truncate(time.Minute)) {
		return nil
	}

	if c.earlier == nil {
		c.earlier = map[time.Time]*counter{}
	}
	if c.earlier[minute] == nil {
		c.earlier[minute] = new(counter)
	}
	return c.earlier[minute]
}

// takeEarlier removes the figures of the earlier minutes.
func (c *counter) takeEarlier() map[time.Time]*counter {
	c.mu.Lock()
	defer c.mu.Unlock()
	taken := c.earlier
	c.earlier = nil
	return taken
}

// Count implements [meter.Counter].
func (c *counter) Count(run meter.Run) {
	if run.Workflow == jarWorkflow {
		return
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	r := c.rows.of(run.Name)

	one := totalsOf(&run)
	r.lifetime.add(one)
	if run.Took > 0 {
		bucket, _ := slices.BinarySearch(meter.Buckets[:], run.Took)
		r.buckets[bucket]++
	}

	if earlier := c.counterFor(run.EndedAt); earlier != nil {
		r = earlier.rows.of(run.Name)
	}
	r.recent.record(one)

	if run.NoStep > 0 {
		r.noStep.runs++
		r.noStep.record(timed(run.ID, run.NoStep))
	}
	if run.Waited > 0 {
		r.waiting.runs++
		r.waiting.record(timed(run.ID, run.Waited))
	}
}

// Skip implements [meter.Counter].
func (c *counter) Skip(n meter.Name) {
	c.mu.Lock()
	defer c.mu.Unlock()

	r := c.rows.of(n)
	r.recent.duplicates++
	r.lifetime.duplicates++
}

// take removes the recent figures. The caller of the result holds no lock, so nothing that counts waits for it.
func (c *counter) take() iter.Seq2[meter.Name, *figures] {
	c.mu.Lock()
	defer c.mu.Unlock()

	now := time.Now()
	taken := map[meter.Name]tally{}
	for name, r := range c.rows.byName {
		move := func(from *tally, to meter.Name) {
			if *from != (tally{}) {
				taken[to] = *from
				*from = tally{}
				r.usedAt = now
			}
		}
		move(&r.recent, name)
		move(&r.noStep, remainderOf(name.Workflow, admin.ProfileNoStep))
		move(&r.waiting, remainderOf(name.Workflow, admin.ProfileWaiting))
	}
	if c.rows.workflows >= maxWorkflows || c.rows.steps >= maxSteps {
		c.dropUnusedSince(now.Add(-idleAfter))
	}

	return func(yield func(meter.Name, *figures) bool) {
		for name, t := range taken {
			f := figures{totals: t.totals}
			if t.durations != nil {
				copy(f.bins[:], t.durations.Export().Counts)
			}
			if !yield(name, &f) {
				return
			}
		}
	}
}

// dropUnusedSince makes room for new names. The metrics lose the rows that it drops. The caller holds c.mu.
func (c *counter) dropUnusedSince(limit time.Time) {
	for name, r := range c.rows.byName {
		if r.usedAt.Before(limit) {
			c.rows.remove(name)
		}
	}
}
