package inspect

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/cli"
	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/screen"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/internal/admin/cacheentry"
	"github.com/interlok-ha/interlok-ha/internal/advice/escape"
)

// CacheCmd returns the subcommand cache.
func (in *Inspector) CacheCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "cache",
		Short: "Read or change the replicated cache, or read a backup",
		Long: `Read or change the replicated cache: FAILOVER_CACHE, or the one that --cache
names. A slave answers from its own copy, and says how far that is behind the
master. Only the master can write. With --file, ls, in-flight and get read a
backup or the cache.copy of a stopped instance.

These subcommands show keys and values. To see what has happened to a message
or to the run of a workflow, use interlok-ha messages.`,
	}
	cmd.AddCommand(in.cacheLsCmd(), in.cacheGetCmd(), in.cacheWatchCmd(), in.cacheStatsCmd(), in.cacheInFlightCmd(),
		in.cachePutCmd(), in.cacheRmCmd(), in.cacheVerifyCmd(), in.cacheExportCmd(), in.cacheImportCmd())
	return cmd
}

// cacheCommand sets up cmd as a `cache` subcommand, with flags to select the instance and the cache. The callback
// receives the name of the selected cache, and the statistics. Without --cache, the statistics cover all caches.
func (in *Inspector) cacheCommand(
	cmd *cobra.Command, run func(cmd *cobra.Command, c *adminclient.Client, name string, s admin.CacheStats) error,
) *cobra.Command {
	var name string
	in.InstanceCommand(cmd, func(cmd *cobra.Command, c *adminclient.Client) error {
		s, err := c.CacheStats(cmd.Context())
		if err != nil {
			return err
		}

		one, err := s.Named(name)
		if err != nil {
			return err
		}
		if name != "" {
			s.Caches = []admin.NamedCache{one}
		}

		return run(cmd, c, one.Name, s)
	})

	cmd.Flags().StringVar(&name, "cache", "", "`NAME` of the cache (default: FAILOVER_CACHE, or else the first one)")
	cli.CompleteFlag(cmd, "cache", func(cmd *cobra.Command) (names []string) {
		if c, err := in.Connect(cmd); err == nil {
			s, _ := c.CacheStats(cmd.Context()) // an error is ignored; the shell then suggests no names
			for _, n := range s.Caches {
				names = append(names, n.Name)
			}
		}
		return names
	})
	return cmd
}

// KeyText formats a key for people: unchanged if all its characters are visible, otherwise quoted
// and escaped.
func KeyText(text, encoding string) string {
	key := rawKey(text, encoding)
	if quoted := strconv.Quote(key); quoted != `"`+key+`"` || strings.TrimSpace(key) != key {
		return quoted
	}
	return key
}

// rawKey returns the bytes of a key from an answer of the HTTP API. If it cannot decode the key, it returns
// the text unchanged.
func rawKey(text, encoding string) string {
	raw, err := admin.CacheEntry{Key: text, KeyEncoding: encoding}.RawKey()
	if err != nil {
		return text
	}
	return raw
}

func (in *Inspector) cacheGetCmd() *cobra.Command {
	var orphan, payload bool
	cmd := in.cacheCommand(&cobra.Command{
		Use:   "get KEY [--cache NAME] [--orphan] [--payload] [--file PATH]",
		Short: "Show one entry",
		Long: `Show one entry. A file or a pipe receives only the value, byte for byte. A
terminal, and -o table, also show the state of the entry. If the entry is a
message, they show its payload, with control characters escaped. The value of a
message is binary, so use messages show ID to read or pipe its steps.`,
		Args: cobra.ExactArgs(1),
	}, func(cmd *cobra.Command, c *adminclient.Client, name string, _ admin.CacheStats) error {
		item, err := c.CacheGet(cmd.Context(), name, cmd.Flags().Arg(0), orphan)
		if err != nil {
			return err
		}
		return in.printItem(cmd, item, payload, screen.CopyText(item.Copy))
	})

	fileCommand(cmd, func(f cacheFile) error {
		item, s, err := f.get(cmd.Flags().Arg(0), orphan)
		if err != nil {
			return err
		}
		in.Note(s.Lost)
		return in.printItem(cmd, item, payload, s.source)
	})

	cmd.Flags().BoolVar(&orphan, "orphan", false,
		"show the orphan of KEY, an entry that only a former master had; the newest if there are several")
	cmd.Flags().BoolVar(&payload, "payload", false, "write only the payload of a message to a file or a pipe")
	return cmd
}

// printItem prints an entry with its value, or with only its payload. source says which copy it is from.
func (in *Inspector) printItem(cmd *cobra.Command, item admin.CacheItem, payload bool, source string) error {
	value, err := item.RawValue()
	if payload {
		value, err = payloadOf(item)
	}
	if err != nil {
		return err
	}

	// A file or a pipe receives only the bytes of the value, unless the user has chosen a format.
	if in.Format == "table" && !cmd.Flag("output").Changed && !screen.IsTerminal(in.Out) {
		if item.Copy != nil && !item.Copy.Connected { // the value may be out of date
			in.Note(source)
		}
		_, err = in.Out.Write(value)
		return err
	}

	in.Note(source)
	return in.Print(item, func(out *screen.Page) {
		printEntries(out, []admin.CacheEntry{item.CacheEntry})
		if m := item.Message; m != nil {
			if m.Error != "" {
				out.Line(out.Red("error: " + m.Error))
			}
			value, _ = admin.CacheItem{Value: m.Payload, Encoding: m.PayloadEncoding}.RawValue()
		}
		out.WriteString(valueText(value))
	})
}

// payloadOf returns the payload of the message in an entry.
func payloadOf(item admin.CacheItem) ([]byte, error) {
	m := item.Message
	if m == nil || m.Payload == "" {
		return nil, &admin.Error{
			Kind:   admin.KindRefused,
			Detail: "this entry has no payload",
			Mend:   "failover.profiler.payload = true keeps those of messages, up to 256 KiB",
		}
	}
	return admin.CacheItem{Value: m.Payload, Encoding: m.PayloadEncoding}.RawValue()
}

// valueText formats a value for a terminal: it keeps line ends and tabs, escapes other control characters,
// and adds a line end if the last line has none.
func valueText(v []byte) string {
	text := escape.Text(string(v), "\n\t")
	if text != "" && !strings.HasSuffix(text, "\n") {
		text += "\n"
	}
	return text
}

// maxValue is the size in bytes of the largest value that a cache accepts.
const maxValue = 1 << 20

func (in *Inspector) cachePutCmd() *cobra.Command {
	var inFlight bool
	var timeout time.Duration
	cmd := in.cacheCommand(&cobra.Command{
		Use:   "put KEY [VALUE|-] [--in-flight] [--cache NAME]",
		Short: "Write one cache entry (on the master only)",
		Long: `Write one entry. Without VALUE, or with -, the value is read from standard
input. Only the master writes; another instance refuses, and names the master.

The entry stays until it is removed, and a full cache refuses the write. Only an
expiry, or maxEntriesLocalHeap in ehcache.xml, lets the cache evict it.

With --in-flight the entry is never evicted and never expires, and the next
master finds it with cache in-flight. When its work is finished, remove it, or
put it again without --in-flight. It can then be evicted like a finished
message.

The id of a message is refused as a key, so give your keys a prefix.

This waits until the entry is committed, unless the cache is set to replicate
asynchronously.`,
		Example: `  interlok-ha cache put --in-flight order-17 step-1
  interlok-ha cache put order-17 done
  date | interlok-ha cache put last-run`,
		Args: cobra.RangeArgs(1, 2),
	}, func(cmd *cobra.Command, c *adminclient.Client, name string, _ admin.CacheStats) (err error) {
		key := cmd.Flags().Arg(0)
		value := []byte(cmd.Flags().Arg(1))
		if cmd.Flags().NArg() == 1 || string(value) == "-" {
			if value, err = io.ReadAll(io.LimitReader(in.Stdin, maxValue+1)); err != nil {
				return fmt.Errorf("read the value: %w", err)
			}
		}
		return in.printWritten(name, key, c.CachePut(cmd.Context(), name, key, value, inFlight, timeout))
	})
	cmd.Flags().BoolVar(&inFlight, "in-flight", false,
		"keep the entry until it is removed, or written again without this flag")
	cli.TimeoutFlag(cmd, &timeout, writeTimeoutHelp)
	return cmd
}

const writeTimeoutHelp = "`TIME` to wait for space and for the slaves, such as 30s (default: 5s)"

func (in *Inspector) cacheRmCmd() *cobra.Command {
	var orphan bool
	var timeout time.Duration
	cmd := in.cacheCommand(&cobra.Command{
		Use:   "rm KEY... [--orphan] [--cache NAME]",
		Short: "Remove cache entries (on the master only)",
		Long: `Remove the entries with these keys. A key that does not exist is an error, and
the other keys are removed all the same. With several keys, JSON and YAML have
a list of those that were removed.`,
		Args: cobra.MinimumNArgs(1),
	}, func(cmd *cobra.Command, c *adminclient.Client, name string, _ admin.CacheStats) error {
		remove := func(key string) error { return c.CacheRemove(cmd.Context(), name, key, orphan, timeout) }
		keys := cmd.Flags().Args()
		if len(keys) == 1 {
			return in.printWritten(name, keys[0], remove(keys[0]))
		}
		return in.removeAll(name, keys, remove)
	})

	cmd.Flags().BoolVar(&orphan, "orphan", false,
		"delete the orphans of KEY, which only former masters had, and keep the entry")
	cli.TimeoutFlag(cmd, &timeout, writeTimeoutHelp)
	return cmd
}

// removeAll removes several keys. It goes on after a missing key, and stops at any other error.
func (in *Inspector) removeAll(cache string, keys []string, remove func(key string) error) error {
	if slices.Contains(keys, "") {
		return cli.UsageError("a key is empty, so nothing was removed", "")
	}

	keys = slices.Compact(slices.Sorted(slices.Values(keys)))
	removed := []writeResult{}
	var failed error
	for _, key := range keys {
		err := remove(key)
		if err == nil {
			removed = append(removed, writtenKey(cache, key))
			continue
		}

		failed = errors.Join(err, failed) // the last error comes first, because it decides the exit code
		if admin.KindOf(err) != admin.KindUnknown {
			break
		}
	}

	if failed != nil {
		failed = fmt.Errorf("%w\n%d of %d keys were removed", failed, len(removed), len(keys))
	}
	return errors.Join(failed, in.Print(removed, func(*screen.Page) {}))
}

// writeResult is the output of a write or a removal.
type writeResult struct {
	Cache       string `json:"cache"`
	Key         string `json:"key"`
	KeyEncoding string `json:"keyEncoding,omitempty"`
}

func writtenKey(cache, key string) writeResult {
	e := cacheentry.DescribeEntry(key, nil, false)
	return writeResult{cache, e.Key, e.KeyEncoding}
}

// printWritten prints the result of a cache write if the output format is JSON or YAML. By default it prints
// nothing, so that scripts that write to the cache do not clutter their logs.
func (in *Inspector) printWritten(cache, key string, err error) error {
	if err != nil {
		return err
	}
	return in.Print(writtenKey(cache, key), func(*screen.Page) {})
}
