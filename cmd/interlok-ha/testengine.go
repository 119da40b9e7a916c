package main

import (
	"github.com/spf13/cobra"

	"github.com/interlok-ha/interlok-ha/internal/testkit"
)

// testEngineCmd returns the subcommand that interlok_ha.testing starts. It ends with its standard input.
func (a *app) testEngineCmd() *cobra.Command {
	return &cobra.Command{
		Use:    "test-engine",
		Short:  "Serve the engine of workflows to the unit tests of a Python program",
		Hidden: true,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return testkit.Serve(cmd.Context(), a.stdin, a.stdout)
		},
	}
}
