package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/interlok-ha/interlok-ha/admin"
)

// shownText is how many characters of a value or an error a row of the timeline has without --all.
const shownText = 120

func (a *app) messagesShowCmd() *cobra.Command {
	var all bool
	cmd := a.messageCommand(&cobra.Command{
		Use:   "show ID [--workflow NAME] [--all]",
		Short: "Show what has happened to one message",
		Long: `Show each attempt and step of a run: its machine, time, duration, and result or
error. Times are by the clock of that machine. Of a message that hooks report,
only the last attempt, the open steps and the publishes are known.

Long values, and the middle of a long timeline, are left out. With --all, and in
JSON and YAML, nothing is. Write -- before an id that begins with a dash.`,
	}, func(ctx context.Context, c *admin.Client, of admin.MessageRef) error {
		m, err := c.Message(ctx, of, !all && a.output == "table")
		if err != nil {
			return err
		}
		err = a.print(m, func(out *screen) {
			if !all {
				out.columns = cmp.Or(out.columns, usualColumns)
			}
			out.message(&m)
			out.timeline(m.Timeline, all)
		})
		a.noteSource(m.MessageSource)
		return err
	})
	cmd.Flags().BoolVar(&all, "all", false, "show all events, and whole values")
	return cmd
}

// message prints the fields of a message.
func (out *screen) message(m *admin.MessageDetail) {
	field := func(label, text string) {
		for line := range strings.Lines(text) {
			line = strings.ReplaceAll(strings.TrimRight(line, "\r\n"), "\t", "  ")
			out.wrapped(out.faint(fmt.Sprintf("%-10s", label)), line)
			label = ""
		}
	}
	field("id", out.bold(keyText(m.ID, m.IDEncoding)))
	field("workflow", m.Workflow)
	field("state", out.byState(m.State, m.State))
	field("phase", m.Phase)
	field("parent", m.Parent)
	if m.State != admin.MessageDone {
		field("step", m.Step)
	}
	if m.Started != nil {
		field("started", m.Started.Local().Format(time.DateTime))
	}
	field("changed", m.Updated.Local().Format(time.DateTime)+", "+ageText(m.AgeMs)+" ago")
	field("done by", strings.Join(m.DoneBy, ", "))
	if m.State != admin.MessageCancelled {
		field("error", out.red(m.Error))
	}
	field("now", m.Now)
}

// timeline prints the events of a message. Times have their date only if they are not all of one day.
func (out *screen) timeline(events []admin.MessageEvent, all bool) {
	var days []string
	for _, e := range events {
		if e.Time != nil {
			days = append(days, e.Time.Local().Format(time.DateOnly))
		}
	}
	layout := "15:04:05.000"
	if len(slices.Compact(days)) > 1 {
		layout = "01-02 15:04:05"
	}
	rows := [][]string{{"TIME", "ON", "STEP", ">TOOK", "EVENT"}}
	for _, e := range events {
		at := ""
		if e.Time != nil {
			at = e.Time.Local().Format(layout)
		}
		step := cmp.Or(e.Label, strings.TrimSuffix(e.Step, "#1"))
		rows = append(rows, []string{at, e.Instance, step, tookText(e.TookUs), out.eventText(&e, all)})
	}
	out.extraTable(rows)
}

// tookText formats the duration of a step. It returns "" if that is not known.
func tookText(us int64) string {
	switch {
	case us == 0:
		return ""
	case us < 1000:
		return "<1 ms"
	}
	return ageText(us / 1000)
}

// eventText says what has happened in an event, and with which result.
func (out *screen) eventText(e *admin.MessageEvent, all bool) string {
	text := out.byState(e.Type, e.Type)
	switch e.Type {
	case "omitted":
		return fmt.Sprintf("(%d events; --all shows them)", e.Size)
	case "attempt":
		text = fmt.Sprint("attempt ", e.Attempt)
	case "suspended": // the event before it says for how long
		return text
	}
	if e.Until != nil && e.Time != nil {
		wait := ageText(e.Until.Sub(e.Time.Time).Milliseconds() - e.TookUs/1000)
		text += cmp.Or(map[string]string{"error": ", next try in "}[e.Type], " for ") + wait
	}
	detail := cmp.Or(e.Error, string(e.Value), e.Preview, e.Child, strings.TrimSuffix(e.Signal, "#1"))
	if !all {
		first, _, _ := strings.Cut(detail, "\n")
		if short := fmt.Sprintf("%.*s", shownText, first); short != detail {
			detail = short + "…"
			if e.Error == "" {
				detail += " (" + sizeText(int64(e.Size)) + ")"
			}
		}
	}
	if detail != "" {
		text += ": " + detail
	}
	return text
}
