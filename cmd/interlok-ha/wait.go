package main

import (
	"fmt"
	"io"
	"maps"
	"os"
	"os/signal"
	"slices"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/cli"
	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/screen"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
)

func (a *app) waitCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "wait",
		Short: "Wait until this instance is master (called by COMMAND)",
		Long: `For a COMMAND that takes long to start. With failover.workload.standby=warm
every instance starts COMMAND at once. COMMAND prepares itself and then calls
wait, which returns when the instance is master, and prints the new
variables as shell commands, for eval. A COMMAND that begins its work before
wait returns, or after it fails, works at the same time as the master.`,
		Example: `  #!/bin/sh
  load-the-catalogue
  vars=$(interlok-ha wait) || exit
  eval "$vars"
  exec serve --token "$INTERLOK_HA_TOKEN"`,
	}

	cmd.RunE = func(cmd *cobra.Command, _ []string) (err error) {
		defer func() {
			if err != nil && a.printer.Format == "table" && !screen.IsTerminal(a.stdout) {
				fmt.Fprintln(a.stdout, "exit 1") // ends the script that runs eval "$(interlok-ha wait)"
			}
		}()

		if a.getenv("INTERLOK_HA_SOCKET") == "" {
			return cli.UsageError(
				"INTERLOK_HA_SOCKET is not set: `wait` works only in a COMMAND started by `interlok-ha run`",
				"see `interlok-ha wait --help`")
		}

		c, err := a.client(cmd)
		if err != nil {
			return err
		}

		ctx, stop := signal.NotifyContext(cmd.Context(), syscall.SIGTERM, os.Interrupt, syscall.SIGHUP)
		defer stop()
		env, err := c.Wait(ctx)
		if ctx.Err() != nil { // the instance ends COMMAND with a signal, and logs this, so no message is needed here
			return cli.Exit{Code: cli.ExitFailed}
		}
		if err != nil {
			return err
		}

		if a.printer.Format != "table" {
			return a.printer.Print(env, nil)
		}

		for _, k := range slices.Sorted(maps.Keys(env)) {
			line := "export " + k + "=" + shell.SingleQuoted(env[k]) + "\n"
			if _, err := io.WriteString(a.stdout, line); err != nil {
				return err
			}
		}
		return nil
	}
	return cmd
}
