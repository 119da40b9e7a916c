package cache_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// openLoneMaster returns the default cache of a master without slaves.
func openLoneMaster(t testing.TB) (*cache.Cache, *cache.Named) {
	c, err := cache.Open(cache.Config{Cluster: "read", Name: "a", Bind: netip.MustParseAddrPort("127.0.0.1:0")})
	noError(t, err)
	var running sync.WaitGroup
	ctx := t.Context() // A testing.F panics if this is called after the fuzzing has begun.
	running.Go(func() { _ = c.Run(ctx) })
	t.Cleanup(running.Wait)
	noError(t, c.Promote(cache.Reign{Epoch: 1, Instance: c.Instance()}))
	n, err := c.Named(cache.DefaultName)
	noError(t, err)
	return c, n
}

func noError(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// backupAndCopy returns a backup and a cache.copy with the entries a=1, and b=2 in flight.
func backupAndCopy(t testing.TB) map[string][]byte {
	c, n := openLoneMaster(t)
	noError(t, errors.Join(n.Put(t.Context(), "a", []byte("1")), n.PutInFlight(t.Context(), "b", []byte("2"))))
	var backup bytes.Buffer
	noError(t, c.Internal().Backup(t.Context(), &backup, 1))
	r, err := cache.NewBackupReader(bytes.NewReader(backup.Bytes()))
	noError(t, err)
	dir := t.TempDir()
	noError(t, r.Restore(cache.Config{Cluster: "read", Dir: dir}, 2))
	copied, err := os.ReadFile(filepath.Join(dir, "cache.copy"))
	noError(t, err)
	return map[string][]byte{"backup": backup.Bytes(), "copy": copied}
}

// readContent stores content in a folder, and returns the entries that ReadFile finds in it.
func readContent(t testing.TB, dir string, content []byte) (string, cache.FileInfo, error) {
	noError(t, os.WriteFile(filepath.Join(dir, "file"), content, 0o600))
	file, err := os.Open(filepath.Join(dir, "file"))
	noError(t, err)
	defer func() { _ = file.Close() }()
	var seen []string
	info, err := cache.ReadFile(file, func(_ string, e *cache.Entry, _ bool) {
		seen = append(seen, fmt.Sprintf("%s=%s %v", e.Key, e.Value, e.InFlight))
	})
	slices.Sort(seen)
	return strings.Join(seen, ", "), info, err
}

// ReadFile reads a whole backup or cache.copy, and rejects one that is cut off or damaged at any byte.
func TestReadFileReturnsAllEntriesOrAnError(t *testing.T) {
	system.MostlyWaits(t)
	const want = "a=1 false, b=2 true" // Each entry is followed by whether it is in flight.
	dir := t.TempDir()
	for name, whole := range backupAndCopy(t) {
		if got, info, err := readContent(t, dir, whole); got != want || err != nil || info.Torn {
			t.Fatalf("%s: read %q, %+v, %v, want %q and no torn write", name, got, info, err, want)
		}

		for i := 0; i < len(whole); i += system.Count(5, 1) {
			if _, _, err := readContent(t, dir, whole[:i]); err == nil {
				t.Errorf("%s: the first %d of %d bytes are accepted", name, i, len(whole))
			}

			// ReadFile accepts the copy of any cluster, so it cannot notice damage to the cluster's tag.
			flipped := bytes.Clone(whole)
			flipped[i] ^= 0x10
			isClusterTag := name == "copy" && i >= 8 && i < 16
			if _, _, err := readContent(t, dir, flipped); err == nil && !isClusterTag {
				t.Errorf("%s: damage at byte %d is accepted", name, i)
			}
		}
	}
}

func TestReadFileReportsATornWriteButNotPreallocatedSpace(t *testing.T) {
	whole := backupAndCopy(t)["copy"]
	preallocated := string(make([]byte, 4096))
	partOfAFrame := string(whole[16:40])

	for tail, torn := range map[string]bool{preallocated: false, partOfAFrame: true} {
		t.Run(fmt.Sprint("torn=", torn), func(t *testing.T) {
			got, info, err := readContent(t, t.TempDir(), slices.Concat(whole, []byte(tail)))
			if got == "" || err != nil || info.Torn != torn {
				t.Errorf("ReadFile = %q, %+v, %v, want the entries, Torn %v and no error", got, info, err, torn)
			}
		})
	}
}

func TestReadFileAcceptsACopyThatItsInstanceIsWriting(t *testing.T) {
	dir := t.TempDir()
	bind := netip.MustParseAddrPort("127.0.0.1:0")
	c, err := cache.Open(cache.Config{Cluster: "read", Name: "a", Dir: dir, Bind: bind})
	noError(t, err)

	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	running.Go(func() { _ = c.Run(ctx) })
	noError(t, c.Promote(cache.Reign{Epoch: 1, Instance: c.Instance()}))
	n, err := c.Named(cache.DefaultName)
	noError(t, err)

	// Without a slave, HeldOrAlone returns when the write is in the file.
	write := func() error {
		at, err := n.Write(ctx, "a", []byte("1"), false)
		return errors.Join(err, c.HeldOrAlone(ctx, at))
	}
	noError(t, write())

	// Read the file again and again during further writes.
	written := make(chan error, 1)
	running.Go(func() {
		var err error
		for i := 0; i < system.Count(40, 200) && err == nil; i++ {
			err = write()
		}
		written <- err
	})
	for len(written) == 0 {
		file, err := os.Open(filepath.Join(dir, "cache.copy"))
		noError(t, err)
		_, err = cache.ReadFile(file, func(string, *cache.Entry, bool) {})
		noError(t, errors.Join(err, file.Close()))
	}
	noError(t, <-written)
}

func FuzzReadFile(f *testing.F) {
	for _, content := range backupAndCopy(f) {
		f.Add(content)
	}
	dir := f.TempDir()
	f.Fuzz(func(t *testing.T, content []byte) {
		if got, info, err := readContent(t, dir, content); err == nil && got != "" && len(info.Caches) == 0 {
			t.Errorf("the entries %q belong to no cache", got)
		}
	})
}

// Blocks divides the entries into blocks, each with a version. A put or a removal changes the version of its own block
// only.
func TestOnlyChangedBlocksGetNewVersions(t *testing.T) {
	_, n := openLoneMaster(t)
	wantSizes := map[string]int{}
	for i := range 1000 {
		key := fmt.Sprint(i)
		wantSizes[key] = 1
		if i >= 995 {
			wantSizes[key] = 600 << 10 // these values do not fit into one batch
		}
		noError(t, n.Put(t.Context(), key, make([]byte, wantSizes[key])))
	}

	// The blocks together have each entry once.
	before := n.Blocks()
	gotSizes := map[string]int{}
	blockOf := map[string]int{}
	for i := range before.Versions {
		before.Walk(i, nil, func(e *cache.Entry) {
			gotSizes[e.Key] += len(e.Value)
			blockOf[e.Key] = i
		})
	}
	if !maps.Equal(gotSizes, wantSizes) {
		t.Fatalf("the blocks have %d entries, want %d, each once and whole", len(gotSizes), len(wantSizes))
	}

	noError(t, errors.Join(n.Put(t.Context(), "300", nil), n.Remove(t.Context(), "600")))
	for i, version := range n.Blocks().Versions {
		if changed := i == blockOf["300"] || i == blockOf["600"]; (version != before.Versions[i]) != changed {
			t.Errorf("block %d went from version %d to %d, want a change: %v", i, before.Versions[i], version, changed)
		}
	}
}

// A run of a workflow is an entry whose key begins with flow/NAME/. So the keys with c and d are no runs.
func TestWorkflowIsListedWhileItHasRuns(t *testing.T) {
	_, n := openLoneMaster(t)
	for _, key := range []string{"flow/a/1", "flow/a/1", "flow/b/1", "flow/b/2/3", "flow/c", "flow-part/1/d/1"} {
		noError(t, n.Put(t.Context(), key, nil))
	}

	// Workflow a loses its only run, which was written twice. Workflow b keeps one of two.
	noError(t, errors.Join(n.Remove(t.Context(), "flow/a/1"), n.Remove(t.Context(), "flow/b/1")))
	if got := n.RunWorkflows(); !slices.Equal(got, []string{"b"}) {
		t.Errorf("RunWorkflows = %q, want only b", got)
	}
}
