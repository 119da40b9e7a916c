// Package inspect has the subcommands that show and change what an instance stores: cache and messages.
package inspect

import (
	"io"

	"github.com/spf13/cobra"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/screen"
)

// Inspector has what the subcommands need from the program.
type Inspector struct {
	*screen.Printer
	Stdin io.Reader
	// AddInstanceFlags adds the flags that select an instance, and Connect returns a client for that instance.
	AddInstanceFlags func(*cobra.Command)
	Connect          func(*cobra.Command) (*admin.Client, error)
	// ReserveExitCode1 is the PreRun hook of a subcommand whose exit code 1 is an answer, so that errors exit with 3.
	ReserveExitCode1 func(*cobra.Command, []string)
}

// instanceCommand sets up cmd as a subcommand that connects to an instance.
func (in *Inspector) instanceCommand(cmd *cobra.Command, run func(*cobra.Command, *admin.Client) error) *cobra.Command {
	in.AddInstanceFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		c, err := in.Connect(cmd)
		if err != nil {
			return err
		}
		return run(cmd, c)
	}
	return cmd
}
