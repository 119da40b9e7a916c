package workflows

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/inspect"
	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/screen"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowclient"
)

func sendCmd(in *inspect.Inspector) *cobra.Command {
	var s flowapi.Signal
	cmd := in.InstanceCommand(&cobra.Command{
		Use:   "send ID SIGNAL [JSON]",
		Short: "Send a signal to a run of a workflow",
		Long: `Send a signal with JSON as its value, and return once that is committed. The
run keeps the signal until it waits for it. Each call sends another signal,
unless it repeats the --key of an earlier one.`,
		Example: `  interlok-ha messages send o-17 approved '{"by": "ann"}'`,
		Args:    cobra.RangeArgs(2, 3),
	}, func(cmd *cobra.Command, c *adminclient.Client) (err error) {
		args := cmd.Flags().Args()
		s.ID = args[0]
		s.Name = args[1]
		s.Key = cmp.Or(s.Key, flowapi.KeylessPrefix+rand.Text())
		if s.Value, err = jsonArgument("the value", args[2:]); err != nil {
			return err
		}

		var m admin.MessageDetail
		if s.Workflow == "" {
			if m, err = findRun(cmd.Context(), c, s.ID); err != nil {
				return err
			}
			s.Workflow = m.Workflow
			s.ID = m.ID
		} else { // the master may have a run that this instance lacks
			m, _ = c.Message(cmd.Context(), admin.MessageRef{ID: s.ID, Workflow: s.Workflow}, true)
		}

		if err := flowclient.SendSignal(cmd.Context(), c, s); err != nil {
			if kind := admin.KindOf(err); kind != admin.KindUsage && kind != admin.KindUnknown {
				return fmt.Errorf("%w; with --key %s a repeated signal counts once", err, s.Key)
			}
			return err
		}

		outcome := s.Name + " is sent to " + inspect.KeyText(s.ID, "")
		if awaitsOthers(m.Awaits, s.Name) {
			outcome += ", but it waits for: " + strings.Join(m.Awaits, ", ")
		}
		return in.Print(s, func(out *screen.Page) { out.Wrapped("", outcome) })
	})

	cmd.Flags().StringVar(&s.Workflow, "workflow", "", "`NAME` of the workflow, if several have a run with this id")
	cmd.Flags().StringVar(&s.Key, "key", "", "`KEY` by which a repeated signal is recognised")
	return cmd
}

// awaitsOthers reports whether a run is known to wait only for other signals than this one.
func awaitsOthers(awaits []string, signal string) bool {
	return len(awaits) > 0 && !slices.Contains(awaits, signal) && !slices.Contains(awaits, flowapi.MoreSignals)
}

// findRun returns the one run of a workflow with this id. If there is none, it tries again for a moment, because a run
// that was just started may not have reached this instance yet.
func findRun(ctx context.Context, c *adminclient.Client, id string) (admin.MessageDetail, error) {
	for began := time.Now(); ; time.Sleep(copyLag / 10) {
		m, err := c.Message(ctx, admin.MessageRef{ID: id}, true)
		if err == nil && !m.Run {
			err = fmt.Errorf("%q is a message that hooks report, and only the run of a workflow receives signals", id)
		}
		if admin.KindOf(err) != admin.KindUnknown || time.Since(began) > copyLag {
			return m, err
		}
	}
}
