package life

import (
	"bytes"
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/lab"
)

var old = flag.String("old", "", "commit or program for upgrade and released; the default is the latest release")

// runsLatestRelease reports whether an instance runs the program of the flag -old at some time.
func (p plan) runsLatestRelease() bool {
	return p.has("released") || p.plays("upgrade") || p.plays("upgrade-in-place")
}

// buildRelease replaces the commit in the flag -old by its program, if a plan needs that.
func buildRelease(t *testing.T, p plan) {
	if *old == "" {
		*old = strings.TrimSpace(string(must(os.ReadFile("../compat/testdata/latest"))))
	}
	if _, err := os.Stat(*old); err == nil || !p.runsLatestRelease() {
		return
	}

	source := lab.Source(t, *old)
	lab.Do(t, source, "go", "build", "-trimpath", "-o", "built", "./cmd/interlok-ha")
	*old = source + "/built"
}

// upgrade puts the instances back to the latest release one at a time, and upgrades them again.
func (l *life) upgrade(first *host) {
	l.goBack(first)
	l.rollOut(l.program, first)
}

func (l *life) rollOut(program string, first *host) {
	rolling((*life).person, func(_ *life, h *host) { h.nextProgram = program })(l, first)
}

// goBack puts the instances back to the latest release one at a time.
//
// UPGRADE(0.13.0): That release cannot read today's cache.copy. So each machine lacks its copy for a moment, and the
// faults have to wait, as they do beside a lost disk.
func (l *life) goBack(first *host) {
	later := l.waiting
	l.waiting = nil
	rolling((*life).replaceCopy, func(_ *life, h *host) { h.nextProgram = *old })(l, first)
	l.waiting = later
}

// replaceCopy waits until an instance that has gone back has written the master's cache to its disk. It then removes
// the file that the instance has set aside, which ends the problem "disk".
func (l *life) replaceCopy(h *host) {
	l.person(h)

	states := h.disk()
	if h.machine != nil {
		states = h.root() + "/var/lib"
	}

	// A host can have further state directories, which its instance does not use.
	files := func(name string) []string { return must(filepath.Glob(states + "/interlok-ha/*/*/" + name)) }
	l.await("back", func() string {
		copies := files("cache.copy")
		isDone := len(copies) == 0 || slices.ContainsFunc(copies, hasFormat1)
		return unless(isDone, "%s has not replaced its cache.copy", h.name)
	})

	for _, file := range files("cache.aside") {
		check(os.RemoveAll(file)) // A link to its directory can list it twice.
	}
}

func hasFormat1(file string) bool {
	b, _ := os.ReadFile(file) // A file that has vanished has no format.
	return bytes.HasPrefix(b, []byte("ILHCOPY1"))
}
