package main

import (
	"context"
	"errors"
	"time"

	"github.com/spf13/cobra"

	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/cli"
	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/screen"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
)

func (a *app) switchoverCmd() *cobra.Command {
	var to string
	var timeout time.Duration
	var cancel, noWait bool
	cmd := a.instanceCommand(&cobra.Command{
		Use:   "switchover [--to NAME] [--timeout TIME] [--no-wait] [--cancel]",
		Short: "Hand over to another instance, and wait for the service there",
		Long: `Hand mastership over. The master stops its work and becomes a slave; then the
other instance becomes master. With failover.key any instance accepts this
request, without a key only the master. In protocol 3.3, --to can only be the
slave at position 1, by its host:port or its id.

The switchover succeeds only when the service has worked on the new master for
five seconds, for which it waits up to ten minutes. --no-wait skips that wait.

The master works on while the successor catches up, or a timer's job runs.
--cancel on the master calls off such a waiting switchover, failback or drain.`,
	}, func(cmd *cobra.Command, c *adminclient.Client) error {
		if cancel && (to != "" || timeout > 0) {
			return cli.UsageError("--cancel calls off whichever handover waits, and does so at once",
				"leave out --to and --timeout")
		}

		if cancel {
			return a.cancelSwitchover(cmd, c)
		}
		return a.switchover(cmd, c, to, timeout, !noWait)
	})

	cmd.Flags().BoolVar(&cancel, "cancel", false, "call off the handover for which this master still waits")
	cmd.Flags().BoolVar(&noWait, "no-wait", false,
		"succeed once there is a new master, even if the service fails there")
	cmd.Flags().Func("to", "`NAME` of the next master (default: the first slave in line)", func(name string) error {
		to = name
		if name == "" { // happens if a script passes an unset variable
			return errors.New("give an instance name; without --to, the first slave in line becomes master")
		}
		return nil
	})

	cli.TimeoutFlag(cmd, &timeout,
		"`TIME` to wait for the new master, such as 30s (default: the time to stop the work, and one lease)")

	cli.CompleteFlag(cmd, "to", func(cmd *cobra.Command) (names []string) {
		if c, err := a.client(cmd); err == nil {
			s, _ := c.Status(cmd.Context())
			for _, p := range s.Peers {
				names = append(names, p.Name)
			}
		}
		return names
	})
	return cmd
}

// switchover orders a handover, and prints the new master.
func (a *app) switchover(
	cmd *cobra.Command, c *adminclient.Client, to string, timeout time.Duration, awaitsService bool,
) error {
	before, _ := c.Status(cmd.Context()) // The order reports any error.
	a.warnOfJavaNext(before)
	defer a.explainInterrupt(func() string { return interruptedSwitchoverText(cmd, c, before) })()

	order := c.HandOver
	stopProgress := func() {}
	if awaitsService {
		order = c.Switchover
		if screen.ForPerson(a.stderr) {
			stopProgress = a.showProgress(cmd.Context(), c, describeSwitchover(orderTarget(cmd, before), before))
		}
	}

	stop := a.explainWait(cmd.Context(), c)
	master, err := order(cmd.Context(), to, timeout)
	stop()
	stopProgress()
	if err != nil {
		return err
	}

	return a.printer.Print(map[string]string{"master": master}, func(out *screen.Page) {
		out.Line(out.Green(master) + " is master")
	})
}

// describeSwitchover returns a function that says how far the service is on the successor. While the service is down,
// its text also has the command that goes back. The parameter named "before" has the status from before the order.
func describeSwitchover(target shell.Target, before admin.Status) func(admin.Status) string {
	return func(s admin.Status) string {
		switch {
		case !hasMoved(before, s) || s.Service == nil:
			return ""
		case s.Service.State == admin.ServiceDown:
			return describeService(*s.Service) + "; " + goBackText(target, before)
		}
		return describeService(*s.Service)
	}
}

// hasMoved reports whether both statuses name a master, and not the same one.
func hasMoved(before, now admin.Status) bool {
	return before.Master != nil && now.Master != nil && now.Master.Name != before.Master.Name
}

// goBackText names the command that returns the service to the master of a status.
func goBackText(target shell.Target, before admin.Status) string {
	return target.Sprintf("to go back, run %s", shell.Interlok("switchover --to", before.Master.Name))
}

// interruptedSwitchoverText says what happens to a switchover if the user interrupts this command now.
func interruptedSwitchoverText(cmd *cobra.Command, c *adminclient.Client, before admin.Status) string {
	ctx, cancel := context.WithTimeout(cmd.Context(), time.Second)
	defer cancel()

	now, _ := c.Status(ctx) // If this request fails, assume that the handover is still waiting.
	if !hasMoved(before, now) {
		return goesOnText(cmd, before)
	}

	target := orderTarget(cmd, now)
	return target.Sprintf("%s is master; check the service with %s; ", now.Master.Name, shell.Interlok("status")) +
		goBackText(target, before)
}

// cancelSwitchover calls off a waiting handover, and prints the master that stays.
func (a *app) cancelSwitchover(cmd *cobra.Command, c *adminclient.Client) error {
	s, err := c.CancelSwitchover(cmd.Context())
	if err != nil {
		return err
	}

	return a.printer.Print(map[string]string{"master": s.Instance.Name}, func(out *screen.Page) {
		out.Line(out.Green(s.Instance.Name) + " has called the handover off, and stays master")
	})
}
