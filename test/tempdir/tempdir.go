// Package tempdir keeps the folders of t.TempDir in memory during a plain `go test`, so that syncs take no time. System
// tests, thorough runs and benchmarks use the disk.
package tempdir

import (
	"os"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/cache/fileio"
	"github.com/interlok-ha/interlok-ha/test/effort"
	"github.com/interlok-ha/interlok-ha/test/system"
)

const (
	memory = "/dev/shm"
	room   = 1 << 30 // Containers often have only 64 MiB there, which some tests would fill.
)

// KeepInMemory makes t.TempDir create its folders in /dev/shm, and returns a function that removes them. Call it in
// TestMain. It does nothing if /dev/shm is missing or has less than 1 GiB free, or if GOTMPDIR is set.
func KeepInMemory() (remove func()) {
	measures := func(arg string) bool { return strings.HasPrefix(arg, "-test.bench") }
	isPlain := !system.Wanted() && !effort.Thorough() && !slices.ContainsFunc(os.Args, measures)
	if free, _ := fileio.FreeSpace(memory); !isPlain || free < room || os.Getenv("GOTMPDIR") != "" {
		return func() {}
	}

	dir, err := os.MkdirTemp(memory, "interlok-ha-test")
	if err != nil {
		return func() {}
	}
	_ = os.Chmod(dir, 0o755)       // Some tests change their user.
	_ = os.Setenv("GOTMPDIR", dir) // The name and the value are valid.
	return func() { _ = os.RemoveAll(dir) }
}
