//go:build linux

package compat

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/test/apitest"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// A commit needs both instances, so each program has to store and acknowledge what the other sends as master.
func TestMixedClusterCommitsUnderEitherMaster(t *testing.T) {
	old, now := releasedProgram(t), lab.Binary()
	t.Parallel()

	f := newFleet(t, 2)
	f.start(old, "a")
	f.start(now, "b")
	f.awaitSync()
	for round, name := range []string{"a", "b", "a"} {
		if master := f.master(); master != name {
			f.handOver(master, name)
		}
		f.awaitSync()
		f.do(name, "cache", "put", fmt.Sprint("key-", round), "value")
		id := fmt.Sprint("o-", round)
		_, err := apitest.Report(t.Context(), adminclient.New(f.Socket(name)), time.Minute,
			admin.Step{ID: id, Kind: "workflow", Step: "orders", Phase: "started", Once: new(false)},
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

func TestDeliveriesSurviveGoingBack(t *testing.T) {
	old, now := releasedProgram(t), lab.Binary()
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
		if o.first = f.deliver(master, o.workflow, o.id, o.shipping); o.first.receipt == "" {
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

	// The release continues a message that today's code has begun, and writes its record again.
	halfDone := orders[1]
	want := sale{ship: halfDone.first.ship, receipt: halfDone.first.receipt}
	if got := f.deliver(master, halfDone.workflow, halfDone.id, "fails"); got.effects() != want {
		t.Errorf("under the release %s gives %+v, want %+v", halfDone.id, got, want)
	}
	f.verify(master)
	stored = f.entries(master)

	f.rollOut(now, func() { f.expectEntries(stored) })

	master = f.master()
	for _, o := range orders {
		want := sale{end: o.want}
		if o.want == "ships" {
			want = sale{ship: o.first.ship, receipt: o.first.receipt, end: "done"}
		}
		if got := f.deliver(master, o.workflow, o.id, "works"); got != want {
			t.Errorf("%s of %s gives %+v, want %+v", o.id, o.workflow, got, want)
		}
	}
}

// The release stores an amendment as a slave, and reads it from its own file.
func TestAmendmentReachesTheRelease(t *testing.T) {
	old := releasedProgram(t)
	t.Parallel()

	f := newFleet(t, 2)
	f.start(lab.Binary(), "a")
	f.start(old, "b")
	f.moveMasterTo("a")

	f.deliver("a", "orders", "overruled", "cancels")
	before := f.entries("a")
	f.do("a", "acknowledge")
	amended := f.entries("a")
	if slices.Equal(amended, before) {
		t.Fatalf("the entries are still %q, want the order amended", before)
	}

	f.verify("a")
	f.expectEntries(amended)
	f.stop("a", "b")
	f.restart(old, "a", "b")
	f.expectEntries(amended)
}
