//go:build linux

package e2e

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/internal/admin/cacheentry"
	"github.com/interlok-ha/interlok-ha/mirror"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// cacheImport runs cache import on the instance a, and returns what it printed.
func cacheImport(c *lab.Cluster, input []byte) (string, error) {
	cmd := exec.Command(lab.Binary(), "cache", "import", "--socket", c.Socket("a"))
	cmd.Stdin = bytes.NewReader(input)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// An import skips empty lines, and names the line of an error. A watch from an earlier listing sees what it wrote.
func TestImportAndWatch(t *testing.T) {
	c := lab.New(t, lab.Fast...)
	c.Start("a")
	c.Settled(soon)
	client := adminclient.New(c.Socket("a"))
	listing, err := client.CacheList(t.Context(), admin.DefaultCache, admin.CacheQuery{})
	if err != nil {
		t.Fatal(err)
	}
	const line = `{"cache":"FAILOVER_CACHE","key":"k","value":"v"}`
	for input, want := range map[string]string{
		"\ufeff" + line + "\r\n\n \n":            "1 entry written",
		"\n" + line + "\n\n{\n":                  "line 4: ",
		line + "\n" + strings.Repeat("x", 8<<20): "line 2: it has more than 7.0 MiB",
	} {
		if out, err := cacheImport(c, []byte(input)); !strings.Contains(out, want) || (err != nil) != (want[0] == 'l') {
			t.Errorf("%.60q: %v: %s", input, err, out)
		}
	}
	for position, want := range map[string]string{listing.Position: admin.OpPut, "99-1": admin.OpCut} {
		for change, err := range client.CacheWatch(t.Context(), admin.DefaultCache, position, "") {
			if err != nil || change.Op != want {
				t.Errorf("the watch from %q begins with %+v, %v", position, change, err)
			}
			break
		}
	}
}

func TestImportReportsEvictions(t *testing.T) {
	evicting := []string{
		"failover.cache.max.entries=1", "failover.cache.eternal=false", "failover.cache.time.to.live=1h",
	}
	c := lab.New(t, append(evicting, lab.Fast...)...)
	c.Settled(soon, c.Start("a"))
	for _, key := range []string{"first", "second", "third"} {
		out, err := cacheImport(c, fmt.Appendf(nil, `{"cache":"FAILOVER_CACHE","key":%q,"value":"v"}`, key))
		warns := strings.Contains(out, "evicted 1 entry; to keep all, raise failover.cache.max.entries")
		if err != nil || warns == (key == "first") {
			t.Errorf("the %s import: %v: %s", key, err, out)
		}
	}
}

// The import of a cache.aside restores what was lost, and undoes nothing that has happened since.
func TestImportAside(t *testing.T) {
	c := lab.New(t, lab.Fast...)
	a := c.Start("a")
	c.Settled(soon)
	file := filepath.Join(c.StateDir("a"), "cache.copy")
	read := func() []byte { b, _ := os.ReadFile(file); return b }
	put := func(value string, keys ...string) {
		for _, key := range keys {
			c.Do("cache", "put", key, value)
		}
		lab.Wait(t, value+" is on disk", soon, func() bool { return bytes.Count(read(), []byte(value)) >= len(keys) })
	}
	put("value-old", "finished", "updated", "overtaken", "removed-since", "removed-before")
	put("value-damaged", "filler")
	c.Do("cache", "rm", "removed-before")
	put("value-lost", "updated", "overtaken", "removed-since", "created")
	a.Signal(syscall.SIGTERM)
	a.Exit(soon)
	damaged := bytes.ReplaceAll(read(), []byte("value-damaged"), []byte("value-DAMAGED"))
	if err := os.WriteFile(file, damaged, 0o600); err != nil {
		t.Fatal(err)
	}
	c.Settled(soon, c.Start("a"))
	c.Do("cache", "put", "overtaken", "value-new")
	c.Do("cache", "rm", "finished")
	c.Do("cache", "rm", "removed-since")
	if out, err := cacheImport(c, damaged); err != nil || strings.Contains(out, "shares no term") {
		t.Fatalf("the import gives the error %v, want none and no warning about terms:\n%s", err, out)
	}
	unreadable := bytes.Clone(damaged)
	unreadable[20] ^= 1
	if out, err := cacheImport(c, unreadable); err == nil || !strings.Contains(out, "delete it") {
		t.Error("damaged near its start:", err, out)
	}
	other := lab.New(t, lab.Fast...)
	other.Settled(soon, other.Start("a"))
	if out, err := cacheImport(other, damaged); err != nil || !strings.Contains(out, "shares no term") {
		t.Error("into another cluster:", err, out)
	}
	export := c.Do("cache", "export")
	want := map[string]string{"updated": "value-lost", "created": "value-lost", "overtaken": "value-new"}
	for key, value := range want {
		entry := fmt.Sprintf(`"key":%q,"inFlight":false,"value":%q`, key, value)
		if !strings.Contains(export, entry) || strings.Count(export, `"key"`) != len(want) {
			t.Errorf("the cache lacks %s, or has other keys than %v:\n%s", entry, want, export)
		}
	}
}

// The import of a cache.aside follows a message to its alternate key and back. The puts are those that a program with
// package ha makes when an entry needs the key of a message.
func TestImportAsideFollowsAMessage(t *testing.T) {
	const side = "\x1fmessage"
	c := lab.New(t, lab.Fast...)
	a := c.Start("a")
	c.Settled(soon)
	file := filepath.Join(c.StateDir("a"), "cache.copy")
	read := func() []byte { b, _ := os.ReadFile(file); return b }

	// A plain put onto a message is refused, so the test writes as an import does.
	write := func(key string, value []byte, inFlight bool) {
		entry := cache.Entry{Key: key, Value: value, InFlight: inFlight}
		line, err := json.Marshal(cacheentry.NewCacheLine(admin.DefaultCache, &entry))
		if err == nil {
			_, err = cacheImport(c, append(line, '\n'))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	report := func(key string, state mirror.State) {
		value, _ := mirror.Message{ID: strings.TrimSuffix(key, side), State: state}.MarshalBinary() // It is valid.
		write(key, value, state == mirror.InFlight)
	}
	put := func(key, value string) {
		write(key, []byte(value), false)
		lab.Wait(t, value+" is on disk", soon, func() bool { return bytes.Contains(read(), []byte(value)) })
	}
	report("moved-before", mirror.InFlight)
	report("moved-since", mirror.InFlight)
	put("first", "value-kept")
	put("filler", "value-damaged")
	report("moved-since", mirror.Done)
	report("moved-before"+side, mirror.InFlight)
	put("moved-before", "value-lost")
	a.Signal(syscall.SIGTERM)
	a.Exit(soon)
	damaged := bytes.ReplaceAll(read(), []byte("value-damaged"), []byte("value-DAMAGED"))
	if err := os.WriteFile(file, damaged, 0o600); err != nil {
		t.Fatal(err)
	}
	c.Settled(soon, c.Start("a"))
	report("moved-before", mirror.Done)
	report("moved-since"+side, mirror.InFlight)
	put("moved-since", "value-new")
	if out, err := cacheImport(c, damaged); err != nil {
		t.Fatalf("the import gives the error %v, want none:\n%s", err, out)
	}
	export := c.Do("cache", "export")
	if strings.Contains(export, `"inFlight":true`) || !strings.Contains(export, "value-new") {
		t.Errorf("finished work is in flight, or a newer entry is gone:\n%s", export)
	}
}
