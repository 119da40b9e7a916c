//go:build linux

package compat

import (
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// fleet is a cluster whose instances can change their program. With a quorum it commits on disk.
type fleet struct {
	*lab.Cluster
	t        *testing.T
	running  map[string]*lab.Instance
	programs map[string]string
}

func newFleet(t *testing.T, quorum int, settings ...string) *fleet {
	// A busy machine keeps a lease of 2 s.
	settings = append(settings, "failover.delay=100ms", "failover.retries=20", "failover.alone.wait=0")
	if quorum > 0 {
		settings = append(settings, fmt.Sprint("failover.quorum=", quorum))
	}
	c := lab.New(t, settings...)
	return &fleet{Cluster: c, t: t, running: map[string]*lab.Instance{}, programs: map[string]string{}}
}

// restart stops the named instances as far as they run, starts them with a program, and waits until all are in sync.
func (f *fleet) restart(program string, names ...string) {
	f.t.Helper()
	for _, name := range names {
		f.stop(name)
		f.start(program, name)
	}
	f.awaitSync()
}

// stop stops the named instances at once, as far as they run.
func (f *fleet) stop(names ...string) {
	f.t.Helper()
	var stopping []*lab.Instance
	for _, name := range names {
		if i := f.running[name]; i != nil {
			i.Signal(syscall.SIGTERM)
			stopping = append(stopping, i)
			delete(f.running, name)
		}
	}

	for _, i := range stopping {
		i.Exit(time.Minute)
	}
}

func (f *fleet) start(program, name string) {
	f.running[name], f.programs[name] = f.Run(lab.Run{Name: name, Program: []string{program, "run"}}), program
}

func (f *fleet) awaitSync() {
	f.t.Helper()
	f.Settled(time.Minute).WaitStatus("all slaves in sync", time.Minute, func(s admin.Status) bool {
		return s.Cache != nil && len(s.Cache.InSync) == len(f.running)-1 && !s.Instance.Starting
	})
}

// verify fails the test unless the copies of all instances are equal. It first waits until the gossip of the named
// instance has found each process. A restarted slave can be in sync before that, but cannot be compared yet.
func (f *fleet) verify(name string) {
	f.t.Helper()
	isUnreached := func(c cachetypes.ComparedCopy) bool { return c.Fault != "" }
	isDamaged := func(c cachetypes.ComparedCopy) bool { return c.FileFault != "" }

	lab.Wait(f.t, name+": a comparison of all copies", time.Minute, func() bool {
		got, err := adminclient.New(f.Socket(name)).CacheVerify(f.t.Context(), cache.DefaultName)
		if err != nil || !got.Equal || slices.ContainsFunc(got.Copies, isDamaged) {
			f.t.Fatalf("the comparison on %s gives %+v and the error %v, want equal and whole copies", name, got, err)
		}
		return len(got.Copies) == len(f.running) && !slices.ContainsFunc(got.Copies, isUnreached)
	})
}

// rollOut restarts one instance at a time, and calls between after each. The master goes first, so that each program
// is the master of the other at some time.
func (f *fleet) rollOut(program string, between func()) {
	f.t.Helper()
	first := f.master()
	others := slices.DeleteFunc(slices.Sorted(maps.Keys(f.running)), func(name string) bool { return name == first })
	for _, name := range append([]string{first}, others...) {
		f.restart(program, name)
		between()
	}
}

func (f *fleet) master() string { return f.Settled(time.Minute).Name }

func (f *fleet) moveMasterTo(name string) {
	f.t.Helper()
	f.awaitSync()
	if master := f.master(); master != name {
		f.handOver(master, name)
		f.awaitSync()
	}
}

// handOver orders a switchover on the master, and does not wait for the service.
func (f *fleet) handOver(master, successor string) {
	f.t.Helper()
	f.do(master, "switchover", "--to", successor, "--no-wait")
}

// do calls a subcommand with the program that the named instance runs.
func (f *fleet) do(name string, args ...string) string {
	f.t.Helper()
	return lab.Do(f.t, f.Dir, f.programs[name], append(args, "--socket", f.Socket(name))...)
}

// entries returns the entries in the copy of the named instance, without their ages.
func (f *fleet) entries(name string) (list []string) {
	f.t.Helper()
	for line := range strings.Lines(f.do(name, "cache", "export")) {
		var entry map[string]any
		if json.Unmarshal([]byte(line), &entry) == nil && entry["key"] != nil {
			delete(entry, "ageMs")
			list = append(list, string(must(json.Marshal(entry))))
		}
	}
	slices.Sort(list)
	return list
}

// expectEntries fails the test unless each instance has exactly these entries.
func (f *fleet) expectEntries(want []string) {
	f.t.Helper()
	for name, program := range f.programs {
		if got := f.entries(name); !slices.Equal(got, want) {
			f.t.Fatalf("%s with %s has the entries\n%s\nwant\n%s",
				name, filepath.Base(program), strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
	}
}
