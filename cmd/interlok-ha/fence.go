package main

import (
	"github.com/spf13/cobra"

	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/cli"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
)

func (a *app) fenceCmd() *cobra.Command {
	confirm := a.orderCommand(&cobra.Command{
		Use:   "confirm NAME",
		Short: "Declare that the machine of the previous master is off",
		Long: `Declare that the machine of the previous master is off, when
failover.fence.command cannot find that out. Run it on the master that waits for
that command, which then starts its work. If the machine is in fact running,
both may write to a shared disk and destroy its file system.`,
		Args: cobra.MatchAll(cobra.ExactArgs(1), func(cmd *cobra.Command, args []string) error {
			if args[0] == "" {
				return cli.UsageError("NAME is empty",
					cli.Target(cmd).Sprintf("name the previous master, as `%s` shows it", shell.Interlok("status")))
			}
			return nil
		}),
	}, func(cmd *cobra.Command, c *adminclient.Client) (admin.Status, string, error) {
		name := cmd.Flags().Arg(0)
		s, err := c.ConfirmFence(cmd.Context(), name)
		return s, "no longer waits for the fence command against " + name, err
	})

	cmd := &cobra.Command{Use: "fence", Short: "Confirm by hand that the previous master is off"}
	cmd.AddCommand(confirm)
	return cmd
}
