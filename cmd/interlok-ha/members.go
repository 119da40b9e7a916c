package main

import (
	"cmp"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/screen"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
)

func (a *app) membersCmd() *cobra.Command {
	ls := a.instanceCommand(&cobra.Command{
		Use:   "ls",
		Short: "List all members, including unreachable ones",
	}, func(cmd *cobra.Command, c *adminclient.Client) error {
		list, err := c.Members(cmd.Context())
		if err != nil {
			return err
		}
		return a.printer.Print(list, func(out *screen.Page) { printMembers(out, list) })
	})

	var yes bool
	rm := a.instanceCommand(&cobra.Command{
		Use:   "rm NAME [--yes]",
		Short: "Remove a member for good",
		Long: `Remove a member for good, whether it is dead or running. Its vote goes to a
spare, or to the next machine that joins. A running master hands over first.
If the machine returns, it neither votes nor runs the service. It still has the
cluster's key, so change that if you no longer trust the machine.`,
		Args: cobra.ExactArgs(1),
	}, func(cmd *cobra.Command, c *adminclient.Client) error {
		name := cmd.Flags().Arg(0)
		list, err := c.RemoveMember(cmd.Context(), name, yes)
		if err != nil {
			return err
		}

		return a.printer.Print(list, func(out *screen.Page) {
			text := out.Bold(name) + " is removed; if its instance still runs, stop and disable it"
			if slices.ContainsFunc(list.Members, func(m admin.Member) bool { return m.Name == name }) {
				text = "the former " + out.Bold(name) + " is removed, and the one that runs now stays; " +
					"to remove that too, add --yes"
			}

			out.Line(text)
			out.Line("")
			printMembers(out, list)
		})
	})
	rm.Flags().BoolVar(&yes, "yes", false,
		"remove a running member although it has no spare, or has replaced one of the same name")

	cmd := &cobra.Command{Use: "members", Short: "List the machines of the cluster, or remove one"}
	cmd.AddCommand(ls, rm)
	return cmd
}

func printMembers(out *screen.Page, list admin.Members) {
	rows := [][]string{{"NAME", "ADDRESS", "VOTE", "VERSION", "LAST CONTACT"}}
	for _, m := range list.Members {
		vote := "no"
		contact := "now"
		if m.Vote {
			vote = "yes"
		}
		if !m.Live {
			contact = out.Yellow(m.LastContact.Local().Format(time.DateTime))
		}

		rows = append(rows, []string{m.Name, m.Address, vote, cmp.Or(m.Version, "-"), contact})
	}
	out.Table(rows)
}
