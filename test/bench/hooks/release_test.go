//go:build linux

package hooks

import (
	"flag"
	"path/filepath"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/lab"
)

var release = flag.String("release", "", "a folder with the source of a release for TestRelease; empty skips it")

// TestRelease compares the rate of Deliver with that of an earlier release. Unlike -baseline, it replaces the program's
// library as well as the instances.
func TestRelease(t *testing.T) {
	if !*measure || *release == "" {
		t.Skip("needs -measure and -release")
	}
	needDisk(t)

	dir := t.TempDir()
	earlier := cluster{
		role:    "bench-command",
		program: filepath.Join(dir, "interlok-ha"),
		service: filepath.Join(dir, "hooks.test"),
	}
	lab.Do(t, *release, "go", "build", "-trimpath", "-o", earlier.program, "./cmd/interlok-ha")
	lab.Do(t, *release, "go", "test", "-C", "test/bench", "-c", "-o", earlier.service, "./hooks")

	runContests(t, []contest{{"release", []int{1, 64}, []*contestant{
		row(earlier.start(t), "`Deliver` of the release", useDeliver, 1),
		row(cluster{role: "bench-command"}.start(t), "`Deliver` of this source", useDeliver, 1),
	}}})
}
