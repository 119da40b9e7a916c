package inspect

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/cli"
	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/screen"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
)

func (in *Inspector) cacheStatsCmd() *cobra.Command {
	return in.cacheCommand(&cobra.Command{
		Use:   "stats [--cache NAME]",
		Short: "Show the size of the caches, and how far each slave is behind",
		Long: `Show the size of the caches, and how far each slave is behind the master. Each
record of the log has the epoch of the master that wrote it. In protocol 3.3
masters have no epochs, so the caches count epochs of their own.`,
	}, func(_ *cobra.Command, _ *adminclient.Client, _ string, s admin.CacheStats) error {
		return in.Print(s, func(out *screen.Page) { printCaches(out, s) })
	})
}

// printCaches prints the caches of an instance, the end of its log, and the slaves as the master sees them.
func printCaches(out *screen.Page, s admin.CacheStats) {
	text := out.Green(s.Role)
	if s.Copy != nil {
		text = s.Role + ", " + screen.CopyText(s.Copy)
	}

	out.Field("instance", out.Bold(s.Instance)+"  "+text)
	out.Field("log", fmt.Sprintf("record %d of epoch %d, %s kept for slaves that lag", s.Seq, s.Epoch,
		screen.SizeText(s.RingBytes)))
	out.Field("address", fmt.Sprintf("%s, %s", s.Address, screen.Count(s.Members, "member", "members")))
	if s.MaxMemoryBytes > 0 {
		out.Field("memory", screen.SizeText(s.MemoryBytes)+" of "+screen.SizeText(s.MaxMemoryBytes)+" for all entries")
	}

	var counted []string
	for _, name := range slices.Sorted(maps.Keys(s.Counters)) {
		if n := s.Counters[name]; n > 0 {
			counted = append(counted, fmt.Sprintf("%s %d", name, n))
		}
	}
	out.Field("counted", strings.Join(counted, ", "))

	for _, c := range s.Caches {
		if c.Name == cache.DefaultName && c.RetentionMs > 0 {
			text := "ids of the last " + screen.AgeText(c.RetentionMs) + " are recognised"
			if len(s.Remembered) > 0 {
				text += ", unless their workflow is listed below"
			}
			out.Field("finished", text)
		}
	}

	fmt.Fprintln(out)
	rows := [][]string{{"CACHE", ">ENTRIES", ">AT MOST", ">IN FLIGHT", ">ORPHANS", ">SIZE", ">IDLE S", ">LIVE S",
		"PUTS"}}
	for _, c := range s.Caches {
		if c.Eternal {
			c.TimeToIdleSeconds = 0
			c.TimeToLiveSeconds = 0
		}
		puts := map[bool]string{true: "sync", false: "async"}[c.Synchronous]
		rows = append(rows, []string{c.Name, fmt.Sprint(c.Entries), limitText(c),
			fmt.Sprint(c.InFlight), fmt.Sprint(c.Orphans), screen.SizeText(c.Bytes),
			screen.Number(c.TimeToIdleSeconds), screen.Number(c.TimeToLiveSeconds), puts})
	}
	out.Table(rows)
	printRemembered(out, s.Remembered)

	rows = [][]string{{"SLAVE", "STANDING", ">BEHIND", ">HEARD", "ADDRESS"}}
	for _, f := range s.Slaves {
		standing := out.Green("in sync")
		switch {
		case f.NoCopy:
			standing = "no copy"
		case f.Snapshot:
			standing = out.Yellow("fetches all")
		case !f.InStep:
			standing = out.Yellow("out of sync")
		}
		rows = append(rows, []string{f.Name, standing, fmt.Sprint(f.Behind), screen.AgeText(f.LastContactMs),
			f.Address})
	}
	out.ExtraTable(rows)

	if s.SlavesAgeMs > 0 {
		out.Line(out.Faint("as the master saw them " + screen.AgeText(s.SlavesAgeMs) + " ago"))
	}
	if s.SlavesUnknown != "" {
		fmt.Fprintln(out)
		out.Wrapped("", out.Yellow("the states of the copies are unknown: "+s.SlavesUnknown))
	}
}

// printRemembered prints the workflows whose ids the archive keeps, if there are any.
func printRemembered(out *screen.Page, all []admin.Remembered) {
	rows := [][]string{{"WORKFLOW", ">PROMISED", ">REMEMBERS", ">ARCHIVED", ">SIZE", "KEY OF THE PROMISE"}}
	for _, r := range all {
		rows = append(rows, []string{r.Workflow, screen.AgeText(r.PromisedMs), screen.AgeText(r.RetentionMs),
			fmt.Sprint(r.Archived), screen.SizeText(r.Bytes), r.Key})
	}
	out.ExtraTable(rows)
}

// limitText says how many finished entries a cache keeps.
func limitText(c admin.NamedCache) string {
	if c.MaxMessages > 0 && c.MaxEntries > 0 {
		return fmt.Sprintf("%d plain + %d messages", c.MaxEntries, c.MaxMessages)
	}
	return cmp.Or(screen.Number(c.MaxEntries), "any")
}

func (in *Inspector) cacheVerifyCmd() *cobra.Command {
	return in.cacheCommand(&cobra.Command{
		Use:   "verify [--cache NAME]",
		Short: "Compare all instances' copies of the cache",
		Long: `Compare the copies of all instances after the same record of the log, and list
the entries that differ. Each instance also reads its file, and writes a damaged
one anew. The cache stays in use meanwhile. Exit code 0: all copies are equal;
1: they differ, or a file is damaged; 3: not all instances answered, and the
other copies are equal. An instance that was stopped gracefully is not asked.`,
		PreRun: in.ReserveExitCode1,
	}, func(cmd *cobra.Command, c *adminclient.Client, name string, _ admin.CacheStats) error {
		all, err := c.CacheVerify(cmd.Context(), name)
		// Each error exits with 3, because 1 would mean that the copies differ.
		if err != nil {
			return cli.Exit{Code: cli.ExitNotReached, Err: err}
		}

		if err := in.Print(all, func(out *screen.Page) { printComparison(out, &all) }); err != nil {
			return err
		}

		if !all.Equal {
			return cli.Exit{Code: cli.ExitFailed, Err: fmt.Errorf("the copies of %s differ", name)}
		}
		for _, p := range all.Copies {
			if p.FileFault != "" {
				err := fmt.Errorf("on %s, %s; check that disk, and verify again", p.Instance, p.FileFault)
				return cli.Exit{Code: cli.ExitFailed, Err: err}
			}
		}

		for _, p := range all.Copies {
			if p.Fault != "" {
				return fmt.Errorf("%s could not be compared: %s", p.Instance, p.Fault)
			}
		}
		return nil
	})
}

// printComparison prints the result of cache verify: a line for each copy, and a line for each entry that differs.
func printComparison(out *screen.Page, all *cachetypes.Comparison) {
	head := []string{"KEY"}
	rows := [][]string{{"INSTANCE", ">ENTRIES", fmt.Sprintf("DIGEST AT %d", all.Seq), "FAULT"}}
	for _, p := range all.Copies {
		digest := p.Digest
		entries := fmt.Sprint(p.Entries)
		if digest != all.Copies[0].Digest {
			digest = out.Red(digest)
		}
		if p.Fault != "" {
			entries = "?"
		}
		rows = append(rows, []string{p.Instance, entries, digest, cmp.Or(p.Fault, p.FileFault)})
		head = append(head, "ON "+p.Instance)
	}

	out.Table(rows)
	rows = [][]string{head}
	for _, d := range all.Differing {
		row := []string{KeyText(d.Key, d.KeyEncoding)}
		for i, p := range all.Copies {
			text := "absent"
			if p.Fault != "" { // a copy that could not be compared has no versions
				text = "?"
			} else if v := d.Versions[i]; v.Seq > 0 {
				text = fmt.Sprintf("record %d, %s, sum %06x", v.Seq, screen.SizeText(int64(v.Size)), v.Sum)
			}
			row = append(row, text)
		}
		rows = append(rows, row)
	}

	out.ExtraTable(rows)
	if all.More {
		out.Line("and more")
	}
}
