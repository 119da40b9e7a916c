//go:build linux

package stored

import (
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/lab"
)

// recordings returns the paths of the recorded files that match a pattern in the folder of any release.
func recordings(t *testing.T, pattern string) []string {
	t.Helper()
	paths := must(filepath.Glob(filepath.Join("testdata", "*", pattern)))
	if len(paths) == 0 {
		t.Fatalf("no recording has %s", pattern)
	}
	return paths
}

// releaseOf returns the release that has left a recorded file.
func releaseOf(path string) string { return filepath.Base(filepath.Dir(path)) }

// A recording is what a release has left of one cluster.
type recording struct {
	release, name string
	listing       // The intended differences have been applied to it.
}

func (r recording) archive() string { return filepath.Join("testdata", r.release, r.name+".tar.gz") }

func (r recording) master() string { return r.of("master")[0] }

// clusters returns the recordings of all clusters.
func clusters(t *testing.T) (all []recording) {
	t.Helper()

	// A master waits a minute before it looks for a child's lost end, so the recordings that need repairs come first.
	first := recordings(t, "after-*.txt")
	for _, path := range append(first, without(recordings(t, "*.txt"), first)...) {
		r := recording{release: releaseOf(path), name: strings.TrimSuffix(filepath.Base(path), ".txt")}
		r.listing = differences[r.release+"/"+r.name].applyTo(readListing(t, path))
		all = append(all, r)
	}
	return all
}

func (r recording) epoch() uint64 { return must(strconv.ParseUint(r.of("epoch")[0], 10, 64)) }

// unpack puts the recorded files into a folder.
func (r recording) unpack(t *testing.T, dir string) {
	t.Helper()
	lab.Do(t, ".", "tar", "--extract", "--no-same-owner", "--file", r.archive(), "--directory", dir)
}
