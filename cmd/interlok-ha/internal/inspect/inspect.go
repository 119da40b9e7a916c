// Package inspect has the subcommands that show and change what an instance stores: cache and messages.
package inspect

import (
	"io"
	"iter"

	"github.com/spf13/cobra"

	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/screen"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
)

// Inspector has what the subcommands need from the program.
type Inspector struct {
	*screen.Printer
	Stdin io.Reader
	// InstanceCommand sets up a subcommand that connects to an instance, and adds the flags that select the instance.
	InstanceCommand func(*cobra.Command, func(*cobra.Command, *adminclient.Client) error) *cobra.Command
	// Connect returns a client for that instance.
	Connect func(*cobra.Command) (*adminclient.Client, error)
	// ReserveExitCode1 is the PreRun hook of a subcommand whose exit code 1 has a meaning of its own, such as "the
	// copies differ". It makes errors exit with 3 instead.
	ReserveExitCode1 func(*cobra.Command, []string)
	// AimRemedies adds the flags that choose an instance to the commands in findings.
	AimRemedies func(*cobra.Command, admin.Status, ...[]admin.Finding)
}

// noteTruncated prints a remark that a list is incomplete. A script that has passed --limit expects that, so with that
// flag the remark is not printed beside JSON or YAML.
func (in *Inspector) noteTruncated(cmd *cobra.Command, text string) {
	if cmd.Flags().Changed("limit") {
		in.Note(text)
	} else {
		in.NoteAlways(text)
	}
}

// rowsOf yields a row of a table for each item.
func rowsOf[T any](items iter.Seq[T], row func(T) []string) iter.Seq[[]string] {
	return func(yield func([]string) bool) {
		items(func(item T) bool { return yield(row(item)) })
	}
}
