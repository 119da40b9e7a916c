package life

import (
	"encoding/json"
	"flag"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/lab"
)

var (
	old    = flag.String("old", "", "commit or program for upgrade and released; the default is the latest release")
	oldest = flag.String("oldest", "276abd0", "commit or program for upgrade-oldest")
)

// runsLatestRelease reports whether an instance runs the program of the flag -old at some time.
func (p plan) runsLatestRelease() bool {
	return p.has("released") || p.plays("upgrade") || p.plays("upgrade-in-place")
}

// buildReleases replaces the commits in the flags by their programs, as far as a plan needs them.
func buildReleases(t *testing.T, p plan) {
	build := func(release *string) {
		if _, err := os.Stat(*release); err != nil {
			source := lab.Source(t, *release)
			lab.Do(t, source, "go", "build", "-trimpath", "-o", "built", "./cmd/interlok-ha")
			*release = source + "/built"
		}
	}
	if *old == "" {
		*old = strings.TrimSpace(string(must(os.ReadFile("../compat/testdata/latest"))))
	}
	if p.runsLatestRelease() {
		build(old)
	}
	if p.plays("upgrade-oldest") {
		build(oldest)
	}
}

var shownSettings sync.Map // the output of config show, by program

// accepts reports whether a program has a setting.
func accepts(program, key string) bool {
	text, ok := shownSettings.Load(program)
	if !ok {
		text = string(must(exec.Command(program, "config", "show").Output()))
		shownSettings.Store(program, text)
	}
	return strings.Contains(text.(string), "failover."+key+" ")
}

// upgrade puts the instances back to an earlier release one at a time, and upgrades them again.
func upgrade(release *string) func(*life, *host) {
	return func(l *life, first *host) {
		l.mayLose = release == oldest && len(l.waiting) > 0 // that release commits in memory
		l.rollOut(*release, first)
		l.rollOut(l.program, first)
	}
}

func (l *life) rollOut(program string, first *host) {
	rolling((*life).person, func(_ *life, h *host) {
		if h.program == *oldest && l.mayLose && h.loggedPossibleLoss() {
			l.warned = true
		}
		h.nextProgram = program
	})(l, first)
}

// loggedPossibleLoss reports whether the log warns of a possible loss. Release 0.1.0 does not show that in its status.
func (h *host) loggedPossibleLoss() bool {
	return strings.Contains(string(must(os.ReadFile(h.log.Name()))), "Acknowledged records of the cache may be lost")
}

var advisedID = regexp.MustCompile(`failover\.cluster\.id = (\S+)`)

// leaveRelease upgrades a cluster that the latest release has set up, and then adds the id that status advises.
func (l *life) leaveRelease(first *host) {
	l.rollOut(l.program, first)
	if !l.storesMembers() || first.setting("cluster.id") != "" { // from 0.3.0 on, init writes the id
		return
	}
	l.await("honest", func() string {
		for _, h := range l.hosts {
			if found := advisedID.FindSubmatch(must(json.Marshal(h.status))); found != nil {
				l.id = string(found[1])
			}
		}
		return unless(l.id != "", "no status advises an id")
	})
	l.rollOut(l.program, first)
}

// suitRelease prepares the settings of a host for the program that it starts next. Release 0.2.0 refuses
// failover.cluster.id and failover.cluster.founded.
func (l *life) suitRelease(h *host) {
	switch id := h.setting("cluster.id"); {
	case !accepts(h.nextProgram, "cluster.id"):
		if id != "" {
			l.id = id
			h.set("cluster.id", nil)
			h.set("cluster.founded", nil)
		}
	case id == "" && l.id != "":
		h.set("cluster.id", l.id)
	}
}
