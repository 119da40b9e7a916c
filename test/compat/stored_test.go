//go:build linux

package compat

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// withReleases runs a test for the latest release, and with -all for each one since 0.4.0.
func withReleases(t *testing.T, test func(t *testing.T, release string)) {
	system.Test(t)
	for _, release := range releasesSince(release040) {
		programOf(t, release) // parallel tests would build it several times
	}
	t.Parallel()
	for _, release := range releasesSince(release040) {
		t.Run(release, func(t *testing.T) { test(t, release) })
	}
}

// A commit needs both instances, so each program has to store and acknowledge what the other sends as master.
func TestMixedClusterCommitsUnderEitherMaster(t *testing.T) { withReleases(t, commitUnderEitherMaster) }

func commitUnderEitherMaster(t *testing.T, release string) {
	old, now := programOf(t, release), lab.Binary()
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
		f.verify(name)
		stored := f.entries(name)
		if want := 2 * (round + 1); len(stored) != want {
			t.Fatalf("the master %s has the entries %q, want %d", name, stored, want)
		}
		f.expectEntries(stored)
	}
}

func TestDeliveriesSurviveGoingBack(t *testing.T) { withReleases(t, goBackWithDeliveries) }

func goBackWithDeliveries(t *testing.T, release string) {
	old, now := programOf(t, release), lab.Binary()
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
	f.verify(master)
	stored := f.entries(master)
	if len(stored) != len(orders) {
		t.Fatalf("%d orders have left the entries %q", len(orders), stored)
	}

	f.rollOut(old, func() { f.expectEntries(stored) })
	master = f.master()
	if listed := f.do(master, "messages", "ls"); !strings.Contains(listed, "half-done (gifts)") {
		t.Errorf("the release does not list the message of the second workflow:\n%s", listed)
	}
	if release == release040 {
		expectAdviceToUpgrade(t, f.Socket(master))
	} else {
		// The release continues a message that today's code has begun, and writes its record again.
		o := orders[1]
		want := sale{ship: o.first.ship, receipt: o.first.receipt}
		if got := deliver(t, f.Socket(master), o.workflow, o.id, "fails"); got.effects() != want {
			t.Errorf("under the release %s gives %+v, want %+v", o.id, got, want)
		}
		f.verify(master)
		stored = f.entries(master)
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

func TestStateAndBackupOpenWhole(t *testing.T) { withReleases(t, openStateAndBackup) }

func openStateAndBackup(t *testing.T, release string) {
	old, now := programOf(t, release), lab.Binary()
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
	entries, begun := 2, sale{}
	if release != release040 {
		entries, begun = 3, deliver(t, f.Socket("a"), "gifts", "g-1", "fails")
	}
	f.restart(old, "a") // the end of a term changes the open message
	backup := filepath.Join(f.Dir, "backup")
	f.do("a", "backup", backup)
	stored, epoch := f.entries("a"), f.running["a"].MustStatus().Master.Epoch
	if len(stored) != entries {
		t.Fatalf("the release has the entries %q, want %d", stored, entries)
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
	if release == release040 {
		return
	}
	want := sale{ship: begun.ship, receipt: begun.receipt, end: "done"}
	for from, socket := range map[string]string{"state": f.Socket("a"), "backup": restored.Socket("a")} {
		if got := deliver(t, socket, "gifts", "g-1", "works"); got != want {
			t.Errorf("the unfinished delivery of the %s gives %+v, want %+v", from, got, want)
		}
	}
}
