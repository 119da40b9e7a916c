package life

import (
	"cmp"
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

// needsReleasedLibrary reports whether a program with durable workflows meets an instance of the latest release.
// Today's libraries refuse that instance, so the program keeps the library of that release, as a user's would.
func (p plan) needsReleasedLibrary() bool {
	return p.runsLatestRelease() && (p.has("workflows") || p.has("python"))
}

// releasedSource is the source of the release, once a plan has needed it. It then also has what was built from it.
var releasedSource string

// buildRelease replaces the commit in the flag -old by its program, if a plan needs that. It also builds the service of
// that release. If the flag names a program, the service is that of the latest release.
func buildRelease(t *testing.T, p plan) {
	if !p.runsLatestRelease() {
		return
	}

	if releasedSource == "" {
		commit := strings.TrimSpace(string(must(os.ReadFile("../compat/testdata/latest"))))
		_, err := os.Stat(*old)
		isProgram := err == nil
		if !isProgram {
			commit = cmp.Or(*old, commit)
		}

		releasedSource = lab.Source(t, commit)
		if !isProgram {
			lab.Do(t, releasedSource, "go", "build", "-trimpath", "-o", "built", "./cmd/interlok-ha")
			*old = releasedSource + "/built"
		}
	}

	if _, err := os.Stat(p.serviceProgram()); err != nil {
		lab.Do(t, releasedSource, "go", "test", "-c", "-vet=off", "-trimpath", "-o", p.serviceProgram(), "./test/life")
	}
}

// serviceProgram returns the program that the instances run as their command or unit.
func (p plan) serviceProgram() string {
	if p.needsReleasedLibrary() {
		return releasedSource + "/service"
	}
	return self
}

// pythonPackage returns the folder that has the package interlok_ha for the service.
func (p plan) pythonPackage() string {
	if p.needsReleasedLibrary() {
		return releasedSource + "/clients/python/src"
	}
	return "../../clients/python/src"
}

// upgrade puts the instances back to the latest release one at a time, and upgrades them again.
func (l *life) upgrade(first *host) {
	l.rollOut(*old, first)
	l.rollOut(l.program, first)
}

func (l *life) rollOut(program string, first *host) {
	rolling((*life).person, func(_ *life, h *host) { h.nextProgram = program })(l, first)
}
