//go:build linux

package compat

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/lab"
)

// No peer has a copy while all instances change at once, so the release has to read the files of today's code.
func TestWholeClusterGoesBackAtOnce(t *testing.T) {
	old := releasedProgram(t)
	t.Parallel()

	names := []string{"a", "b", "c"}
	f := newFleet(t, 2)
	f.restart(lab.Binary(), names...)

	// The run is large enough for the file to have a patch.
	master := f.master()
	f.do(master, "cache", "put", "kept", "value")
	f.do(master, "messages", "start", "board", "large", `"`+strings.Repeat("x", 4000)+`"`)
	f.do(master, "messages", "cancel", "large")
	begun := f.deliver(master, "orders", "o-1", "crashes")
	stored := f.entries(master)

	f.stop(names...)
	f.restart(old, names...)
	f.expectEntries(stored)
	for _, name := range names {
		if _, err := os.Stat(filepath.Join(f.StateDir(name), "cache.aside")); err == nil {
			t.Errorf("%s has set its cache aside", name)
		}
	}

	want := sale{ship: begun.ship, receipt: begun.receipt, end: "done"}
	if got := f.deliver(f.master(), "orders", "o-1", "works"); got != want {
		t.Errorf("the unfinished delivery gives %+v, want %+v", got, want)
	}
}
