package main

import (
	"fmt"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/spf13/cobra"
)

func (a *app) cacheExportVerb() *cobra.Command {
	return a.cacheCommand(&cobra.Command{
		Use:   "export [--cache NAME]",
		Short: "Print all entries as JSON, one on each line",
		Long: `Print all entries of all caches, or of one, for cache import: one JSON object on
each line. Values that are not text are in base64. A slave prints its own copy.`,
		Example: `  interlok-ha cache export >cache.jsonl`,
	}, func(cmd *cobra.Command, c *admin.Client, _ string, s admin.CacheStats) error {
		if s.Copy != nil && s.Copy.NoCopy {
			return fmt.Errorf("%s keeps no copy of the cache, so the export would be empty; run it on the master, %s",
				s.Instance, s.Copy.Of)
		}
		for _, n := range s.Caches {
			if err := c.CacheExport(cmd.Context(), n.Name, a.stdout); err != nil {
				return fmt.Errorf("the export of %s is not complete: %w", n.Name, err)
			}
		}
		a.note(copyText(s.Copy))
		return nil
	})
}
