package inspect

import (
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/screen"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
)

func (in *Inspector) messagesWorkflowsCmd() *cobra.Command {
	return in.InstanceCommand(&cobra.Command{
		Use:   "workflows",
		Short: "Count the runs and messages of each workflow",
		Long: `Count the runs of each workflow by phase and state, and show when its schedule
is due next. The messages that hooks report count too, as IN-FLIGHT until they
end. A finished one counts until the cache evicts it. An empty column is left
out.`,
	}, func(cmd *cobra.Command, c *adminclient.Client) error {
		l, err := c.Workflows(cmd.Context(), false)
		if err != nil {
			return err
		}

		err = in.Print(l, func(out *screen.Page) { printWorkflows(out, l.Workflows) })
		for _, w := range l.Workflows {
			if w.ScheduleWarning != "" {
				in.Note("check the schedule of " + w.Name + ": " + w.ScheduleWarning)
			}
			if w.NoProgram {
				in.Note("no program defines the workflow " + w.Name)
			}
		}

		in.noteSource(l.MessageSource)
		return err
	})
}

// printWorkflows prints a table of workflows.
func printWorkflows(out *screen.Page, list []admin.WorkflowSummary) {
	words := slices.Concat([]string{admin.MessageInFlight}, admin.Phases(), admin.RunStates())
	columns := slices.DeleteFunc(words, func(word string) bool {
		return word == admin.MessageRunning // each of its phases has a column instead
	})

	head := []string{"WORKFLOW"}
	for _, word := range columns {
		head = append(head, ">"+strings.ToUpper(word))
	}

	rows := [][]string{append(head, "NEXT DUE")}
	for _, w := range list {
		row := []string{w.Name}
		for _, word := range columns {
			row = append(row, out.ByState(word, screen.Number(w.Counts[word])))
		}

		due := ""
		if w.NextDue != nil {
			due = w.NextDue.Local().Format(time.DateTime + " MST")
		}
		if w.ScheduleWarning != "" {
			due += " (see below)"
		}
		rows = append(rows, append(row, due))
	}
	out.Table(rows)
}
