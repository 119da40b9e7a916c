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
	otherName = "(other)"
)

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
	whole := t.ensure(workflow, &t.workflows)
	if n.Kind == meter.Workflow {
		return whole
	}

	step := meter.Name{Workflow: workflow.Workflow, Kind: n.Kind}
	step.Step = cmp.Or(record.Cut(n.Step, record.MaxName), "unnamed")
	if step.Step == otherName || (t.byName[step] == nil && t.steps >= maxSteps) {
		step.Step = otherName
		step.Kind = admin.StepService
	}
	return t.ensure(step, &t.steps)
}

// ensure returns the row with this very name. If it has to add one that is no sum of others, it increments count.
func (t *rows[T]) ensure(n meter.Name, count *int) *T {
	if t.byName == nil {
		t.byName = map[meter.Name]*T{}
	}
	if t.byName[n] == nil {
		t.byName[n] = new(T)
		if cmp.Or(n.Step, n.Workflow) != otherName {
			*count++
		}
	}
	return t.byName[n]
}

// sortedNames returns the names in a map, so that the steps of a workflow follow each other.
func sortedNames[T any](byName map[meter.Name]T) []meter.Name {
	return slices.SortedFunc(maps.Keys(byName), func(a, b meter.Name) int {
		return cmp.Or(cmp.Compare(a.Workflow, b.Workflow), cmp.Compare(a.Step, b.Step), cmp.Compare(a.Kind, b.Kind))
	})
}

// counter has the figures that are not in a page yet, and those for the metrics.
type counter struct {
	mu   sync.Mutex // guards rows
	rows rows[liveRow]
}

// liveRow has the figures of one workflow or step in this process.
type liveRow struct {
	// recent and durations have the runs since the last call of take. durations is nil if none of them was timed.
	recent    totals
	durations *hdr.Histogram

	// lifetime has all runs, and buckets counts their durations by [bucketBounds].
	lifetime totals
	buckets  [len(bucketBounds) + 1]uint64
}

// Count implements [meter.Counter].
func (c *counter) Count(n meter.Name, took time.Duration, hasFailed bool) {
	run := totals{runs: 1}
	if hasFailed {
		run.failures = 1
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	r := c.rows.of(n)

	if took > 0 {
		run.max = min(took, longest)
		run.time = float64(took)
		if r.durations == nil {
			r.durations = newHistogram()
		}
		_ = r.durations.RecordValue(int64(run.max)) // The value is within the range.

		bucket, _ := slices.BinarySearch(bucketBounds[:], took)
		r.buckets[bucket]++
	}
	r.recent.add(run)
	r.lifetime.add(run)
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

	taken := map[meter.Name]liveRow{}
	for name, r := range c.rows.byName {
		if r.recent != (totals{}) {
			taken[name] = *r
			r.recent = totals{}
			r.durations = nil
		}
	}

	return func(yield func(meter.Name, *figures) bool) {
		for name, r := range taken {
			f := figures{totals: r.recent}
			if r.durations != nil {
				copy(f.bins[:], r.durations.Export().Counts)
			}
			if !yield(name, &f) {
				return
			}
		}
	}
}
