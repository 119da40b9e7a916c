package main

import (
	"github.com/spf13/cobra"

	"github.com/interlok-ha/interlok-ha/admin"
)

func (a *app) acknowledgeCmd() *cobra.Command {
	return a.orderCommand(&cobra.Command{
		Use:   "acknowledge",
		Short: "Clear the problems that report a past event",
		Long: `Clear the problems entries-lost, notify and stop-timeout of this instance, once
you have dealt with their consequences. Other problems end with their causes.
This also clears the advice job-failed and job-skipped.`,
	}, func(cmd *cobra.Command, c *admin.Client) (admin.Status, string, error) {
		s, err := c.Acknowledge(cmd.Context())
		return s, "has cleared the problems that report a past event", err
	})
}
