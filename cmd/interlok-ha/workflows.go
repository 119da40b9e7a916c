package main

import (
	"github.com/spf13/cobra"

	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/inspect"
	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/workflows"
	"github.com/interlok-ha/interlok-ha/internal/workflow/testkit"
)

// This file wires the subcommands of the extension for durable workflows.

// withWorkflowCmds adds the subcommands for runs to the command messages, and returns that command.
func withWorkflowCmds(messages *cobra.Command, in *inspect.Inspector) *cobra.Command {
	messages.AddCommand(workflows.MessagesCmds(in)...)
	return messages
}

// testEngineCmd returns the subcommand that interlok_ha.testing starts. It ends with its standard input.
func (a *app) testEngineCmd() *cobra.Command {
	return &cobra.Command{
		Use:    "test-engine",
		Short:  "Serve the engine of workflows to the unit tests of a Python program",
		Hidden: true,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return testkit.Serve(cmd.Context(), workflows.OpenTestCache, a.stdin, a.stdout)
		},
	}
}
