package main

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/cli"
	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/screen"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
)

// eventLine has columns of fixed widths, because a line is printed before the next one is known.
const eventLine = "%-12s  %-16s  %-11s  %5v  %-8s  %s"

func (a *app) eventsCmd() *cobra.Command {
	return a.instanceCommand(&cobra.Command{
		Use:   "events [--instance NAME | --socket PATH]",
		Short: "Print events as they happen",
		Long: `Print the present state, and then each event as it happens, until interrupted.
With -o json each line is a JSON object.`,
	}, func(cmd *cobra.Command, c *adminclient.Client) error {
		head := fmt.Sprintf(eventLine, "TIME", "EVENT", "STATE", "EPOCH", "MASTER", "")
		return screen.Follow(&a.printer, c.Events(cmd.Context()), head, func(e admin.Event, st screen.Style) string {
			detail := strings.TrimPrefix(strings.TrimSuffix(e.Peer+": "+e.Detail, ": "), ": ")
			return st.ByState(e.Type, fmt.Sprintf(eventLine, e.Time.Local().Format(screen.Clock), e.Type, e.State,
				e.Epoch, e.Master, detail))
		})
	})
}

func (a *app) historyCmd() *cobra.Command {
	var since string
	cmd := a.instanceCommand(&cobra.Command{
		Use:   "history [--since TIME]",
		Short: "Show when each instance was master, and why that ended",
		Long: `List the terms of all masters, the newest last, and why each ended. IDLE is the
time in the term in which the service did not work, and NOBODY the time without
a master after the term. A time that no answering instance has seen does not
count, and is marked with "?".

A second list has the messages that each new master found in flight, and their
outcomes. A third has operators' commands, needless restarts, and starts with
another version or other settings. All times are by this machine's clock.`,
	}, func(cmd *cobra.Command, c *adminclient.Client) error {
		from, err := parseSince(cmp.Or(since, "0001-01-01"))
		if err != nil {
			return err
		}
		h, err := c.History(cmd.Context())
		if err != nil {
			return err
		}
		h.Terms = slices.DeleteFunc(h.Terms, func(t admin.Term) bool { return t.To != nil && t.To.Before(from) })
		h.Changes = slices.DeleteFunc(h.Changes, func(c admin.Change) bool { return c.Time.Before(from) })
		if err = a.printer.Print(h, func(out *screen.Page) {
			printTerms(out, h.Terms)
			printInherited(out, h.Terms)
			printChanges(out, h.Changes)
		}); err == nil && len(h.Unheard) > 0 {
			a.printer.Note("did not answer: " + strings.Join(h.Unheard, ", ") +
				"; terms that only these instances recorded are missing")
		}
		return err
	})
	cmd.Flags().StringVar(&since, "since", "", "only what ended after `TIME`, such as 12h (ago) or \"2026-12-24 22:00\"")
	return cmd
}

// parseSince parses a point in time. A duration such as 12h means 12 hours ago.
func parseSince(text string) (time.Time, error) {
	if days, err := strconv.Atoi(strings.TrimSuffix(text, "d")); err == nil && strings.HasSuffix(text, "d") {
		return time.Now().AddDate(0, 0, -days), nil
	}
	if ago, err := cli.ParseAge(text); err == nil {
		return time.Now().Add(-ago), nil
	}
	for _, layout := range []string{time.RFC3339, time.DateTime, "2006-01-02 15:04", time.DateOnly} {
		if t, err := time.ParseInLocation(layout, text, time.Local); err == nil {
			return t, nil
		}
	}
	return time.Time{}, cli.UsageError("--since "+text+" is no time",
		`write for example 12h, 7d, or "2026-12-24 22:00"`)
}

func printTerms(out *screen.Page, terms []admin.Term) {
	rows := [][]string{{"MASTER", ">EPOCH", "FROM", "TO", ">LASTED", ">IDLE", ">NOBODY", "WHY IT ENDED"}}
	for _, t := range terms {
		to, lasted, idle, nobody, why := "now", time.Since(t.From.Time), "", "", ""
		if t.To != nil {
			to, lasted, why = t.To.Local().Format(time.DateTime), t.To.Sub(t.From.Time), cmp.Or(t.Why, t.Cause, "not known")
			nobody = nobodyAfter(t)
			if t.GapMs < -clockToleranceMs {
				why += "; there were two masters for the last " + screen.AgeText(-t.GapMs)
			}
			if unseenMs := t.UnseenMs[1] - t.UnseenMs[0]; unseenMs > 0 {
				why += "; it is unknown who was master for " + screen.AgeText(unseenMs)
			}
		}
		if t.IdleMs > 0 {
			idle = screen.AgeText(min(t.IdleMs, lasted.Milliseconds()))
		}
		if t.Forced {
			why = strings.TrimPrefix(why+"; it began by promote --force", "; ")
		}
		rows = append(rows, []string{out.Bold(t.Instance), screen.Number(t.Epoch), t.From.Local().Format(time.DateTime),
			to, screen.AgeText(lasted.Milliseconds()), idle, nobody, cmp.Or(why, " ")})
	}
	out.Table(rows)
}

// clockToleranceMs is how much the times of two machines may differ without a meaning.
const clockToleranceMs = 1000

// nobodyAfter returns the column NOBODY of a term that has ended.
func nobodyAfter(t admin.Term) string {
	hasUnseen := t.UnseenMs != [2]int64{}
	switch {
	case hasUnseen && t.GapMs >= clockToleranceMs:
		return screen.AgeText(t.GapMs) + " + ?"
	case hasUnseen || t.Cause == "":
		return "?"
	case t.GapMs < -clockToleranceMs:
		return ""
	}
	return screen.AgeText(t.GapMs)
}

// printInherited prints a table of the messages that each new master found unfinished.
func printInherited(out *screen.Page, terms []admin.Term) {
	rows := [][]string{{"FOUND BY", ">EPOCH", ">IN FLIGHT", ">DONE", ">FAILED", ">REMOVED", "MESSAGES"}}
	for _, t := range terms {
		if len(t.Messages) < t.InFlight {
			t.Messages = append(t.Messages, "…")
		}
		if t.InFlight > 0 {
			rows = append(rows, []string{t.Instance, screen.Number(t.Epoch), screen.Number(t.InFlight),
				strconv.Itoa(t.Done), screen.Number(t.Failed), screen.Number(t.Removed),
				strings.Join(t.Messages, ", ")})
		}
	}
	out.ExtraTable(rows)
}

// printChanges prints a table of operator actions: operations such as a switchover, and restarts with a different
// version or different settings.
func printChanges(out *screen.Page, list []admin.Change) {
	rows := [][]string{{"TIME", "INSTANCE", "CHANGE"}}
	for _, c := range list {
		rows = append(rows, []string{c.Time.Local().Format(time.DateTime), c.Instance, c.What})
	}
	out.ExtraTable(rows)
}
