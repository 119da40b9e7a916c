package main

import (
	"context"
	"os"
	"os/signal"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/screen"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/host/timing"
)

// This file has what the subcommands print while a handover waits.

// waitingHandover returns the master's advice about a handover that can still be called off.
func waitingHandover(s admin.Status) (_ admin.Finding, waits bool) {
	for _, f := range s.Advice {
		if f.Code == "handover-waits" {
			return f, true
		}
	}
	return admin.Finding{}, false
}

// describeWait says what a handover waits for. It returns "" if the status shows no wait.
func describeWait(s admin.Status) string {
	for _, p := range append(s.Peers, admin.Peer{Name: s.Instance.Name, Unready: s.Instance.Unready}) {
		for _, why := range p.Unready.Items() {
			if why.Code == admin.UnreadyJob {
				return "waiting for " + p.Name + ": " + why.Text
			}
		}
	}

	advice, _ := waitingHandover(s)
	return advice.Text
}

// describeService says how far the service is on the successor of a handover.
func describeService(s admin.Service) string {
	switch {
	case s.State == admin.ServiceWorks:
		return "the service works on " + s.Instance + "; checking that it keeps working"
	case s.HealthError != "":
		return "waiting for the service, whose health check fails: " + s.HealthError
	}
	return "waiting for the service: " + s.Why
}

// explainWait watches the status until stop is called, and prints one line if the master waits for the job of a timer
// or for a successor. c may be nil.
func (a *app) explainWait(ctx context.Context, c *adminclient.Client) (stop func()) {
	isExplained := false
	return a.showProgress(ctx, c, func(s admin.Status) string {
		if isExplained {
			return ""
		}

		text := describeWait(s)
		isExplained = text != ""
		return text
	})
}

// showProgress watches the status until stop is called, and prints the text of describe whenever it is new and not
// empty. c may be nil.
func (a *app) showProgress(
	ctx context.Context, c *adminclient.Client, describe func(admin.Status) string,
) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		for shown := ""; c != nil && timing.Sleep(ctx, time.Second); {
			s, _ := c.Status(ctx) // the subcommand's own request reports an instance that does not answer
			if text := describe(s); text != "" && text != shown {
				screen.PrintLine(a.stderr, "interlok-ha: "+text)
				shown = text
			}
		}
	})

	return func() {
		cancel()
		watching.Wait()
	}
}

// goesOnText says that the handover of the master in s goes on, and how to call it off.
func goesOnText(cmd *cobra.Command, s admin.Status) string {
	master := "the master"
	if s.Master != nil {
		master = s.Master.Name
	}
	return orderTarget(cmd, s).Sprintf("the handover goes on; to call it off while it waits, run on %s: %s",
		master, shell.Interlok("switchover --cancel"))
}

// explainInterrupt watches for Ctrl-C until the returned function stop is called. On Ctrl-C it prints the string that
// text() returns, and then lets SIGINT kill the process. A normal exit would not do, because a shell aborts its script
// only if the command has died from the signal.
func (a *app) explainInterrupt(text func() string) (stop func()) {
	if signal.Ignored(os.Interrupt) { // A script has started this process in the background.
		return func() {}
	}

	interrupts := make(chan os.Signal, 1)
	signal.Notify(interrupts, os.Interrupt)

	var watching sync.WaitGroup
	watching.Go(func() {
		if _, isInterrupted := <-interrupts; !isInterrupted {
			return
		}

		screen.PrintLine(a.stderr, "interlok-ha: "+text())
		signal.Stop(interrupts)
		if self, err := os.FindProcess(os.Getpid()); err == nil {
			_ = self.Signal(os.Interrupt) // If this fails, the next Ctrl-C ends the process.
		}
	})

	return func() {
		signal.Stop(interrupts)
		close(interrupts)
		watching.Wait()
	}
}

// explainResume says that resume does not end the handover that the status shows, if there is one.
func (a *app) explainResume(cmd *cobra.Command, s admin.Status) {
	_, waits := waitingHandover(s)
	switch {
	case waits && screen.ForPerson(a.stderr):
		screen.PrintLine(a.stderr, "interlok-ha: "+goesOnText(cmd, s))
	case s.Instance.State == admin.StateDraining:
		screen.PrintLine(a.stderr, "interlok-ha: resume does not end the handover; "+
			s.Instance.Name+" takes part again after it")
	}
}
