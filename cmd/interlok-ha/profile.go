package main

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/screen"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
)

func (a *app) profileCmd() *cobra.Command {
	return a.instanceCommand(&cobra.Command{
		Use:   "profile",
		Short: "Show which step is slow",
		Long: `Show how often each workflow and each of its steps has run, and how long it
took. What took the most time in all comes first. The figures are the master's,
also on a slave, and begin anew when another instance becomes master.

P50 and P99 cover the last 1,000 runs, so they show a recent slowdown. SHARE is
the step's share of its workflow's time, including the runs that are still open.
Nested and parallel steps can add up to more than 100 %. To see the steps of one
message, use messages show.`,
	}, func(cmd *cobra.Command, c *adminclient.Client) error {
		p, err := c.Profile(cmd.Context())
		if err != nil {
			return err
		}

		return a.printer.Print(p, func(out *screen.Page) { printProfile(out, p, time.Now()) })
	})
}

func printProfile(out *screen.Page, p admin.Profile, now time.Time) {
	since := strings.TrimPrefix(p.Since.In(now.Location()).Format(time.DateTime), now.Format(time.DateOnly)+" ")
	if len(p.Steps) == 0 {
		out.Line("no workflow has run on " + p.Instance + " since " + since)
		return
	}

	rows := [][]string{{"WORKFLOW", "STEP", ">RUNS", ">FAILED", ">OPEN", ">P50", ">P99", ">MAX", ">SHARE"}}
	for _, r := range p.Steps {
		share := ""
		if r.MaxUs != nil {
			share = fmt.Sprintf("%.0f %%", 100*r.Share)
		}
		rows = append(rows, []string{
			r.Workflow, r.Step,
			strconv.FormatUint(r.Runs, 10), strconv.FormatUint(r.Failures, 10), strconv.Itoa(r.Open),
			stepTime(r.P50Us), stepTime(r.P99Us), stepTime(r.MaxUs), share,
		})
	}

	out.Table(rows)
	out.Line(out.Faint("measured on " + p.Instance + " since " + since))
	if p.Lost > 0 {
		out.Line(out.Yellow(fmt.Sprintf("events that were dropped under load, and may be missing here: %d", p.Lost)))
	}
	if p.Omitted > 0 {
		out.Line(out.Yellow(fmt.Sprintf("further rows, which only %s itself can show: %d", p.Instance, p.Omitted)))
	}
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
