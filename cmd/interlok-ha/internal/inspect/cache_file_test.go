package inspect

import (
	"bytes"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/screen"
	"github.com/interlok-ha/interlok-ha/mirror"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// writeBackup returns the path of a backup with 150 plain entries, a cancelled message, and one in flight.
func writeBackup(t *testing.T) string {
	c, err := cache.Open(cache.Config{Cluster: "file", Name: "a", Bind: netip.MustParseAddrPort("127.0.0.1:0")})
	must(t, err)
	var running sync.WaitGroup
	running.Go(func() { _ = c.Run(t.Context()) })
	t.Cleanup(running.Wait)
	must(t, c.Promote(cache.Reign{Epoch: 1, Instance: c.Instance()}))
	n, err := c.Named(cache.DefaultName)
	must(t, err)
	for i := range 150 {
		must(t, n.Put(t.Context(), fmt.Sprintf("stock/%03d", 149-i), fmt.Append(nil, 149-i)))
	}
	for _, m := range []mirror.Message{
		{ID: "o-1", State: mirror.Failed, Error: mirror.ErrCancelled.Error()},
		{ID: "o-2", State: mirror.InFlight},
	} {
		value, _ := m.MarshalBinary()
		_, err := n.Write(t.Context(), m.ID, value, m.State == mirror.InFlight)
		must(t, err)
	}
	var backup bytes.Buffer
	must(t, c.Internal().Backup(t.Context(), &backup, 1))
	path := filepath.Join(t.TempDir(), "backup")
	must(t, os.WriteFile(path, backup.Bytes(), 0o400))
	return path
}

func TestFileIsReadWithoutAnInstance(t *testing.T) {
	path := writeBackup(t)
	for _, tt := range []struct{ format, args, stdout, stderr string }{
		{"table", "ls --prefix o-", `^KEY.*\no-1 +cancelled .*\no-2 +in-flight .*\n$`, "152 entries, 1 in flight"},
		{"table", "in-flight", `^KEY.*\no-2 .*\n$`, "as of "},
		{"table", "ls --after stock/007 --limit 2", `^KEY.*\nstock/008 .*\nstock/009 .*\n$`, "--after stock/009,"},
		{"table", "get stock/012", `^12$`, `^$`},
		{"json", "ls", `"next": "stock/097"`, "^100 shown.*--all\n$"},
		{"json", "ls --limit 100", `"next": "stock/097"`, `^$`},
		{"json", "ls --all", `(?s)stock/149.*"next": ""`, `^$`},
		{"json", "ls --state failed", `"state": "failed"`, `^$`},
		{"table", "get none", `^$`, `no entry "none"`},
		{"table", "ls --cache none", `^$`, `no cache is named "none"`},
		{"table", "ls --state lost", `^$`, "the state must be"},
		{"table", "ls --file .", `^$`, "not a regular file"},
		{"table", "ls --file cache.go", `^$`, "read cache.go: this is neither a backup nor"},
	} {
		var stdout, stderr strings.Builder
		in := Inspector{
			Printer:         &screen.Printer{Out: &stdout, Err: &stderr, Format: tt.format, Getenv: os.Getenv},
			InstanceCommand: connectTo(nil),
		}
		cmd := in.CacheCmd()
		cmd.SetArgs(slices.Insert(strings.Fields(tt.args), 1, "--file", path))
		cmd.SetErr(&stderr)
		cmd.SilenceUsage = true
		_ = cmd.Execute() // it prints the error
		for want, got := range map[*string]string{&tt.stdout: stdout.String(), &tt.stderr: stderr.String()} {
			if !regexp.MustCompile(*want).MatchString(got) {
				t.Errorf("%s: %q does not match %s", tt.args, got, *want)
			}
		}
	}
}
