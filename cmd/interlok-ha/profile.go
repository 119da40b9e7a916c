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

	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/cli"
	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/screen"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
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

A message that is retried has several ATTEMPTS, and a durable run counts when it
ends. PER MIN is their mean number in a minute. FAILED includes those that were
INTERRUPTED. SKIPPED counts the messages and steps that had already ended.

SHARE is the step's share of its workflow's time, including what is still open.
The rows (no step) and (sleeps and waits) have the rest of that time. Nested and
parallel steps can add up to more than 100 %. On a terminal, TREND shows the
attempts of a workflow over time, and the median time of a step.

Below the table are the commands that show the slowest message of each workflow.`,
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
		return a.printer.Print(p, func(out *screen.Page) { printProfile(out, p, cli.Target(cmd), time.Now()) })
	})
	cmd.Flags().StringVar(&since, "since", "", "begin at `TIME`, such as 12h (ago) or \"2026-12-24 22:00\"")
	return cmd
}

func printProfile(out *screen.Page, p admin.Profile, target shell.Target, now time.Time) {
	since := strings.TrimPrefix(p.Since.In(now.Location()).Format(time.DateTime), now.Format(time.DateOnly)+" ")
	if len(p.Steps) == 0 {
		out.Line("no workflow has run since " + since)
		return
	}

	rows := [][]string{{
		"WORKFLOW", "STEP", ">ATTEMPTS", ">PER MIN", ">FAILED", ">INTERRUPTED", ">SKIPPED", ">OPEN",
		">P50", ">P99", ">MAX", ">SHARE", "TREND",
	}}
	for _, r := range p.Rows() {
		var share, trend string
		if r.MaxUs != nil || r.Share > 0 {
			share = fmt.Sprintf("%.0f %%", 100*r.Share)
		}
		if out.ForPerson() {
			trend = trendOf(r)
		}

		counts := []string{
			strconv.FormatUint(r.Runs, 10), rateText(r.PerMinute), strconv.FormatUint(r.Failures, 10),
			countUnlessZero(r.Interrupted), countUnlessZero(r.Duplicates), countUnlessZero(uint64(r.Open)),
		}
		if r.IsRemainder() {
			clear(counts)
		}
		times := []string{stepTime(r.P50Us), stepTime(r.P99Us), stepTime(r.MaxUs), share, trend}
		rows = append(rows, slices.Concat([]string{r.Workflow, r.Step}, counts, times))
	}

	out.Table(rows)
	out.Line(out.Faint("measured on " + mastersOf(p) + " since " + since))
	printMarks(out, p)
	printSlowest(out, p, target)
}

// printMarks explains the marks that the jar for Interlok appends to the names of steps, if the table has any.
func printMarks(out *screen.Page, p admin.Profile) {
	for _, legend := range []struct{ mark, meaning string }{
		{"*", "a publish of Interlok that a second delivery repeats"},
		{"?", "a step of Interlok that may have had an effect, and that a second delivery repeats"},
	} {
		hasMark := func(r admin.ProfileRow) bool {
			return r.Kind == admin.StepProducer && strings.HasSuffix(r.Step, legend.mark)
		}
		if slices.ContainsFunc(p.Steps, hasMark) {
			out.Line(out.Faint(legend.mark + " marks " + legend.meaning))
		}
	}
}

// printSlowest prints the command that shows the slowest message of each workflow.
func printSlowest(out *screen.Page, p admin.Profile, target shell.Target) {
	for _, r := range p.Steps {
		if r.Kind != admin.StepWorkflow || r.SlowestID == "" {
			continue
		}

		show := shell.Interlok("messages show")
		if r.Workflow != admin.ProfileOther {
			show = show.Then("--workflow", r.Workflow)
		}
		show = show.Then("", shell.Operands(r.SlowestID)...)
		out.Line("slowest, with " + stepTime(r.MaxUs) + ": " + target.Print(show))
	}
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

// trendOf draws the attempts of a workflow over time, or the medians of any other row.
func trendOf(r admin.ProfileRow) string {
	if r.Kind != admin.StepWorkflow {
		return bars(r.Series.P50Us, meanOfTimes)
	}

	// The last interval is not over, and would look like a collapse.
	complete := r.Series.Runs[:max(0, len(r.Series.Runs)-1)]
	return bars(complete, mean)
}

func mean[T int64 | uint64](values []T) (mean float64) {
	for _, v := range values {
		mean += float64(v) / float64(len(values))
	}
	return mean
}

// meanOfTimes leaves out the intervals in which nothing was timed.
func meanOfTimes(us []int64) float64 {
	return mean(slices.DeleteFunc(slices.Clone(us), func(n int64) bool { return n == 0 }))
}

// bars draws a series as a line of bars, where each bar stands for the mean of a part. The lowest bar means 0. It
// returns "" for a series that is too short to have a trend.
func bars[T any](series []T, meanOf func([]T) float64) string {
	if len(series) < 2 {
		return ""
	}

	means := make([]float64, min(len(series), maxBars))
	for i := range means {
		means[i] = meanOf(series[i*len(series)/len(means) : (i+1)*len(series)/len(means)])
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
