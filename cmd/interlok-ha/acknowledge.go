package main

import (
	"github.com/spf13/cobra"

	"github.com/interlok-ha/interlok-ha/admin"
)

func (a *app) acknowledgeCmd() *cobra.Command {
	return a.orderCommand(&cobra.Command{
		Use:   "acknowledge",
		Short: "Clear the problems that report a past event",
		Long: `Clear what this instance reports about past events, once you have dealt with
their consequences. Other problems and advice end with their causes.

This clears the problems entries-lost, notify and stop-timeout, the alarm for a
job that was cut off, and the advice entries-unconfirmed, job-failed,
job-skipped, lease-short, systemd-slow and unit-stopped. On the master it also
clears the advice in-doubt and cancel-overruled, and the advice unfinished for
messages that have ended, or that a planned stop has refused.`,
	}, func(cmd *cobra.Command, c *admin.Client) (admin.Status, string, error) {
		s, err := c.Acknowledge(cmd.Context())
		return s, "has cleared the problems that report a past event", err
	})
}
