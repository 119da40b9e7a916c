// Package cli has the exit codes, usage errors and flags that all subcommands share.
package cli

import (
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
)

// The exit codes of the program. Scripts rely on them.
const (
	ExitDone       = 0
	ExitFailed     = 1
	ExitUsage      = 2
	ExitNotReached = 3
	ExitFaults     = 4 // config check found faults
)

// Exit is an error that carries the exit code of the program. A wrapped error, if any, is printed before the
// program exits.
type Exit struct {
	Code int
	Err  error
}

func (e Exit) Error() string { return e.Err.Error() }
func (e Exit) Unwrap() error { return e.Err }

// UsageError returns an error that ends the program with ExitUsage, and prints a hint.
func UsageError(what, hint string) error {
	return &admin.Error{Kind: admin.KindUsage, Detail: what, Mend: hint}
}

// BadUsage converts an error about flags or arguments, such as one from cobra, to a usage error with a hint.
func BadUsage(cmd *cobra.Command, err error) error {
	if err == nil || admin.KindOf(err) == admin.KindUsage {
		return err
	}
	return UsageError(err.Error(), "see `"+cmd.CommandPath()+" --help`")
}

// Target returns the cluster that the flags of a subcommand have chosen, for the commands that it advises.
func Target(cmd *cobra.Command) shell.Target {
	if cluster, _ := cmd.Flags().GetString("cluster"); cluster != "" {
		return shell.Installed(cluster)
	}
	if dir, _ := cmd.Flags().GetString("dir"); dir != "" {
		return shell.TargetOf("", filepath.Join(dir, shell.SettingsFile))
	}

	socket, _ := cmd.Flags().GetString("socket")
	return shell.OfSocket(socket)
}

// CompleteFlag registers shell completion for a flag. The callback returns the values to suggest.
func CompleteFlag(cmd *cobra.Command, flag string, words func(*cobra.Command) []string) {
	// Ignore the error: only a programming mistake, such as a wrong flag name, can cause it.
	_ = cmd.RegisterFlagCompletionFunc(flag,
		func(cmd *cobra.Command, _ []string, _ string) ([]string, cobra.ShellCompDirective) {
			return words(cmd), cobra.ShellCompDirectiveNoFileComp
		})
}

// TimeoutFlag adds the flag --timeout to cmd, which refuses values that are not above zero.
func TimeoutFlag(cmd *cobra.Command, timeout *time.Duration, help string) {
	cmd.Flags().DurationVar(timeout, "timeout", 0, help)
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error {
		if *timeout <= 0 && cmd.Flags().Changed("timeout") {
			return UsageError("--timeout must be above zero", "write for example 30s")
		}
		return nil
	}
}
