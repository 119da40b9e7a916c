package inspect

import (
	"cmp"
	"fmt"
	"iter"
	"strings"

	"github.com/spf13/cobra"

	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/cli"
	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/screen"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
)

// changeLine has columns of fixed widths, because a line is printed before the next one is known.
const changeLine = "%-12s  %-6s  %8v  %-9s  %9s  %-24s  %-12s  %-12s  %s"

var changeHead = fmt.Sprintf(changeLine,
	"TIME", "CHANGE", "RECORD", "STATE", "SIZE", "KEY", "WORKFLOW", "STEP", "ERROR")

func (in *Inspector) cacheWatchCmd() *cobra.Command {
	var from, prefix, workflow string
	cmd := in.cacheCommand(&cobra.Command{
		Use:   "watch [--prefix TEXT] [--workflow NAME] [--from POSITION]",
		Short: "Print changes of the cache as they happen",
		Long: `Print each change of the cache as it happens, until interrupted. With -o json
each line is a JSON object.

With --from the watch begins where a listing ended, so that no change falls
between the two. cache ls -o json has the position.`,
		Example: `  interlok-ha cache ls --all -o json >list.json
  interlok-ha cache watch --from "$(jq -r .position list.json)"`,
	}, func(cmd *cobra.Command, c *adminclient.Client, name string, _ admin.CacheStats) error {
		if cmd.Flags().Changed("from") && from == "" {
			return cli.UsageError("--from is empty", "cache ls -o json has the position")
		}
		changes := c.CacheWatch(cmd.Context(), name, from, prefix)
		if cmd.Flags().Changed("workflow") {
			changes = ofWorkflow(changes, workflow)
		}
		return screen.Follow(in.Printer, changes, changeHead, changeText)
	})

	cmd.Flags().StringVar(&from, "from", "", "begin after the `POSITION` of a listing, instead of now")
	cmd.Flags().StringVar(&prefix, "prefix", "", prefixHelp)
	cmd.Flags().StringVar(&workflow, "workflow", "", "only the writes of messages and runs of the workflow `NAME`")
	return cmd
}

// ofWorkflow leaves out the changes of all entries that do not name the workflow. It keeps what concerns the whole
// cache or the watch itself.
func ofWorkflow(all iter.Seq2[admin.CacheChange, error], workflow string) iter.Seq2[admin.CacheChange, error] {
	return func(yield func(admin.CacheChange, error) bool) {
		for change, err := range all {
			isSelected := err != nil || change.Key == "" || change.Workflow == workflow
			if isSelected && !yield(change, err) {
				return
			}
		}
	}
}

func changeText(e admin.CacheChange, st screen.Style) string {
	failure, _, _ := strings.Cut(e.Error, "\n")
	at := e.Time.Local().Format(screen.Clock)
	size := screen.SizeText(int64(e.Size))

	line := fmt.Sprintf(changeLine, at, e.Op, screen.Number(e.Seq), e.State, size,
		KeyText(e.Key, e.KeyEncoding), e.Workflow, e.Step, cmp.Or(e.Detail, failure))
	return st.ByState(e.Op, strings.TrimRight(line, " "))
}
