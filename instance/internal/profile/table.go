package profile

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/profiler"
)

const (
	// maxRows limits the number of rows, because a program may put an id into the name of each step. Further names are
	// counted under otherName.
	maxRows = 1000
	// otherName is the name under which workflows and steps are counted once the table has maxRows rows.
	otherName = "(other)"
	// maxPlaces limits the cache that maps steps to their rows, because a program may create a new step for each
	// message.
	maxPlaces = 8192
	// percentileWindow is the number of a row's most recent durations that the percentiles cover.
	percentileWindow = 1000
)

// place is a step in a workflow. The step is nil for the workflow itself.
type place struct{ workflow, step *profiler.Step }

// rowName identifies a row of the profile. Steps that differ only in their instance or options share one.
type rowName struct {
	workflow, step string
	kind           profiler.Kind
}

// table has the rows of one term. The zero value is empty.
type table struct {
	rows   map[rowName]*row
	places map[place]*cachedRow // cache of the rows, which saves hashing the names
	last   *cachedRow
}

// cachedRow is an entry of the cache that maps steps to their rows. Steps mostly end in the same order, so next usually
// saves a lookup in the map.
type cachedRow struct {
	place
	row  *row
	next *cachedRow // the entry that was looked up after this one the last time
}

// row has the figures of one workflow or step.
type row struct {
	runs, failures uint64
	open           int
	total          float64 // in nanoseconds; many runs that sleep for days would overflow a Duration
	openTime       float64 // how long the open runs have taken so far, in nanoseconds
	max            time.Duration
	recent         []time.Duration // the most recent durations, as a ring buffer
	next           int             // index of the oldest duration, once the ring buffer is full

	p50, p99       time.Duration
	hasPercentiles bool // whether p50 and p99 are up to date with recent
}

// rowOf returns the row of a step or workflow, which it adds if necessary.
func (t *table) rowOf(at place) *row {
	if t.last == nil || len(t.places) >= maxPlaces {
		t.places = map[place]*cachedRow{}
		t.last = new(cachedRow)
	}

	v := t.last.next
	if v == nil || v.place != at {
		v = t.places[at]
		if v == nil {
			v = &cachedRow{place: at, row: t.rowByName(at)}
			t.places[at] = v
		}
		t.last.next = v
	}

	t.last = v
	return v.row
}

// rowByName returns the row of a step or workflow by its names. It adds the row if necessary, and for a step also that
// of its workflow.
func (t *table) rowByName(at place) *row {
	n := rowName{workflow: cmp.Or(at.workflow.Name(), "unnamed"), kind: profiler.Workflow}
	if t.hasNoRoomFor(n) {
		n.workflow = otherName
	}

	r := t.rowNamed(n)
	if at.step != nil {
		n.step = cmp.Or(at.step.Name(), "unnamed")
		n.kind = at.step.Kind()
		if n.kind == profiler.Workflow { // A nested workflow counts as a service, as it does for a program under `run`.
			n.kind = profiler.Service
		}

		if t.hasNoRoomFor(n) || n.step == otherName {
			n.step = otherName
			n.kind = profiler.Service
		}
		r = t.rowNamed(n)
	}
	return r
}

func (t *table) hasNoRoomFor(n rowName) bool { return len(t.rows) >= maxRows && t.rows[n] == nil }

// rowNamed returns the row with this name, which it adds if necessary.
func (t *table) rowNamed(n rowName) *row {
	if t.rows == nil {
		t.rows = map[rowName]*row{}
	}
	if t.rows[n] == nil {
		t.rows[n] = new(row)
	}
	return t.rows[n]
}

// count adds a run. If took is 0, its duration is unknown.
func (r *row) count(took time.Duration, failed bool) {
	r.runs++
	if failed {
		r.failures++
	}

	if took <= 0 {
		return
	}

	r.total += float64(took)
	r.max = max(r.max, took)
	r.hasPercentiles = false

	if len(r.recent) < percentileWindow {
		r.recent = append(r.recent, took)
		return
	}

	r.recent[r.next] = took
	r.next++
	if r.next == percentileWindow {
		r.next = 0
	}
}

// Profile returns the figures of the term.
func (c *Counter) Profile() admin.Profile {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.countOpen()
	return admin.Profile{
		Instance: c.cfg.Instance,
		Since:    admin.Time{Time: c.since},
		Lost:     c.cfg.Dropped() - c.dropped,
		Steps:    c.table.sorted(),
	}
}

// sorted returns each workflow's row followed by those of its steps, both with the greatest total first.
func (t *table) sorted() []admin.ProfileRow {
	list := make([]admin.ProfileRow, 0, len(t.rows))
	totals := map[string]int64{}
	for n, r := range t.rows {
		figures := r.figures(n)

		// Open runs count, because the steps of a long message end long before their workflow does.
		workflow := t.rows[rowName{workflow: n.workflow, kind: profiler.Workflow}]
		if whole := workflow.total + workflow.openTime; whole > 0 {
			figures.Share = (r.total + r.openTime) / whole
		}

		list = append(list, figures)
		if n.step == "" {
			totals[n.workflow] = figures.TotalUs
		}
	}

	depth := func(r admin.ProfileRow) int { return min(len(r.Step), 1) }
	slices.SortFunc(list, func(a, b admin.ProfileRow) int {
		return cmp.Or(
			cmp.Compare(totals[b.Workflow], totals[a.Workflow]),
			cmp.Compare(a.Workflow, b.Workflow),
			cmp.Compare(depth(a), depth(b)),
			cmp.Compare(b.TotalUs, a.TotalUs),
			cmp.Compare(a.Step, b.Step),
			cmp.Compare(a.Kind, b.Kind),
		)
	})
	return list
}

// figures converts a row to the form that the API returns. It computes the percentiles if they are outdated.
func (r *row) figures(n rowName) admin.ProfileRow {
	f := admin.ProfileRow{
		Workflow: n.workflow,
		Step:     n.step,
		Kind:     strings.ToLower(n.kind.String()),
		Runs:     r.runs,
		Failures: r.failures,
		Open:     r.open,
		TotalUs:  int64(math.Round(r.total / float64(time.Microsecond))),
	}

	if len(r.recent) == 0 {
		return f
	}

	if !r.hasPercentiles {
		times := slices.Clone(r.recent)
		slices.Sort(times)
		r.p50 = percentile(times, 50)
		r.p99 = percentile(times, 99)
		r.hasPercentiles = true
	}
	f.P50Us = micros(r.p50)
	f.P99Us = micros(r.p99)
	f.MaxUs = micros(r.max)
	return f
}

// percentile returns the least of the sorted times that p percent of them do not exceed.
func percentile(sorted []time.Duration, p int) time.Duration { return sorted[(len(sorted)*p+99)/100-1] }

func micros(d time.Duration) *int64 { return new(d.Round(time.Microsecond).Microseconds()) }
