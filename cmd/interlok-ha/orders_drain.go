package main

import (
	"context"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/screen"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
)

func (a *app) drainCmd() *cobra.Command {
	var force bool
	cmd := a.orderCommand(&cobra.Command{
		Use:   "drain [--force]",
		Short: "Take an instance out of service until it is resumed",
		Long: `Take an instance out of service: it hands over if it is master, and does not
become master until resume, not even after a restart. The last instance that
could be master refuses, since the work would stop. So does a master whose
successor stays far behind.

The drain of a master succeeds only when the service has worked on another
machine for five seconds, for which it waits up to ten minutes. If no instance
is left that can run the service, the drain is undone. A repeated drain makes
the same check, but undoes nothing. --force skips the checks and the wait.`,
	}, func(cmd *cobra.Command, c *adminclient.Client) (admin.Status, string, error) {
		return a.drain(cmd, c, force)
	})

	cmd.Flags().BoolVar(&force, "force", false, "drain the instance even if no other one can take over quickly")
	return cmd
}

// drain orders a drain. It returns the new status, and the text to print after the instance's name.
func (a *app) drain(cmd *cobra.Command, c *adminclient.Client, force bool) (admin.Status, string, error) {
	before, _ := c.Status(cmd.Context()) // If the instance cannot be reached, c.Drain below reports the error.
	a.warnOfJavaNext(before)

	goesOn := func() string { return "the drain goes on" }
	awaitsService := before.Instance.Role == admin.RoleMaster || before.Instance.State == admin.StateDrained
	if awaitsService && !force {
		goesOn = func() string { return interruptedDrainText(cmd, c, before) }
		if screen.ForPerson(a.stderr) {
			defer a.showProgress(cmd.Context(), c, describeServiceWait)()
		}
	}
	defer a.explainInterrupt(goesOn)()
	defer a.explainWait(cmd.Context(), c)()

	s, err := c.Drain(cmd.Context(), force)
	switch s.Instance.State {
	case admin.StateSlave, admin.StateClaiming, admin.StateMaster:
		return s, "was resumed meanwhile, and takes part as " + s.Instance.Role, err
	}

	if err == nil && screen.ForPerson(a.stderr) && quorumNeedsOwnVote(s) {
		screen.PrintLine(a.stderr, "interlok-ha: warning: do not stop "+s.Instance.Name+" now: "+
			"without its vote the others have no quorum, and the service would stop")
	}
	return s, orderTarget(cmd, s).Sprintf("stays out until `%s`", shell.Interlok("resume")), err
}

// interruptedDrainText says what happens to the drain of a master if the user interrupts this command now. The
// parameter named "before" has the status that was read just ahead of the drain request.
func interruptedDrainText(cmd *cobra.Command, c *adminclient.Client, before admin.Status) string {
	ctx, cancel := context.WithTimeout(cmd.Context(), time.Second)
	defer cancel()

	now, _ := c.Status(ctx) // If this request fails, assume that the handover is still waiting.
	if !isTooLateToCallOff(now) {
		return goesOnText(cmd, before)
	}

	return orderTarget(cmd, now).Sprintf("%s stays drained, even if the service fails on its successor; "+
		"check the service with %s, and end the drain with %s",
		now.Instance.Name, shell.Interlok("status"), shell.Interlok("resume"))
}

// isTooLateToCallOff reports whether a drain can no longer be called off, because the master has begun to stop its
// service. s is the status of that master.
func isTooLateToCallOff(s admin.Status) bool {
	_, waits := waitingHandover(s)
	return s.Instance.State == admin.StateDrained || (s.Instance.State == admin.StateDraining && !waits)
}

// describeServiceWait says how far the service is on the successor of the drained instance with the status s. It
// returns "" before that instance has handed over.
func describeServiceWait(s admin.Status) string {
	if s.Instance.State != admin.StateDrained || s.Service == nil {
		return ""
	}
	return describeService(*s.Service)
}

// quorumNeedsOwnVote reports whether the cluster would lose its quorum if the instance with the status s were stopped.
// It returns false if there is a spare, because the spare would replace the stopped voter.
func quorumNeedsOwnVote(s admin.Status) bool {
	votes := s.Votes
	if votes == nil || votes.Heard < votes.Needed || len(votes.Spares.Items()) > 0 {
		return false
	}

	return slices.ContainsFunc(votes.Voters.Items(), func(v admin.Voter) bool {
		return v.Name == s.Instance.Name && votes.Heard-v.Votes < votes.Needed
	})
}
