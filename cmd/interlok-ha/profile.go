package main

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/screen"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
)

func (a *app) profileCmd() *cobra.Command {
	var since string
	cmd := a.instanceCommand(&cobra.Command{
		Use:   "profile [--since TIME]",
		Short: "Show which steps of a workflow are slow",
		Long: `Show how often each workflow and each of its steps has run in the last day, and
how long it took, sorted by total time. The figures cover all masters, and are
kept for a week. Within the last three hours, --since is rounded to a minute,
and otherwise to an hour.

PER MIN is the mean number of runs in a minute. SKIPPED counts the duplicates,
which did not run. SHARE is the step's share of its workflow's time, including
the runs that are still open. Nested and parallel steps can add up to more than
100 %. On a terminal, TREND shows the runs over that time. To see the steps of
one message, use messages show.`,
		Example: `  interlok-ha profile --since 15m
  interlok-ha profile --since 7d`,
	}, func(cmd *cobra.Command, c *adminclient.Client) (err error) {
		var from time.Time
		if since != "" {
			if from, err = parseSince(since); err != nil {
				return err
			}
		}

		p, err := c.Profile(cmd.Context(), from)
		if err != nil {
			return err
		}
		return a.printer.Print(p, func(out *screen.Page) { printProfile(out, p, time.Now()) })
	})
	cmd.Flags().StringVar(&since, "since", "", "begin at `TIME`, such as 12h (ago) or \"2026-12-24 22:00\"")
	return cmd
}

func printProfile(out *screen.Page, p admin.Profile, now time.Time) {
	since := strings.TrimPrefix(p.Since.In(now.Location()).Format(time.DateTime), now.Format(time.DateOnly)+" ")
	if len(p.Steps) == 0 {
		out.Line("no workflow has run since " + since)
		return
	}

	rows := [][]string{{
		"WORKFLOW", "STEP", ">RUNS", ">PER MIN", ">FAILED", ">SKIPPED", ">OPEN", ">P50", ">P99", ">MAX", ">SHARE",
		"TREND",
	}}
	for _, r := range p.Steps {
		var share, trend string
		if r.MaxUs != nil {
			share = fmt.Sprintf("%.0f %%", 100*r.Share)
		}
		if out.ForPerson() {
			trend = bars(r.Series.Runs)
		}

		rows = append(rows, []string{
			r.Workflow, r.Step, strconv.FormatUint(r.Runs, 10), rateText(r.PerMinute),
			strconv.FormatUint(r.Failures, 10), countUnlessZero(r.Duplicates), countUnlessZero(uint64(r.Open)),
			stepTime(r.P50Us), stepTime(r.P99Us), stepTime(r.MaxUs), share, trend,
		})
	}

	out.Table(rows)
	out.Line(out.Faint("measured on " + mastersOf(p) + " since " + since))
}

// mastersOf names the instances that were master during the time of a profile.
func mastersOf(p admin.Profile) string {
	var names []string
	for _, t := range p.Terms {
		if !slices.Contains(names, t.Instance) {
			names = append(names, t.Instance)
		}
	}
	return cmp.Or(strings.Join(names, ", "), p.Instance, "earlier masters")
}

// maxBars is the width of a trend.
const maxBars = 12

// bars draws a series as a line of bars, where each bar stands for the mean of a part. The lowest bar means 0. It
// returns "" for a series that is too short to have a trend.
func bars(series []uint64) string {
	if len(series) < 2 {
		return ""
	}

	means := make([]float64, min(len(series), maxBars))
	for i := range means {
		part := series[i*len(series)/len(means) : (i+1)*len(series)/len(means)]
		for _, n := range part {
			means[i] += float64(n) / float64(len(part))
		}
	}

	heights := []rune("▁▂▃▄▅▆▇█")
	greatest := cmp.Or(slices.Max(means), 1)
	line := make([]rune, len(means))
	for i, mean := range means {
		line[i] = heights[int(math.Ceil(mean/greatest*float64(len(heights)-1)))]
	}
	return string(line)
}

// rateText formats a number of runs a minute with at least two significant digits, or returns "" for 0.
func rateText(perMinute float64) string {
	if perMinute <= 0 {
		return ""
	}
	decimals := max(0, 1-int(math.Floor(math.Log10(perMinute))))
	return strconv.FormatFloat(perMinute, 'f', decimals, 64)
}

// countUnlessZero returns "" for 0, so that a table leaves out a column of zeros.
func countUnlessZero(n uint64) string {
	if n == 0 {
		return ""
	}
	return strconv.FormatUint(n, 10)
}

// stepTime formats a number of microseconds, which may be missing.
func stepTime(us *int64) string {
	switch {
	case us == nil:
		return ""
	case *us < 1000:
		return fmt.Sprintf("%d µs", *us)
	case *us < 9950:
		return fmt.Sprintf("%.1f ms", float64(*us)/1000)
	}
	return screen.AgeText((*us + 500) / 1000)
}
