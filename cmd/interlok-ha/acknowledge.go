package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/screen"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
)

func (a *app) acknowledgeCmd() *cobra.Command {
	return a.instanceCommand(&cobra.Command{
		Use:   "acknowledge [ID...]",
		Short: "Clear the problems that report a past event",
		Long: `Clear what this instance reports about past events, once you have dealt with
their consequences. Other problems and advice end with their causes.

With ids, this clears only the reports about those messages, and a slave passes
it to the master. Those are the advice in-doubt and cancel-overruled, the
problem in-flight for a message that has used up MaxDeliver, and the advice
unfinished for one that has ended, is partly done, or was refused by a planned
stop.

Without ids, the master clears those reports for all messages, also those that
you have not seen yet, and the advice about invalid ids. Any instance clears the
problems entries-lost, notify and stop-timeout, the alarm for a job that was cut
off, and the advice entries-unconfirmed, job-failed, job-skipped, lease-short,
start-failed, systemd-slow and unit-stopped. The output names what was cleared.`,
		Example: `  interlok-ha acknowledge o-17 o-18`,
		Args:    cobra.ArbitraryArgs,
	}, func(cmd *cobra.Command, c *adminclient.Client) error {
		s, text, err := acknowledge(cmd, c)
		if err != nil {
			return err
		}

		return a.printer.Print(s, func(out *screen.Page) {
			if s.ClearedBy != "" {
				out.Line("the master " + out.Bold(s.ClearedBy) + " " + text)
			} else {
				printOrder(out, s, text)
			}
			printCleared(out, s)
		})
	})
}

// acknowledge sends the request, and returns the words that follow the instance's name in the output.
func acknowledge(cmd *cobra.Command, c *adminclient.Client) (s admin.Status, text string, err error) {
	ids := cmd.Flags().Args()
	if len(ids) == 0 {
		s, err = c.Acknowledge(cmd.Context())
		return s, "has cleared the problems that report a past event", err
	}

	s, err = c.AcknowledgeMessages(cmd.Context(), ids...)
	if s.ClearedCount == 0 {
		show := orderTarget(cmd, s).Print(shell.Interlok("messages show ID"))
		return s, "has nothing to clear for these messages; see " + show, err
	}
	return s, "has cleared the reports about these messages", err
}

// printCleared names the messages, problems and advice that an acknowledgement has cleared.
func printCleared(out *screen.Page, s admin.Status) {
	for _, key := range s.ClearedMessages {
		out.Line(fmt.Sprintf("  message %q", key))
	}
	if more := s.ClearedCount - len(s.ClearedMessages); more > 0 {
		out.Line(fmt.Sprintf("  and %d more", more))
	}
	if len(s.Cleared) > 0 {
		out.Wrapped("", "no longer reported: "+strings.Join(s.Cleared, ", "))
	}
}
