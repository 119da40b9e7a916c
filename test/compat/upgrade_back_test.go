//go:build linux

package compat

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// UPGRADE(0.13.0): That release cannot read today's cache.copy. This file has the steps of docs/upgrade.md for going
// back to it.

// goBack gives one instance the release, which has to copy the cache from its peers. It then ends the problem "disk".
func (f *fleet) goBack(old, name string) {
	f.t.Helper()
	f.restart(old, name)
	f.running[name].WaitStatus("the problem disk", time.Minute, hasProblem(admin.ProblemDisk))
	f.verify(name)

	check(os.Remove(filepath.Join(f.StateDir(name), "cache.aside")))
	f.running[name].WaitStatus("no problem", time.Minute, func(s admin.Status) bool { return len(s.Problems) == 0 })
}

// goBackByBackup gives all instances the release at once. They run no service, so nothing is written after the backup.
func (f *fleet) goBackByBackup(old string, names ...string) {
	f.t.Helper()
	backup := filepath.Join(f.t.TempDir(), "backup")
	f.do(f.master(), "backup", backup)
	f.stop(names...)

	restore(f.t, f.Cluster, old, backup, names...)

	// Two empty instances could found another cluster, so each starts when the one before it has the entries.
	first := min(2, len(names))
	f.restart(old, names[:first]...)
	for _, name := range names[first:] {
		f.restart(old, name)
	}
}

// changeAlone upgrades the only instance, or takes it back to the release.
func (f *fleet) changeAlone(program string) {
	f.t.Helper()
	if program == lab.Binary() {
		f.restart(program, "a")
	} else {
		f.goBackByBackup(program, "a")
	}
}

// goBack gives the trial's stopped instance the release. An instance without the user's program takes the backup.
func (r *trial) goBack(old string) {
	r.t.Helper()
	r.instance = r.cluster.Run(lab.Run{Name: "a", Program: []string{r.binary, "run"}})
	r.instance.WaitState(admin.StateMaster, time.Minute)
	r.do("backup", r.path("backup"))
	r.end(syscall.SIGTERM)

	restore(r.t, r.cluster, old, r.path("backup"), "a")
	r.binary = old
}

// restore moves the state directories of stopped instances away, and restores a backup for the first of them.
func restore(t testing.TB, c *lab.Cluster, program, backup string, names ...string) {
	t.Helper()
	away := t.TempDir()
	for _, name := range names {
		lab.Do(t, c.Dir, "mv", c.StateDir(name), away)
	}

	lab.Do(t, c.Dir, program, "restore", backup, "--cluster", c.Name, "--name", names[0],
		"--set", "failover.quorum=1", "--set", "failover.state.dir="+c.StateDir(names[0]))
}

func hasProblem(code string) func(admin.Status) bool {
	return func(s admin.Status) bool {
		return slices.ContainsFunc(s.Problems, func(p admin.Finding) bool { return p.Code == code })
	}
}

// fill stores an entry and an unfinished delivery, and returns all entries and that delivery. It also stores a run
// that is large enough for the file to have a patch.
func (f *fleet) fill() (entries []string, begun sale) {
	f.t.Helper()
	master := f.master()
	f.do(master, "cache", "put", "kept", "value")
	f.do(master, "messages", "start", "board", "large", `"`+strings.Repeat("x", 4000)+`"`)
	f.do(master, "messages", "cancel", "large")
	begun = deliver(f.t, f.Socket(master), "orders", "o-1", "crashes")
	return f.entries(master), begun
}

// finish expects that the delivery of fill goes on with its second effect.
func (f *fleet) finish(begun sale) {
	f.t.Helper()
	want := sale{ship: begun.ship, receipt: begun.receipt, end: "done"}
	if got := deliver(f.t, f.Socket(f.master()), "orders", "o-1", "works"); got != want {
		f.t.Errorf("the unfinished delivery gives %+v, want %+v", got, want)
	}
}

// During maintenance the master takes its role back, although it starts with an empty copy.
func TestMasterThatGoesBackCopiesFromItsSlave(t *testing.T) {
	old := releasedProgram(t)
	t.Parallel()

	for name, quorum := range map[string]int{"with a quorum": 2, "without a quorum": 0} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFleet(t, quorum)
			f.restart(lab.Binary(), "a", "b", "c")
			stored, begun := f.fill()

			master := f.master()
			f.do(master, "maintenance", "on")
			f.restart(old, master)
			f.expectEntries(stored)
			f.finish(begun)
		})
	}
}

func TestWholeClusterGoesBackByABackup(t *testing.T) {
	old := releasedProgram(t)
	t.Parallel()

	f := newFleet(t, 2)
	f.restart(lab.Binary(), "a", "b", "c")
	stored, begun := f.fill()

	f.goBackByBackup(old, "a", "b", "c")
	f.expectEntries(stored)

	f.rollOut(lab.Binary(), func() { f.expectEntries(stored) })
	f.finish(begun)
}

// An operator has skipped the steps, so no instance can read its file. Each has to raise an alarm and to keep that
// file, from which today's code recovers the entries.
func TestGoingBackWithoutACopyIsLoudAndCanBeUndone(t *testing.T) {
	old := releasedProgram(t)
	t.Parallel()

	for quorum, names := range map[int][]string{1: {"a"}, 2: {"a", "b", "c"}} {
		t.Run(strings.Join(names, ""), func(t *testing.T) {
			t.Parallel()
			f := newFleet(t, quorum)
			f.restart(lab.Binary(), names...)
			stored, begun := f.fill()
			f.stop(names...)
			file := must(os.ReadFile(filepath.Join(f.StateDir("a"), "cache.copy")))

			f.restart(old, names...)
			for _, i := range f.running {
				i.WaitStatus("the problem disk", time.Minute, hasProblem(admin.ProblemDisk))
			}
			f.running[f.master()].WaitStatus("the loss", time.Minute, hasProblem(admin.ProblemEntriesLost))

			aside := filepath.Join(f.StateDir("a"), "cache.aside")
			if !bytes.Equal(must(os.ReadFile(aside)), file) {
				t.Fatal("cache.aside differs from the file that today's code has left")
			}

			f.restart(lab.Binary(), names...)
			const command = `"$0" cache import --socket "$1" <"$2"`
			lab.Do(t, f.Dir, "sh", "-c", command, lab.Binary(), f.Socket(f.master()), aside)
			if got := f.entries(f.master()); len(got) != len(stored) {
				t.Fatalf("the import has restored %q, want %q", got, stored)
			}
			f.finish(begun)
		})
	}
}
