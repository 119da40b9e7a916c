package profile

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/meter"
)

// Report returns the figures of all instances from a time on. It first fetches what the peers have counted, as long as
// ctx permits. It then calls firstStart, which returns when the cluster has first started. The caller adds the master
// and the terms.
func (p *Profile) Report(ctx context.Context, since time.Time, firstStart func() time.Time) admin.Profile {
	indexes := append(p.catchUp(ctx), p.ownIndex(true))
	return p.sum(since, firstStart(), indexes)
}

// pagesSince returns the pages from a time on, the oldest first, and the time from which they are complete. They are
// those of minutes if these reach back far enough, or to the beginning of the cluster.
func (s *store) pagesSince(since, firstStart time.Time) ([]*page, scale, time.Time) {
	ofHours, hoursBegin := s.since(hours, since)
	ofMinutes, minutesBegin := s.since(minutes, since)

	// The history may have lost the first terms, so the figures can begin before firstStart.
	hasOlderFigures := len(ofHours) > 0 && ofHours[0].start().Before(minutesBegin)
	if since.Before(minutesBegin) && (firstStart.Before(minutesBegin) || hasOlderFigures) {
		return ofHours, hours, hoursBegin
	}
	return ofMinutes, minutes, minutesBegin
}

// gathered has what the pages and the indexes say about one row.
type gathered struct {
	// cells is sorted by interval, the newest first.
	cells []placedCell
	open  openRow
}

// placedCell is a cell with the index of its interval in the series.
type placedCell struct {
	cell
	interval int
}

// sum returns the figures of the stored pages from a time on, with the open runs that the indexes list.
func (p *Profile) sum(since, firstStart time.Time, indexes []index) admin.Profile {
	now := time.Now()
	pages, of, begin := p.store.pagesSince(since, firstStart)
	width := scales[of].width

	// The figures cover whole intervals, but no time before the cluster's first start.
	begin = laterOf(begin.Truncate(width), firstStart)
	if len(pages) > 0 && !pages[0].start().Add(width).After(begin) {
		begin = pages[0].start()
	}
	if begin.After(now) {
		begin = now
	}

	// A page can lie in the future, because it has the time of its writer. It then counts for the last interval.
	first := begin.Truncate(width)
	intervals := int(now.Sub(first)/width) + 1

	var all rows[gathered]
	for _, page := range slices.Backward(pages) { // If there are too many names, the recent ones get their own rows.
		interval := min(int(page.start().Sub(first)/width), intervals-1)
		for name, c := range page.cells() {
			row := all.of(name)
			row.cells = append(row.cells, placedCell{c, interval})
		}
	}
	for _, instance := range indexes {
		for _, open := range instance.Open {
			row := all.of(meter.Name{Workflow: open.Workflow, Step: open.Step, Kind: open.Kind})
			row.open.Count += open.Count
			row.open.Nanos += open.Nanos
		}
	}

	// The pages of 0.15.0 have the workflow of the jar.
	delete(all.byName, meter.OfWorkflow(jarWorkflow))

	report := admin.Profile{
		Since:      admin.Time{Time: first},
		Until:      admin.Time{Time: now},
		IntervalMs: width.Milliseconds(),
		Steps:      []admin.ProfileRow{},
	}
	for _, row := range sortedRows(&all, intervals) {
		row.PerMinute = float64(row.Runs) / max(1, now.Sub(begin).Minutes())
		if row.IsRemainder() {
			report.Remainders = append(report.Remainders, row)
		} else {
			report.Steps = append(report.Steps, row)
		}
	}
	return report
}

// sortedRows returns each workflow's row followed by those of its steps, both with the greatest total first.
func sortedRows(all *rows[gathered], intervals int) []admin.ProfileRow {
	list := make([]admin.ProfileRow, 0, len(all.byName))
	var workflowTime float64
	workflowTotals := map[string]int64{}

	for _, name := range sortedNames(all.byName) { // The row of a workflow comes before those of its steps.
		g := all.byName[name]
		row := g.row(name, intervals)

		// Open runs count, because the steps of a long message end long before their workflow does.
		rowTime := float64(row.TotalUs)*float64(time.Microsecond) + g.open.Nanos
		if name.Kind == meter.Workflow {
			workflowTime = rowTime
			workflowTotals[name.Workflow] = row.TotalUs
		}
		if workflowTime > 0 {
			row.Share = rowTime / workflowTime
		}
		list = append(list, row)
	}

	place := func(r admin.ProfileRow) int { return min(len(r.Step), 1) } // A workflow's own row has no step.
	slices.SortStableFunc(list, func(a, b admin.ProfileRow) int {
		return cmp.Or(
			cmp.Compare(workflowTotals[b.Workflow], workflowTotals[a.Workflow]),
			cmp.Compare(a.Workflow, b.Workflow),
			cmp.Compare(place(a), place(b)),
			cmp.Compare(b.TotalUs, a.TotalUs),
		)
	})
	return list
}

// row converts the figures to the form that the API returns.
func (g *gathered) row(name meter.Name, intervals int) admin.ProfileRow {
	series := admin.ProfileSeries{
		Runs:        make([]uint64, intervals),
		Failures:    make([]uint64, intervals),
		Interrupted: make([]uint64, intervals),
		Duplicates:  make([]uint64, intervals),
		P50Us:       make([]int64, intervals),
		P99Us:       make([]int64, intervals),
		MaxUs:       make([]int64, intervals),
		SlowestIDs:  make([]string, intervals),
	}

	var whole figures
	for rest := g.cells; len(rest) > 0; {
		i := rest[0].interval
		count := 1
		for count < len(rest) && rest[count].interval == i {
			count++
		}

		t, p := whole.addInterval(rest[:count])
		series.Runs[i] = t.runs
		series.Failures[i] = t.failures
		series.Interrupted[i] = t.interrupted
		series.Duplicates[i] = t.duplicates
		series.P50Us[i] = p.p50
		series.P99Us[i] = p.p99
		if t.max > 0 {
			series.MaxUs[i] = micros(t.max)
			series.SlowestIDs[i] = t.slowestID
		}
		rest = rest[count:]
	}
	if cmp.Or(series.SlowestIDs...) == "" {
		series.SlowestIDs = nil
	}
	if whole.interrupted == 0 {
		series.Interrupted = nil
	}

	row := admin.ProfileRow{
		Workflow:    name.Workflow,
		Step:        name.Step,
		Kind:        name.Kind,
		Runs:        whole.runs,
		Failures:    whole.failures,
		Interrupted: whole.interrupted,
		Duplicates:  whole.duplicates,
		Open:        g.open.Count,
		TotalUs:     int64(math.Round(whole.time / float64(time.Microsecond))),
		SlowestID:   whole.slowestID,
		Series:      series,
	}
	if whole.max > 0 {
		p := whole.percentiles()
		row.P50Us = &p.p50
		row.P99Us = &p.p99
		row.MaxUs = new(micros(whole.max))
	}
	return row
}

// addInterval adds the cells of one interval, and returns the totals and the percentiles of that interval.
func (f *figures) addInterval(cells []placedCell) (totals, percentiles) {
	if len(cells) == 1 {
		t, p, _ := f.addCell(cells[0].cell) // parsePage has checked each cell.
		return t, p
	}

	var interval figures
	for _, c := range cells {
		f.addCell(c.cell)
		interval.addCell(c.cell)
	}
	return interval.totals, interval.percentiles()
}
