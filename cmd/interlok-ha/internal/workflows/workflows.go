// Package workflows has the subcommands that only durable workflows have: messages start and messages send. It
// also opens the cache of the subcommand test-engine.
package workflows

import (
	"github.com/spf13/cobra"

	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/inspect"
)

// MessagesCmds returns those subcommands.
func MessagesCmds(in *inspect.Inspector) []*cobra.Command {
	return []*cobra.Command{startCmd(in), sendCmd(in)}
}
