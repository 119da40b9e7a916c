package inspect

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/cli"
	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/screen"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/internal/admin/cacheentry"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

const (
	// maxLine is the longest line that cache import accepts, in bytes. It is enough for the largest entry, even if
	// each byte of that entry is escaped.
	maxLine = 7 << 20
	// batchBytes is the size at which a batch of lines is sent to the instance.
	batchBytes = 1 << 20
)

func (in *Inspector) cacheImportCmd() *cobra.Command {
	var timeout time.Duration
	cmd := in.cacheCommand(&cobra.Command{
		Use:   "import [--cache NAME] <FILE",
		Short: "Load entries saved by cache export (on the master only)",
		Long: `Read what cache export printed from standard input, and write each entry to the
cache that its line names, or to the one that --cache names. Existing entries
with the same keys are replaced, and entries in flight are in flight again. An
invalid line ends the import with an error that names it; correct it, and import
the file again.

The input can also be a cache.aside, a file that an instance could not load at
its start, or the cache.copy of a state directory that was left behind. Only the
changes that the cluster has lost are made again, and a key that the cluster has
written since stays as it is. If the file shares no term with the cluster, only
missing keys are added. Import such a file only once, because a second import
brings back entries that were removed after the first.`,
		Example: `  interlok-ha cache import <cache.jsonl`,
	}, func(cmd *cobra.Command, c *adminclient.Client, _ string, before admin.CacheStats) (err error) {
		i := &importer{client: c, targetCache: cmd.Flag("cache").Value.String(), timeout: timeout}
		input := bufio.NewReader(in.Stdin)
		done := " written"

		if magic, _ := input.Peek(len("ILHBACK")); string(magic) == "ILHBACK" {
			return cli.UsageError("this is a backup, not an export", "interlok-ha restore begins a new cluster with it")
		}

		if first, _ := input.Peek(1); string(first) == "I" { // a cache.aside begins with I, an export with a brace
			done = " written, or there already; the cluster has the rest of the file, or newer changes"
			err = i.readAside(cmd.Context(), input)
			if i.unrelated {
				done = " written, or there already; the file shares no term with the cluster, " +
					"so no entry was changed or removed"
			}
		} else {
			err = i.readExport(cmd.Context(), input)
		}
		if err != nil {
			return err
		}

		result := map[string]int{"written": i.written}
		if n := i.evictedSince(cmd.Context(), before); n > 0 {
			result["evicted"] = n
			done += ", but the cache is full and has evicted " + screen.Count(n, "entry", "entries") +
				"; to keep all, raise failover.cache.max.entries (or failover.cache.max.bytes, if memory is the " +
				"limit) on all machines, restart them, and import again"
		}
		return in.Print(result, func(out *screen.Page) { out.Line(i.writtenText() + done) })
	})

	cli.TimeoutFlag(cmd, &timeout, writeTimeoutHelp)
	return cmd
}

// importer sends the lines of an export to the master, in batches.
type importer struct {
	client      *adminclient.Client
	targetCache string // name of the target cache, or "" for the one that each line names
	timeout     time.Duration

	batch   []byte
	places  []string // where each line of the batch is in the input
	written int

	unrelated    bool     // whether the cache file shares no record with the cluster's log
	outdatedRuns []string // quoted keys of the runs that are further in the cache file than in the cluster
}

func (i *importer) writtenText() string { return screen.Count(i.written, "entry", "entries") }

// evictedSince returns how many entries the instance has evicted since it returned the statistics in before. It returns
// 0 if that is unknown.
func (i *importer) evictedSince(ctx context.Context, before admin.CacheStats) int {
	now, _ := i.client.CacheStats(ctx) // the import has succeeded, even if the instance stops now
	return max(0, int(now.Counters["evictions"])-int(before.Counters["evictions"]))
}

// fail returns the error for an import that has failed at the given place in the input.
func (i *importer) fail(place string, err error) error {
	if admin.KindOf(err) == admin.KindNotReached { // the instance may have written a part of the last batch
		return fmt.Errorf("the import was interrupted: %w; at least %s written, so import the whole file again",
			err, i.writtenText())
	}
	return fmt.Errorf("%s: %w (%s written before this line)", place, err, i.writtenText())
}

// add appends a line to the batch, and sends the batch once it is full. place says where the line is in the input.
func (i *importer) add(ctx context.Context, place string, line []byte) error {
	i.batch = append(append(i.batch, line...), '\n')
	i.places = append(i.places, place)
	if len(i.batch) < batchBytes {
		return nil
	}
	return i.flush(ctx)
}

// flush sends the batch. Its error names the first line that was not written.
func (i *importer) flush(ctx context.Context) error {
	if len(i.places) == 0 {
		return nil
	}

	n, err := i.client.CacheImport(ctx, i.targetCache, i.batch, i.timeout)
	i.written += n
	if err != nil {
		return i.fail(i.places[max(0, min(n, len(i.places)-1))], err)
	}

	i.batch = i.batch[:0]
	i.places = i.places[:0]
	return nil
}

var errNotUTF8 = errors.New("the file has NUL bytes or is UTF-16; save it as UTF-8")

// readExport imports an export. It skips what editors add: empty lines, and a byte order mark.
func (i *importer) readExport(ctx context.Context, in io.Reader) error {
	lines := bufio.NewScanner(in)
	lines.Buffer(nil, maxLine)

	n := 1
	for ; lines.Scan(); n++ {
		if bytes.IndexByte(lines.Bytes(), 0) >= 0 { // JSON has no NUL byte.
			return cmp.Or(i.flush(ctx), i.fail(fmt.Sprint("line ", n), errNotUTF8))
		}
		if line := bytes.TrimSpace(bytes.TrimPrefix(lines.Bytes(), []byte("\ufeff"))); len(line) > 0 {
			if err := i.add(ctx, fmt.Sprint("line ", n), line); err != nil {
				return err
			}
		}
	}

	if err := i.flush(ctx); err != nil || lines.Err() == nil {
		return err
	}
	err := lines.Err()
	if errors.Is(err, bufio.ErrTooLong) {
		err = fmt.Errorf("it has more than %s, which no entry has; an export is no JSON array, but has one entry on "+
			"each line", screen.SizeText(maxLine))
	}
	return i.fail(fmt.Sprint("line ", n), err)
}

// readAside imports a cache.aside, a cache file that an instance could not load at its start. It applies only the
// changes that the cluster has lost.
func (i *importer) readAside(ctx context.Context, in io.Reader) error {
	log, err := i.client.CacheTerms(ctx)
	if err != nil {
		return err
	}

	lost, shared, damage := cache.Format{ID: codec.ID}.Salvage(in, log.Terms, log.Seq)
	if readErr, isUnreadable := errors.AsType[*fs.PathError](damage); isUnreadable {
		return unreadableError(readErr, len(lost))
	}
	if damage != nil && len(lost) == 0 && shared == 0 {
		return &admin.Error{
			Kind:   admin.KindRefused,
			Detail: damage.Error() + "; nothing was imported",
			Mend: "if a newer release wrote the file, import it with that one; otherwise it is too damaged: " +
				"delete it, and if the cluster lacks entries, import an export or another machine's cache.aside",
		}
	}

	i.unrelated = shared == 0
	for _, s := range lost {
		if err := i.restore(ctx, s); err != nil {
			return err
		}
	}
	if err := i.flush(ctx); err != nil {
		return err
	}
	return i.outdatedError(damage)
}

// outdatedError returns an error that names the entries whose latest version the import has not recovered, or nil.
// damage names those that the file itself has lost, and may be nil.
func (i *importer) outdatedError(damage error) error {
	var losses []string
	if damage != nil {
		losses = append(losses, damage.Error())
	}
	if len(i.outdatedRuns) > 0 {
		losses = append(losses, "an import replaces no run, so the cluster keeps an earlier version of "+
			strings.Join(i.outdatedRuns, ", "))
	}
	if len(losses) == 0 {
		return nil
	}

	return &admin.Error{
		Kind:   admin.KindRefused,
		Detail: strings.Join(losses, "; ") + "; the rest was imported",
		Mend: "these messages and runs can repeat steps that they have finished, so check them before the service " +
			"goes on; then delete the file, because a second import recovers no more",
	}
}

// unreadableError returns the error for a cache file that could be read only in part. found counts the lost changes in
// that part.
//
// These changes must not be imported, because the rest of the file can supersede them. A second import would take them
// for newer writes of the cluster, and would keep the outdated values.
func unreadableError(cause error, found int) error {
	return &admin.Error{
		Kind: admin.KindRefused,
		Detail: fmt.Sprintf("the file was not read to its end: %v (%s found before this error); nothing was imported",
			cause, screen.Count(found, "change", "changes")),
		Mend: "keep the file, and import it again when the disk works; if it stays unreadable, copy its readable " +
			"parts with dd conv=noerror,sync if=FILE of=COPY, and import that copy, which can have outdated values " +
			"that no later import replaces",
		Err: cause,
	}
}

// keyIfUnchanged is for an entry s that was changed in a salvaged cache file, and whose change the cluster has lost. It
// returns the key under which the cluster still stores its older version. It returns "" if the cluster has itself
// changed or removed the entry since the file was written, so that the lost change must not be applied.
func (i *importer) keyIfUnchanged(ctx context.Context, s *cache.Salvaged) (string, error) {
	for _, key := range s.Keys() {
		now, err := i.client.CacheGet(ctx, s.Cache, key, false)
		if admin.KindOf(err) == admin.KindUnknown {
			continue
		}
		if err != nil {
			return "", err
		}

		value, err := now.RawValue()
		if err != nil {
			return "", err
		}
		if !s.IsVersion(key, value) {
			continue
		}

		if s.Outdated(value, now.Seq) {
			return "", nil
		}
		return key, nil
	}
	return "", nil
}

// restore applies to the cluster one change from a salvaged cache file. It must not overwrite newer data. So a new
// entry is written only if its key is absent, and an entry that existed before is replaced or removed only if the
// cluster has not changed it since.
func (i *importer) restore(ctx context.Context, s cache.Salvaged) error {
	place := "key " + shell.Quote(s.Key)
	name := s.Cache
	if i.targetCache != "" { // that the entry existed in the file's cache says nothing about another cache
		name = i.targetCache
		s.Existed = s.Existed && i.targetCache == s.Cache
	}

	if s.Existed {
		key, err := i.keyIfUnchanged(ctx, &s)
		if err == nil && key == "" {
			return nil
		}

		s.Key = key
		if err == nil && s.Removed {
			err = i.client.CacheRemove(ctx, name, key, false, i.timeout)
		}
		if err != nil {
			return i.fail(place, err)
		}
	}

	if s.Removed {
		return nil
	}
	if s.Existed && isRun(s.Value) { // The instance skips this line.
		i.outdatedRuns = append(i.outdatedRuns, strconv.Quote(s.Key))
	}

	l := cacheentry.NewCacheLine(name, &s.Entry)
	l.IfAbsent = !s.Existed
	line, _ := json.Marshal(l) // text and booleans can always be encoded
	if err := i.add(ctx, place, line); err != nil || l.IfAbsent {
		return err
	}
	// The entry is sent at once, so that the service has little time to write the key after the check above.
	return i.flush(ctx)
}

// isRun reports whether a value is the main record of a workflow's run.
func isRun(value []byte) bool {
	m, err := codec.Decode(value)
	return err == nil && m.Kind() == record.Run
}
