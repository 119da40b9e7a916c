package main

import (
	"errors"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/demo"
	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/screen"
)

func (a *app) demoCmd() *cobra.Command {
	cfg := demo.Config{Out: a.stdout, Environ: a.environ}
	cmd := &cobra.Command{
		Use:   "demo [--verbose] [--keep]",
		Short: "Run a local demo cluster, and watch it survive failures",
		Long: `Start three instances on this machine, which use only the loopback interface,
and let the master fail: kill it, freeze and wake it, cut it off and reconnect
it, and hand over on purpose. The master charges and ships orders all the time,
with Deliver and Effect. Each new master finishes the orders in flight: it skips
a completed charge, and repeats an interrupted shipment with its key. A workflow
of package flow resumes at the step during which its master was killed.

The demo needs no configuration and no root, takes about 15 seconds, and removes
its files. It exits with 0 only if no message was lost or done twice, and no
write of a former master was accepted. With -o json or yaml only the final table
goes to standard output.`,
	}
	cmd.Flags().BoolVar(&cfg.Verbose, "verbose", false, "also print details, and the logs of the instances")
	cmd.Flags().BoolVar(&cfg.Keep, "keep", false, "do not delete the temporary folder")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		ends := []os.Signal{os.Interrupt, syscall.SIGTERM}
		if !signal.Ignored(syscall.SIGHUP) { // under nohup the signal stays ignored
			ends = append(ends, syscall.SIGHUP)
		}
		ctx, stop := signal.NotifyContext(cmd.Context(), ends...)
		defer stop()
		// Catch SIGPIPE, so that the demo still cleans up if its output is closed early, as in `demo | head`.
		signal.Notify(a.pipe, syscall.SIGPIPE)
		if a.printer.Format != "table" {
			cfg.Out = a.stderr
		}
		cfg.Colour = bool(screen.StyleOf(cfg.Out, a.getenv))
		report, err := demo.Run(ctx, cfg)
		if report == nil {
			return err
		}
		return errors.Join(a.printer.Print(report, func(out *screen.Page) {
			report.Table(out, out.Bold, out.Red)
		}), err)
	}
	return cmd
}
