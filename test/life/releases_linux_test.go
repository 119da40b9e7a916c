package life

import (
	"flag"
	"os"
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
	l.rollOut(*old, first)
	l.rollOut(l.program, first)
}

func (l *life) rollOut(program string, first *host) {
	rolling((*life).person, func(_ *life, h *host) { h.nextProgram = program })(l, first)
}
