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

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

const release040 = "6eb351f3"

// fleet is a cluster that commits on disk, and whose instances can change their program.
type fleet struct {
	*lab.Cluster
	t        *testing.T
	running  map[string]*lab.Instance
	programs map[string]string
}

func newFleet(t *testing.T, quorum int) *fleet {
	// A busy machine keeps a lease of 2 s.
	c := lab.New(t, fmt.Sprint("failover.quorum=", quorum), "failover.cache.commit=disk",
		"failover.delay=100ms", "failover.retries=20", "failover.alone.wait=0")
	return &fleet{Cluster: c, t: t, running: map[string]*lab.Instance{}, programs: map[string]string{}}
}

// restart stops the named instances as far as they run, starts them with a program, and waits until all are in sync.
func (f *fleet) restart(program string, names ...string) {
	f.t.Helper()
	for _, name := range names {
		if i := f.running[name]; i != nil {
			i.Signal(syscall.SIGTERM)
			i.Exit(time.Minute)
		}
		f.start(program, name)
	}
	f.awaitSync()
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

// A commit needs both instances, so each program has to store and acknowledge what the other sends as master.
func TestMixedClusterWithRelease040CommitsUnderEitherMaster(t *testing.T) {
	old, now := programOf(t, release040), lab.Binary()
	t.Parallel()
	f := newFleet(t, 2)
	f.start(old, "a")
	f.start(now, "b")
	f.awaitSync()
	for round, name := range []string{"a", "b", "a"} {
		if master := f.master(); master != name {
			f.do(master, "switchover", "--to", name)
		}
		f.awaitSync()
		f.do(name, "cache", "put", fmt.Sprint("key-", round), "value")
		id := fmt.Sprint("o-", round)
		_, err := admin.NewClient(f.Socket(name)).Report(t.Context(), time.Minute,
			admin.Step{ID: id, Kind: "workflow", Step: "orders", Phase: "started"},
			admin.Step{ID: id, Kind: "producer", Step: "ship", Phase: "started", Fence: true})
		if err != nil {
			t.Fatalf("a fence under the master %s: %v", name, err)
		}
		f.do(name, "cache", "verify")
		stored := f.entries(name)
		if want := 2 * (round + 1); len(stored) != want {
			t.Fatalf("the master %s has the entries %q, want %d", name, stored, want)
		}
		f.expectEntries(stored)
	}
}

func TestDeliveriesSurviveGoingBackToRelease040(t *testing.T) {
	old, now := programOf(t, release040), lab.Binary()
	t.Parallel()
	f := newFleet(t, 2)
	f.restart(now, "a", "b", "c")
	orders := []struct {
		workflow, id, shipping string
		want                   string // how the next delivery ends without an effect, or "ships"
		first                  sale
	}{
		{workflow: "orders", id: "done", shipping: "works", want: "done"},
		{workflow: "orders", id: "half-done", shipping: "crashes", want: "ships"},
		{workflow: "orders", id: "failed", shipping: "fails", want: "ships"},
		{workflow: "orders", id: "refused", shipping: "refused", want: "permanent"},
		{workflow: "orders", id: "cancelled", shipping: "crashes", want: "permanent"},
		{workflow: "gifts", id: "done", shipping: "crashes", want: "ships"},
		{workflow: "gifts", id: "half-done", shipping: "works", want: "done"},
	}
	master := f.master()
	for i := range orders {
		o := &orders[i]
		if o.first = deliver(t, f.Socket(master), o.workflow, o.id, o.shipping); o.first.receipt == "" {
			t.Fatalf("%s of %s has not reached its second effect: %+v", o.id, o.workflow, o.first)
		}
	}
	f.do(master, "messages", "cancel", "cancelled")
	f.do(master, "cache", "verify")
	stored := f.entries(master)
	if len(stored) != len(orders) {
		t.Fatalf("%d orders have left the entries %q", len(orders), stored)
	}

	f.rollOut(old, func() { f.expectEntries(stored) })
	master = f.master()
	if got := deliver(t, f.Socket(master), "orders", "new", "works"); !strings.Contains(got.end, "upgrade") {
		t.Errorf("under 0.4.0 a delivery gives %+v, want the advice to upgrade", got)
	}
	if listed := f.do(master, "messages", "ls"); !strings.Contains(listed, "half-done (gifts)") {
		t.Errorf("0.4.0 does not list the message of the second workflow:\n%s", listed)
	}
	f.rollOut(now, func() { f.expectEntries(stored) })

	master = f.master()
	for _, o := range orders {
		want := sale{end: o.want}
		if o.want == "ships" {
			want = sale{ship: o.first.ship, receipt: o.first.receipt, end: "done"}
		}
		if got := deliver(t, f.Socket(master), o.workflow, o.id, "works"); got != want {
			t.Errorf("%s of %s gives %+v, want %+v", o.id, o.workflow, got, want)
		}
	}
}

// This is the limit that docs/upgrade.md states.
func TestEffectsRepeatWithTheirKeysOnceRelease040HasRewrittenTheMessage(t *testing.T) {
	old, now := programOf(t, release040), lab.Binary()
	t.Parallel()
	f := newFleet(t, 1)
	f.restart(now, "a")
	first := deliver(t, f.Socket("a"), "orders", "o-1", "crashes")
	f.restart(old, "a")
	f.do("a", "messages", "cancel", "o-1")
	f.restart(now, "a")
	if got := deliver(t, f.Socket("a"), "orders", "o-1", "works"); got != (sale{end: "permanent"}) {
		t.Errorf("the message that 0.4.0 has cancelled gives %+v, want a permanent error and no effect", got)
	}
	f.do("a", "messages", "retry", "o-1")
	got := deliver(t, f.Socket("a"), "orders", "o-1", "works")
	if got.charge != first.charge || got.ship != first.ship || got.end != "done" {
		t.Errorf("after a retry the message gives %+v, want the keys of %+v", got, first)
	}
}

func TestStateAndBackupOfRelease040OpenWhole(t *testing.T) {
	old, now := programOf(t, release040), lab.Binary()
	t.Parallel()
	f := newFleet(t, 1)
	f.restart(old, "a")
	f.do("a", "cache", "put", "kept", "value")
	f.do("a", "cache", "put", "removed", "value")
	f.do("a", "cache", "rm", "removed")
	_, err := admin.NewClient(f.Socket("a")).Report(t.Context(), time.Minute,
		admin.Step{ID: "o-1", Kind: "workflow", Step: "orders", Phase: "started"},
		admin.Step{ID: "o-1", Kind: "producer", Step: "ship", Phase: "started", Fence: true})
	if err != nil {
		t.Fatal(err)
	}
	f.restart(old, "a") // the end of a term changes the open message
	backup := filepath.Join(f.Dir, "backup")
	f.do("a", "backup", backup)
	stored, epoch := f.entries("a"), f.running["a"].MustStatus().Master.Epoch
	if len(stored) != 2 {
		t.Fatalf("0.4.0 has the entries %q, want a value and a message", stored)
	}

	f.restart(now, "a")
	f.expectEntries(stored)
	if got := f.running["a"].MustStatus().Master.Epoch; got <= epoch {
		t.Errorf("the epoch is %d after %d", got, epoch)
	}
	shown := f.do("a", "messages", "show", "o-1")
	if !strings.Contains(shown, "orders") || !strings.Contains(shown, "ship") {
		t.Errorf("the message lacks its workflow or its producer:\n%s", shown)
	}

	restored := newFleet(t, 1)
	restored.Do("restore", backup, "--cluster", restored.Name, "--name", "a",
		"--set", "failover.quorum=1", "--set", "failover.state.dir="+restored.StateDir("a"))
	restored.restart(now, "a")
	restored.expectEntries(stored)
}
