package inspect

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/cli"
	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/screen"
	"github.com/interlok-ha/interlok-ha/mirror"
)

func (in *Inspector) cacheLsCmd() *cobra.Command {
	var q admin.CacheQuery
	cmd := in.listCommand(&cobra.Command{
		Use:   "ls [--state STATE] [--workflow NAME] [--orphans]",
		Short: "List the entries, sorted by key",
		Long: `List the entries, sorted by key. Entries of messages that hooks report have a
state, a workflow and a step. Other entries have no state, or in-flight if they
were put with --in-flight. An orphan is an entry that only a former master had.
It is kept beside the others until cache rm --orphan deletes it.`,
	}, &q)
	cmd.Flags().StringVar(&q.State, "state", "", "only entries in `STATE`: in-flight, done or failed")
	cmd.Flags().BoolVar(&q.Orphans, "orphans", false, "list the orphans, in place of the other entries")
	cli.CompleteFlag(cmd, "state", func(*cobra.Command) []string { return []string{"in-flight", "done", "failed"} })
	return cmd
}

func (in *Inspector) cacheInFlightCmd() *cobra.Command {
	return in.listCommand(&cobra.Command{
		Use:   "in-flight [--workflow NAME] [--older-than TIME]",
		Short: "List the messages that were begun and are not finished",
		Long: `List the messages that were begun and are not finished: after a failover, the
work that the last master left. STATE is as in messages ls.

  ON         the instance that worked on the message
  OPEN       steps that began, and whose end was not reported
  DOUBT      steps that may have published, or that Interlok will repeat
  PUBLISHED  producers that have published

On the master, TO DO says how to go on. In JSON, todo is wait (it is being
processed), repeat (no producer had begun), check (one may have begun: repeat
the message unless its receiver has it), finish (it is published: do only the
steps after that), retry (a run was given up: see messages retry) or look (no
hook wrote the entry: ask who put it there).`,
		Example: `  interlok-ha cache in-flight --workflow orders --older-than 5m`,
	}, &admin.CacheQuery{State: "in-flight"})
}

// listCommand makes a command that prints the entries that match q. It requests as many pages from the
// instance as needed.
func (in *Inspector) listCommand(cmd *cobra.Command, q *admin.CacheQuery) *cobra.Command {
	var limit int
	var all bool
	var older time.Duration
	in.cacheCommand(cmd, func(cmd *cobra.Command, c *admin.Client, name string, _ admin.CacheStats) error {
		switch {
		case all && cmd.Flags().Changed("limit"):
			return cli.UsageError("--limit and --all exclude each other", "")
		case all:
			limit = math.MaxInt
		case limit < 1 || older < 0:
			return cli.UsageError("--limit must be above zero, and --older-than cannot be negative",
				"for all entries write --all")
		}
		q.OlderMs = older.Milliseconds()
		p, err := fetchEntries(*q, limit, func(q admin.CacheQuery) (admin.CachePage, error) { return c.CacheList(cmd.Context(), name, q) })
		if err != nil {
			return err
		}
		if in.Format == "table" {
			nameRunStates(cmd.Context(), c, name, p.Entries)
		}
		if err := in.Print(p, func(out *screen.Page) { printEntries(out, p.Entries) }); err != nil {
			return err
		}
		line := fmt.Sprintf("%s: %s, %d in flight", p.Cache, screen.Count(p.Total, "entry", "entries"), p.InFlight)
		if p.Orphans > 0 {
			line += ", " + screen.Count(p.Orphans, "orphan", "orphans") + " (--orphans)"
		}
		in.Note(line)
		in.Note(screen.CopyText(p.Copy))
		in.Note(p.Lost)
		if p.Next != "" {
			in.Note(fmt.Sprintf("%d shown; go on with --after %s, or show --all", len(p.Entries),
				shellWord(rawKey(p.Next, p.NextEncoding))))
		}
		return nil
	})
	f := cmd.Flags()
	f.IntVar(&limit, "limit", 100, "list at most `N` entries")
	f.BoolVar(&all, "all", false, "list all entries")
	f.StringVar(&q.After, "after", "", "only entries after `KEY`")
	f.StringVar(&q.Workflow, "workflow", "", "only messages of the workflow `NAME`")
	f.DurationVar(&older, "older-than", 0, "only entries not written for `TIME`, such as 5m")
	return cmd
}

// nameRunStates replaces the state of each run in flight with the word that `messages ls` has for it. The JSON keeps
// "in-flight", and so does the table if the instance is too old to list runs.
func nameRunStates(ctx context.Context, c *admin.Client, cacheName string, entries []admin.CacheEntry) {
	isRun := func(e admin.CacheEntry) bool {
		return e.InFlight && e.Workflow != "" && strings.HasPrefix(e.Key, mirror.RunPrefix+e.Workflow+"/")
	}
	if cmp.Or(cacheName, cache.DefaultName) != cache.DefaultName || !slices.ContainsFunc(entries, isRun) {
		return
	}
	p, err := c.Messages(ctx, admin.MessageQuery{State: admin.MessageGivenUp, Limit: math.MaxInt})
	if err != nil {
		return
	}
	states := map[string]string{}
	for _, m := range p.Messages {
		states[m.Key] = m.State
	}
	for i, e := range entries {
		if isRun(e) {
			entries[i].State = cmp.Or(states[e.Key], admin.MessageRunning)
		}
	}
}

// pageSize is how many entries are requested from the instance at once.
const pageSize = 5000

// fetchEntries returns up to limit entries, sorted by key. The instance normally sorts them. If there is no
// limit, fetchEntries sorts them itself, to save the instance that work.
func fetchEntries(q admin.CacheQuery, limit int, request func(admin.CacheQuery) (admin.CachePage, error)) (admin.CachePage, error) {
	if limit < math.MaxInt {
		return fetchPages(q, limit, request)
	}
	all := q
	all.After, all.Order = "", admin.AnyOrder
	whole, err := fetchPages(all, limit, request)
	if admin.KindOf(err) == admin.KindUsage { // unsorted pages are refused by an instance of an earlier release, or after a restart between two pages
		return fetchPages(q, limit, request)
	}
	key := func(e admin.CacheEntry) string { return rawKey(e.Key, e.KeyEncoding) }
	whole.Entries = slices.DeleteFunc(whole.Entries, func(e admin.CacheEntry) bool { return key(e) <= q.After })
	slices.SortStableFunc(whole.Entries, func(a, b admin.CacheEntry) int { return strings.Compare(key(a), key(b)) })
	whole.Order = ""
	return whole, err
}

func fetchPages(q admin.CacheQuery, limit int, request func(admin.CacheQuery) (admin.CachePage, error)) (whole admin.CachePage, err error) {
	whole.Entries = []admin.CacheEntry{} // without this, JSON would show null in place of an empty list
	for p, err := range admin.Pages(q, func(q admin.CacheQuery) (admin.CachePage, error) {
		q.Limit = min(limit-len(whole.Entries), pageSize)
		return request(q)
	}) {
		if err != nil {
			return whole, err
		}
		p.Entries = append(whole.Entries, p.Entries...)
		p.Position = cmp.Or(whole.Position, p.Position) // a watch has to begin before the first page
		if whole = p; len(p.Entries) >= limit {
			break
		}
	}
	return whole, nil
}

var todoTexts = map[string]string{
	admin.TodoWait: "nothing: under way", admin.TodoRepeat: "begin it anew", admin.TodoCheck: "look where it was sent",
	admin.TodoFinish: "do what follows", admin.TodoLook: "ask who put it", admin.TodoRetry: "retry or cancel",
}

// printEntries prints a table of cache entries, one per row.
func printEntries(out *screen.Page, list []admin.CacheEntry) {
	rows := [][]string{{"KEY", "STATE", "WORKFLOW", "STEP", ">SIZE", ">AGE", ">TRY", "OPEN", "DOUBT", "PUBLISHED", "ORPHAN OF", "ON", "TO DO"}}
	if len(list) == 0 {
		rows[0] = rows[0][:6] // a table without entries shows only the names of the first columns
	}
	for _, e := range list {
		open, orphan := make([]string, len(e.Open)), ""
		for i, s := range e.Open {
			open[i] = s.Step
		}
		if o := e.Orphan; o != nil {
			orphan = fmt.Sprintf("%s, epoch %d, record %d", cmp.Or(o.Name, o.Master), o.Epoch, o.Seq)
		}
		rows = append(rows, []string{
			keyText(e.Key, e.KeyEncoding), out.ByState(e.State, cmp.Or(e.State, "-")), cmp.Or(e.Workflow, "-"),
			cmp.Or(e.Step, "-"),
			screen.SizeText(int64(e.Size)), screen.AgeText(e.AgeMs), screen.Number(e.Attempts),
			strings.Join(open, ", "), out.Yellow(strings.Join(e.Doubt, ", ")), strings.Join(e.Published, ", "),
			out.Yellow(orphan), e.Instance, cmp.Or(todoTexts[e.Todo], e.Todo),
		})
	}
	out.Table(rows)
}
