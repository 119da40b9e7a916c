package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/cli"
	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/screen"
	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/weave"
)

func (a *app) weaveCmd() *cobra.Command {
	var fence, show bool
	cmd := &cobra.Command{
		Use:   "weave [--fence] [--show] go build|install|run|test [ARG]...",
		Short: "Build a Go program with hooks that track message processing",
		Long: `Run the go command, and insert calls of package profiler into what it builds, so
that the program reports the steps of its workflows. They go into methods that
implement an interface called Workflow, Service or Producer, into methods called
OnMessage, DoService or Produce, and into functions marked with

  //profiler:step NAME [workflow|service|producer|consumer|channel] [WORD]

A workflow that publishes needs the WORD once, which refuses an id that is done,
or again, if the program repeats ids on purpose.

The program's module has to require that of interlok-ha, and each workflow and
producer has to return an error. Source files and line numbers stay as they are.
go test does not run vet on such code.

The program reports to the instance that runs it as its COMMAND, and runs as if
it had no hooks without one. In a workflow, a producer begins only when its
start is committed. Outside a workflow it runs at once. With the WORD fence, it
has the option profiler.Fence, and is then a message of its own.`,
		Example: `  interlok-ha weave go build -o my-service ./cmd/my-service
  interlok-ha weave --show go test ./...`,
		Args: weaveArgs,
	}

	cmd.Flags().BoolVar(&fence, "fence", false, "give every producer the option profiler.Fence")
	cmd.Flags().BoolVar(&show, "show", false, "list on standard error where hooks were added, and which id each uses")
	cmd.Flags().SetInterspersed(false)

	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return a.weave(cmd.Context(), weave.Config{Args: args[1:], Environ: a.environ, Fence: fence}, show)
	}
	return cmd
}

func weaveArgs(_ *cobra.Command, args []string) error {
	if len(args) < 2 || args[0] != "go" {
		return cli.UsageError("weave needs a go command, such as go build",
			"write interlok-ha weave go build ./cmd/orders")
	}
	return nil
}

// weave adds the hooks to copies of the source files in a temporary folder, and runs the go command with those. If show
// is true, it lists where it has added hooks.
func (a *app) weave(ctx context.Context, cfg weave.Config, show bool) error {
	temp, err := os.MkdirTemp("", "interlok-ha-weave-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(temp) }()

	// Catch signals, so that the temporary folder is removed before the program ends.
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	defer signal.Stop(signals)

	cfg.Temp = temp
	// A signal also stops `go list`, which Weave runs.
	weaving, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()

	woven, err := weave.Weave(weaving, cfg)
	if cause := context.Cause(weaving); cause != nil {
		return fmt.Errorf("stopped: %w", cause)
	}
	if err != nil {
		return err
	}

	for _, w := range woven.Warnings {
		screen.PrintLine(a.stderr, "interlok-ha: warning: "+w.String())
	}
	if show {
		for _, p := range woven.Points {
			screen.PrintLine(a.stderr, "interlok-ha: "+p.String()+"; "+p.IDOrigin)
		}
	}

	return a.goCommand(cfg, woven.Args, signals)
}

// goCommand runs the go command, and forwards signals to it. A signal from the terminal reaches go twice,
// which does no harm.
func (a *app) goCommand(cfg weave.Config, args []string, signals chan os.Signal) error {
	cmd := exec.Command("go", args...)
	cmd.Dir = cfg.Dir
	cmd.Env = cfg.Environ
	cmd.Stdin = a.stdin
	cmd.Stdout = a.stdout
	cmd.Stderr = a.stderr

	if err := cmd.Start(); err != nil {
		return err
	}

	go func() {
		for s := range signals {
			_ = cmd.Process.Signal(s) // fails if the process has just ended
		}
	}()

	err := cmd.Wait()
	signal.Stop(signals)
	close(signals)

	if e, ok := errors.AsType[*exec.ExitError](err); ok {
		// A shell reports a signal as 128 plus its number.
		if s, ok := e.Sys().(syscall.WaitStatus); ok && s.Signaled() {
			return cli.Exit{Code: 128 + int(s.Signal())}
		}
		return cli.Exit{Code: e.ExitCode()}
	}
	return err
}
