package demo

import (
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/interlok-ha/interlok-ha/examples/orders/shop"
	"github.com/interlok-ha/interlok-ha/internal/host/boottime"
)

// Report is the result of a demo.
type Report struct {
	Acts []Row `json:"acts"`
	Sums Sums  `json:"sums"`
	// Workflow says on which instance each step of the workflow has completed.
	Workflow []string `json:"workflow,omitempty"`
	// Seconds is the duration of the whole demo.
	Seconds float64 `json:"seconds"`
	// Wrong describes each check that failed. It is empty if the demo succeeded.
	Wrong []string `json:"wrong"`
	// LeftOut describes the parts of the demo that this operating system does not support. It is
	// empty on Linux.
	LeftOut []string `json:"leftOut,omitempty"`
}

// Row contains the results of one act, such as killing the master.
type Row struct {
	Done        string `json:"done"` // what was done
	Before      string `json:"before"`
	EpochBefore uint64 `json:"epochBefore"`
	After       string `json:"after"`
	EpochAfter  uint64 `json:"epochAfter"`
	// NoMasterMs is the time from the disruption until an instance reported that it is the new master.
	NoMasterMs int64 `json:"noMasterMs"`
	// NoWriteMs is the time between the old master's last write and the new master's first write, measured at
	// the sink. It is 0 for the first act.
	NoWriteMs int64 `json:"noWriteMs"`
	// Redone counts the orders that the old master had fetched but not acknowledged, and that the source
	// therefore delivered again.
	Redone int `json:"redone"`
	// HandOver counts the old master's unfinished messages, grouped by how the new master completed them.
	HandOver HandOver `json:"handOver"`
	Counts

	replayed int // stale writes by the demo itself
}

// Counts contains the numbers of lost, duplicated and rejected writes during one act or the whole demo.
type Counts struct {
	Lost           int `json:"lost"`
	Twice          int `json:"twice"`   // number of surplus copies that the sink accepted
	Doubled        int `json:"doubled"` // number of messages that the sink accepted more than once
	StaleTaken     int `json:"staleTaken"`
	StaleRefused   int `json:"staleRefused"`
	RepeatsRefused int `json:"repeatsRefused"`
}

// Sums contains the totals of the whole demo.
type Sums struct {
	Made     int `json:"made"`
	Taken    int `json:"taken"`
	Redone   int `json:"redone"`
	Replayed int `json:"replayed"` // stale writes by the demo itself
	// Once counts the messages whose charge and shipment the sink each accepted exactly once.
	Once     int      `json:"once"`
	HandOver HandOver `json:"handOver"`
	Counts
}

// report builds the report from the recorded acts and the sink's log of writes.
func (p *play) report() *Report {
	r := &Report{Seconds: (boottime.Now() - p.start).Round(10 * time.Millisecond).Seconds(), Wrong: []string{}, LeftOut: p.leftOut}
	books := p.world.sink.Books()
	made, _ := p.world.source.Count()
	p.mu.Lock()
	defer p.mu.Unlock()
	for i, s := range p.scenes {
		last := s.last
		to := s.to
		if i == len(p.scenes)-1 { // the end belongs to the last act
			last = made
			to = boottime.Now()
		}
		row := s.Row
		row.Counts = audit(books, s.first, last, s.from, to)
		for n, h := range p.handOvers {
			if h.scene == i && n > 0 {
				row.HandOver.add(h.count())
			}
		}
		r.Acts = append(r.Acts, row)
		r.Sums.Redone += row.Redone
		r.Sums.Replayed += row.replayed
		r.Sums.HandOver.add(row.HandOver)
	}
	r.Workflow = p.refund.results
	r.Sums.Made = made
	r.Sums.Counts = audit(books, 1, made, 0, boottime.Now())
	for _, e := range books {
		if e.Verdict == shop.Taken && e.Effect == shop.Ship {
			r.Sums.Taken++
		}
	}
	r.Sums.Once = made - r.Sums.Lost - r.Sums.Doubled
	r.Wrong = append(append(r.Wrong, p.wrong...), p.handOverFaults()...)
	r.judge()
	return r
}

// audit counts the anomalies in the sink's write log. Lost and duplicated messages are counted for the
// message numbers [first, last]. Rejected and stale writes are counted for the time range [from, to).
func audit(books []shop.Entry, first, last int, from, to time.Duration) (c Counts) {
	within := func(e shop.Entry) bool { return e.At >= from && e.At < to }
	for _, e := range books {
		switch {
		case e.Verdict == shop.Stale && within(e):
			c.StaleRefused++
		case e.Verdict == shop.Repeat && within(e):
			c.RepeatsRefused++
		}
	}
	ledger := shop.Audit(books)
	for _, e := range ledger.Old {
		if within(e) {
			c.StaleTaken++
		}
	}
	for n := first; n <= last; n++ {
		id := strconv.Itoa(n)
		charged := ledger.Charged[id]
		shipped := ledger.Shipped[id]
		switch copies := max(charged, shipped); {
		case charged == 0 || shipped == 0:
			c.Lost++
		case copies > 1:
			c.Twice += copies - 1
			c.Doubled++
		}
	}
	return c
}

// judge adds a line to r.Wrong if any messages were lost, accepted twice, or accepted with an outdated token.
func (r *Report) judge() {
	if n := r.Sums.Lost; n > 0 {
		r.Wrong = append(r.Wrong, plural(n, "message")+" lost")
	}
	if n := r.Sums.Twice; n > 0 {
		r.Wrong = append(r.Wrong, plural(n, "message")+" done twice")
	}
	if n := r.Sums.StaleTaken; n > 0 {
		r.Wrong = append(r.Wrong, plural(n, "stale write")+" taken")
	}
}

// Table writes the report as text, at most 80 columns wide. The functions bold and red format the
// headings and the failures.
func (r *Report) Table(w io.Writer, bold, red func(string) string) {
	rows := [][]string{{"what was done", "master", "work paused", "in flight", "lost", "done twice"}}
	for _, a := range r.Acts[min(1, len(r.Acts)):] {
		paused := "-"
		if a.After != "" {
			paused = seconds(time.Duration(a.NoWriteMs) * time.Millisecond)
		}
		rows = append(rows, []string{
			a.Done, a.Before + " → " + orDash(a.After), paused,
			fmt.Sprint(a.HandOver.InFlight), fmt.Sprint(a.Lost), fmt.Sprint(a.Twice),
		})
	}
	fmt.Fprintln(w)
	columns(w, bold, rows, 2)
	fmt.Fprintln(w)
	if len(r.LeftOut) > 0 {
		fmt.Fprint(w, strings.Join(r.LeftOut, "\n"), "\n\n")
	}
	s := r.Sums
	fmt.Fprintf(w, "The sink has charged and shipped %d of %s exactly once.\n", s.Once, plural(s.Made, "order"))
	fmt.Fprintf(w, "It has ignored %s, and refused %s of a former master.\n",
		plural(s.RepeatsRefused, "repeated key"), plural(s.StaleRefused, "write"))
	if len(r.Workflow) > 0 {
		fmt.Fprintf(w, "The workflow has completed: %s.\n", strings.Join(r.Workflow, ", "))
	}
	if len(r.Wrong) == 0 {
		fmt.Fprintf(w, "All went as it should, in %.1f s.\n", r.Seconds)
		return
	}
	for _, text := range r.Wrong {
		for line := range strings.Lines(text) {
			fmt.Fprintln(w, red("wrong: "+strings.TrimSuffix(line, "\n")))
		}
	}
}

// columns writes a table with rows[0] as its heading. The first textCols columns are left-aligned, and the
// rest are right-aligned.
func columns(w io.Writer, bold func(string) string, rows [][]string, textCols int) {
	width := make([]int, len(rows[0]))
	for _, row := range rows {
		for i, c := range row {
			width[i] = max(width[i], utf8.RuneCountInString(c))
		}
	}
	for n, row := range rows {
		var b strings.Builder
		for i, c := range row {
			pad := strings.Repeat(" ", width[i]-utf8.RuneCountInString(c))
			if i < textCols {
				c += pad
			} else {
				c = pad + c
			}
			b.WriteString(c)
			if i < len(row)-1 {
				b.WriteString("  ")
			}
		}
		line := b.String()
		if n == 0 {
			line = bold(line)
		}
		fmt.Fprintln(w, line)
	}
}

func orDash(s string) string {
	if s == "" {
		return "-"
	}
	return s
}
