package workflows

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/cli"
	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/inspect"
	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/screen"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowclient"
)

// copyLag is how long a slave may take to receive a run that was just started.
const copyLag = time.Second

// startResult is the output of messages start.
type startResult struct {
	Workflow string `json:"workflow"`
	ID       string `json:"id"`
	Existed  bool   `json:"existed"`
}

func startCmd(in *inspect.Inspector) *cobra.Command {
	var orderKey string
	cmd := in.InstanceCommand(&cobra.Command{
		Use:   "start WORKFLOW ID [JSON]",
		Short: "Start a run of a workflow",
		Long: `Start a run with JSON as its input, and return once that is committed. If the
workflow has a run with this id already, nothing changes, and the command fails
if that run has another input. For a Python function with several parameters,
write {"args": [...], "kwargs": {...}}.

If the workflow keeps its runs in order, pass the key that it computes for this
input with --order-key. A start without it is refused.`,
		Example: `  interlok-ha messages start orders o-17 '{"item": "kettle"}'`,
		Args:    cobra.RangeArgs(2, 3),
	}, func(cmd *cobra.Command, c *adminclient.Client) (err error) {
		args := cmd.Flags().Args()
		run := flowapi.Run{Workflow: args[0], ID: args[1], Forward: true, OrderKey: orderKey}
		if err := admin.CheckOrderKey(orderKey); err != nil && cmd.Flags().Changed("order-key") {
			return cli.UsageError(err.Error(), "pass the key that the workflow computes for this input")
		}
		if run.Input, err = jsonArgument("the input", args[2:]); err != nil {
			return err
		}

		state, err := stateOfRun(cmd.Context(), c, run)
		if err != nil {
			return err
		}

		if err := flowclient.StartRun(cmd.Context(), c, run); err != nil {
			return err
		}

		outcome := " is started"
		if state != "" {
			outcome = " exists already (" + state + "), so nothing was started"
		} else if seemsUndefined(cmd.Context(), c, run) {
			outcome += ", but no program has begun it. If " + inspect.KeyText(run.Workflow, "") +
				" is misspelt, cancel the run; messages workflows lists the names."
		}
		return in.Print(startResult{run.Workflow, run.ID, state != ""}, func(out *screen.Page) {
			out.Wrapped("", inspect.KeyText(run.ID, "")+outcome)
		})
	})

	cmd.Flags().StringVar(&orderKey, "order-key", "", "`KEY` whose earlier runs have to end before this one begins")
	return cmd
}

// stateOfRun returns the state of a run, even if only the archive has it. It returns "" if there is no such run.
func stateOfRun(ctx context.Context, c *adminclient.Client, run flowapi.Run) (string, error) {
	m, err := c.Message(ctx, admin.MessageRef{ID: run.ID, Workflow: run.Workflow}, true)
	if missing, ok := errors.AsType[*admin.Error](err); ok && missing.Kind == admin.KindUnknown {
		return missing.State, nil
	}
	if !m.Run {
		return "", err
	}
	return m.State, err
}

// seemsUndefined reports whether a run that was just started seems to name a workflow that no program defines, as after
// a typing error. Only the master knows which workflows the programs define. On another instance, a run that has begun
// is the only evidence. So if no run of the workflow has begun yet, seemsUndefined waits a moment for this one to
// begin.
func seemsUndefined(ctx context.Context, c *adminclient.Client, run flowapi.Run) bool {
	hasBegun := func() bool { // an error counts too, because the run is started all the same
		m, err := c.Message(ctx, admin.MessageRef{ID: run.ID, Workflow: run.Workflow}, true)
		return m.Attempts > 0 || (err != nil && admin.KindOf(err) != admin.KindUnknown)
	}
	if hasBegun() {
		return false
	}

	l, err := c.Workflows(ctx, true)
	if err != nil { // the run is started all the same
		return false
	}
	for _, w := range l.Workflows {
		begun := w.Counts[flowapi.Running] - w.Counts[flowapi.Queued] + w.Counts[flowapi.Done]
		if w.Name == run.Workflow && (w.NoProgram || begun > 0) {
			return w.NoProgram
		}
		if w.Name == run.Workflow && run.OrderKey != "" && w.Counts[flowapi.GivenUp] > 0 {
			return false // The run may be behind one that is given up.
		}
	}

	for began := time.Now(); time.Since(began) < copyLag; time.Sleep(copyLag / 20) {
		if hasBegun() {
			return false
		}
	}
	return true
}

// jsonArgument returns an optional argument that has to be JSON. Its default is null.
func jsonArgument(what string, args []string) (value json.RawMessage, _ error) {
	if len(args) == 0 {
		return json.RawMessage("null"), nil
	}
	if err := json.Unmarshal([]byte(args[0]), &value); err != nil {
		return nil, cli.UsageError(fmt.Sprintf("%s %.64q is not JSON: %v", what, args[0], err),
			`quote it for the shell, as in '{"item": "kettle"}' or '"a text"'`)
	}
	return value, nil
}
