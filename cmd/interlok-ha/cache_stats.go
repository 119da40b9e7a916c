package main

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/spf13/cobra"
)

func (a *app) cacheStatsCmd() *cobra.Command {
	return a.cacheCommand(&cobra.Command{
		Use:   "stats [--cache NAME]",
		Short: "Show the size of the caches, and how far each slave is behind",
		Long: `Show the size of the caches, and how far each slave is behind the master. Each
record of the log has the epoch of the master that wrote it. In protocol 3.3
masters have no epochs, so the caches count epochs of their own.`,
	}, func(_ *cobra.Command, _ *admin.Client, _ string, s admin.CacheStats) error {
		return a.print(s, func(out *screen) { out.caches(s) })
	})
}

// caches prints the caches of an instance and the end of its log. On the master it also lists the slaves.
func (out *screen) caches(s admin.CacheStats) {
	text := out.green(s.Role)
	if s.Copy != nil {
		text = s.Role + ", " + copyText(s.Copy)
	}
	out.field("instance", out.bold(s.Instance)+"  "+text)
	out.field("log", fmt.Sprintf("record %d of epoch %d, %s kept for slaves that lag", s.Seq, s.Epoch, sizeText(s.RingBytes)))
	out.field("address", fmt.Sprintf("%s, %s", s.Address, count(s.Members, "member", "members")))
	var counted []string
	for _, name := range slices.Sorted(maps.Keys(s.Counters)) {
		if n := s.Counters[name]; n > 0 {
			counted = append(counted, fmt.Sprintf("%s %d", name, n))
		}
	}
	out.field("counted", strings.Join(counted, ", "))
	for _, c := range s.Caches {
		if c.Name == cache.DefaultName && c.RetentionMs > 0 {
			out.field("finished", "ids of the last "+ageText(c.RetentionMs)+" are recognised")
		}
	}

	fmt.Fprintln(out)
	rows := [][]string{{"CACHE", ">ENTRIES", ">AT MOST", ">IN FLIGHT", ">ORPHANS", ">SIZE", ">IDLE S", ">LIVE S", "PUTS"}}
	for _, c := range s.Caches {
		if c.Eternal {
			c.TimeToIdleSeconds, c.TimeToLiveSeconds = 0, 0
		}
		puts := map[bool]string{true: "sync", false: "async"}[c.Synchronous]
		rows = append(rows, []string{c.Name, fmt.Sprint(c.Entries), cmp.Or(number(c.MaxEntries), "any"), fmt.Sprint(c.InFlight), fmt.Sprint(c.Orphans), sizeText(c.Bytes),
			number(c.TimeToIdleSeconds), number(c.TimeToLiveSeconds), puts})
	}
	out.table(rows)

	rows = [][]string{{"SLAVE", "STANDING", ">BEHIND", ">HEARD", "ADDRESS"}}
	for _, f := range s.Slaves {
		standing := out.green("in sync")
		switch {
		case f.NoCopy:
			standing = "no copy"
		case f.Snapshot:
			standing = out.yellow("fetches all")
		case !f.InStep:
			standing = out.yellow("out of sync")
		}
		rows = append(rows, []string{f.Name, standing, fmt.Sprint(f.Behind), ageText(f.LastContactMs), f.Address})
	}
	out.extraTable(rows)
}

func (a *app) cacheVerifyCmd() *cobra.Command {
	return a.cacheCommand(&cobra.Command{
		Use:   "verify [--cache NAME]",
		Short: "Compare the copies of all instances",
		Long: `Compare the copies of all instances after the same record of the log, and list
the entries that differ. Each instance also reads its file, and writes a damaged
one anew. The cache stays in use meanwhile. Exit code 0: all copies are equal;
1: they differ, or a file is damaged; 3: not all instances answered, and the
other copies are equal. An instance that was stopped gracefully is not asked.`,
		PreRun: a.reserveExitCode1,
	}, func(cmd *cobra.Command, c *admin.Client, name string, _ admin.CacheStats) error {
		all, err := c.CacheVerify(cmd.Context(), name)
		if err != nil { // an instance of an earlier release cannot compare copies, and returns a usage error; that exits with 3 too
			return exit{exitNotReached, err}
		}
		if err := a.print(all, func(out *screen) { out.comparison(&all) }); err != nil {
			return err
		}
		if !all.Equal {
			return exit{exitFailed, fmt.Errorf("the copies of %s differ", name)}
		}
		for _, p := range all.Copies {
			if p.FileFault != "" {
				err := fmt.Errorf("on %s, %s; check that disk, and verify again", p.Instance, p.FileFault)
				return exit{exitFailed, err}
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

// comparison prints the result of cache verify: a line for each copy, and a line for each entry that differs.
func (out *screen) comparison(all *cache.Comparison) {
	head, rows := []string{"KEY"}, [][]string{{"INSTANCE", ">ENTRIES", fmt.Sprintf("DIGEST AT %d", all.Seq), "FAULT"}}
	for _, p := range all.Copies {
		digest, entries := p.Digest, fmt.Sprint(p.Entries)
		if digest != all.Copies[0].Digest {
			digest = out.red(digest)
		}
		if p.Fault != "" {
			entries = "?"
		}
		rows = append(rows, []string{p.Instance, entries, digest, cmp.Or(p.Fault, p.FileFault)})
		head = append(head, "ON "+p.Instance)
	}
	out.table(rows)
	rows = [][]string{head}
	for _, d := range all.Differing {
		row := []string{keyText(d.Key, d.KeyEncoding)}
		for i, p := range all.Copies {
			text := "absent"
			if p.Fault != "" { // a copy that could not be compared has no versions
				text = "?"
			} else if v := d.Versions[i]; v.Seq > 0 {
				text = fmt.Sprintf("record %d, %s, sum %06x", v.Seq, sizeText(int64(v.Size)), v.Sum)
			}
			row = append(row, text)
		}
		rows = append(rows, row)
	}
	out.extraTable(rows)
	if all.More {
		out.line("and more")
	}
}
