package metrics

import (
	"cmp"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin/promtext"
	"github.com/interlok-ha/interlok-ha/internal/message/meter"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// MaxSteps is how many steps have counters of their own. There is a limit because the names of steps may
// come from outside the program.
const MaxSteps = 1000

// Other is the name of the counters that all steps beyond MaxSteps share. A step of a durable workflow is counted there
// too if its name obviously contains data, such as a mail address, because anybody may read the metrics.
const Other = "other"

// bounds contains the upper bounds of the histogram's buckets in Row.Classes. The last bucket has no upper
// bound.
var bounds = meter.Buckets

// Bounds returns the inclusive upper bounds of the histogram buckets in Row.Classes. The histogram has one
// more bucket, for durations above the last bound.
func Bounds() []time.Duration { return slices.Clone(bounds[:]) }

// Row contains the counters of one step.
type Row struct {
	Kind           profiler.Kind
	Name, Instance string
	// Ended counts the step's finished runs by outcome. For example, Ended[profiler.Failed] counts failures.
	Ended [profiler.Exited + 1]uint64
	// Took is the total duration of the step's finished runs. Classes is a histogram of these durations, with
	// the buckets that [Bounds] returns.
	Took    time.Duration
	Classes [len(bounds) + 1]uint64
}

type key struct {
	kind           profiler.Kind
	name, instance string
}

// Plugin records how often each step ran and how long it took. It is safe for concurrent use.
type Plugin struct {
	mu   sync.Mutex // guards the fields below
	rows map[key]*Row

	// lastStep is the step of the previous event, and lastRow its row. The next event often has the same step.
	lastStep *profiler.Step
	lastRow  *Row

	lost uint64
}

var (
	_ profiler.Plugin = (*Plugin)(nil)
	_ profiler.Loser  = (*Plugin)(nil)
)

// New creates a plugin whose counters are 0.
func New() *Plugin { return &Plugin{rows: map[key]*Row{}} }

// Observe updates the counters for each event in the batch that reports a finished step.
func (p *Plugin) Observe(batch []profiler.Event) {
	p.mu.Lock()
	defer p.mu.Unlock()

	for i := range batch {
		e := &batch[i]
		if e.Phase == profiler.Started || int(e.Phase) >= len(Row{}.Ended) {
			continue
		}

		r := p.rowOf(e.Step, e.ID)
		r.Ended[e.Phase]++
		r.Took += e.Took
		c, _ := slices.BinarySearch(bounds[:], e.Took)
		r.Classes[c]++
	}
}

// Lost counts events that the profiler dropped.
func (p *Plugin) Lost(events uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lost += events
}

// rowOf returns the row that counts a step of the message with this id. The caller holds p.mu.
func (p *Plugin) rowOf(s *profiler.Step, id string) *Row {
	// The row of a durable workflow's step is not reused, because it may depend on the id of the run.
	if s == p.lastStep && !s.Stored() {
		return p.lastRow
	}

	k := key{s.Kind(), s.Name(), s.Instance()}
	r := p.rows[k]
	isStepOfRun := s.Stored() && k.kind != profiler.Workflow
	if r == nil && isStepOfRun && containsData(k.name, id) {
		k.name = Other
		r = p.rows[k]
	}
	if r == nil && len(p.rows) >= MaxSteps {
		k = key{s.Kind(), Other, ""}
		r = p.rows[k]
	}
	if r == nil {
		r = &Row{Kind: k.kind, Name: k.name, Instance: k.instance}
		p.rows[k] = r
	}

	p.lastStep = s
	p.lastRow = r
	return r
}

// Rows returns the counters of all steps, sorted by kind, name and instance, and the number of events
// that the profiler dropped.
func (p *Plugin) Rows() (rows []Row, lost uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()

	for _, r := range p.rows {
		rows = append(rows, *r)
	}
	slices.SortFunc(rows, func(a, b Row) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Instance, b.Instance))
	})
	return rows, p.lost
}

// WriteTo writes the counters in Prometheus' text format.
func (p *Plugin) WriteTo(w io.Writer) (int64, error) {
	rows, lost := p.Rows()
	var m promtext.Metrics

	m.Counter("steps_total", "Steps that ended.")
	for _, r := range rows {
		for phase := profiler.Completed; phase <= profiler.Exited; phase++ {
			// A zero is written too, because Prometheus sees no increase in the first sample of a series.
			m.Count(r.Ended[phase], append(r.labels(), "phase", phase.String())...)
		}
	}

	var seconds []float64
	for _, bound := range bounds {
		seconds = append(seconds, bound.Seconds())
	}
	m.Histogram("step_seconds", "How long steps took.")
	for _, r := range rows {
		m.Buckets(seconds, r.Classes[:], r.Took.Seconds(), r.labels()...)
	}

	m.Counter("step_events_lost_total", "Events of steps that were dropped.")
	m.Count(lost)

	n, err := io.WriteString(w, m.String())
	return int64(n), err
}

// labels returns the names and values of the Prometheus labels that identify the row's step.
func (r *Row) labels() []string {
	return []string{"kind", strings.ToLower(r.Kind.String()), "step", r.Name, "instance", r.Instance}
}
