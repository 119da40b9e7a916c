package inspect

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/screen"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
)

func (in *Inspector) cacheExportCmd() *cobra.Command {
	var prefix string
	cmd := in.cacheCommand(&cobra.Command{
		Use:   "export [--cache NAME] [--prefix TEXT]",
		Short: "Print all entries as JSON, one on each line",
		Long: `Print all entries of all caches, or of one, for cache import: one JSON object on
each line. Values that are not text are in base64. A slave prints its own copy.
All entries are of one moment. To guard against losing the cluster, use backup.

With --prefix, a selected run of a workflow is printed with all its steps.`,
		Example: `  interlok-ha cache export >cache.jsonl
  interlok-ha cache export --prefix stock/ >stock.jsonl`,
	}, func(cmd *cobra.Command, c *adminclient.Client, _ string, s admin.CacheStats) error {
		if s.Copy != nil && s.Copy.NoCopy {
			return fmt.Errorf("%s keeps no copy of the cache, so the export would be empty; run it on the master, %s",
				s.Instance, s.Copy.Of)
		}

		out := in.Out
		if prefix != "" {
			out = &prefixFilter{prefix: prefix, out: out}
		}

		if err := export(cmd.Context(), c, s.Caches, out); err != nil {
			return fmt.Errorf("the export is not complete: %w", err)
		}
		in.Note(screen.CopyText(s.Copy))
		return nil
	})

	cmd.Flags().StringVar(&prefix, "prefix", "", prefixHelp)
	return cmd
}

// export prints the given caches, which are either a single one or all. All caches are requested at once, so that they
// show the same moment.
func export(ctx context.Context, c *adminclient.Client, caches []admin.NamedCache, out io.Writer) error {
	if len(caches) == 1 {
		return c.CacheExport(ctx, caches[0].Name, out)
	}
	return c.CacheExportAll(ctx, out)
}
