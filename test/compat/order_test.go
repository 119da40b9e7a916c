//go:build linux

package compat

import (
	"context"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/internal/flowapi"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// Runs with an order key wait unchanged under release 0.11.0, and then go on in their order.
func TestOrderedRunsBesideRelease0110(t *testing.T) {
	old, now := programOf(t, release0110), lab.Binary()
	t.Parallel()
	key := filepath.Join(t.TempDir(), "key")
	lab.Do(t, ".", now, "keygen", "--out", key)

	f := newFleet(t, 2, "failover.key.file="+key)
	f.start(now, "a")
	f.start(old, "b")
	f.moveMasterTo("a")
	f.do("a", "messages", "start", "board", "done", "--order-key", "page")
	f.completeBoards("a", "done")

	for _, id := range []string{"9", "8", "7"} {
		f.do("a", "messages", "start", "board", id, "--order-key", "page")
	}
	f.awaitProblemText("a", "Upgrade b")

	if got := f.CLI("messages", "start", "board", "0", "--order-key=", "--instance", "a"); got.Code != 2 {
		t.Errorf("a start with an empty key returns %+v, want the exit code 2", got)
	}

	f.moveMasterTo("b")
	f.awaitProblemText("a", "Runs with order keys wait")
	stored := f.entries("b")
	for _, line := range []string{
		"start board 6 --order-key page --instance a",
		"start board 6 --order-key page --instance b",
		"send 8 go --instance b",
		"cancel 8 --instance b",
	} {
		got := f.CLI(strings.Fields("messages " + line)...)
		if got.Code == 0 || !strings.Contains(strings.ToLower(got.Stderr), "upgrade") {
			t.Errorf("under 0.11.0, %q returns %+v, want the advice to upgrade", line, got)
		}
	}
	f.expectEntries(stored)

	got, err := admin.NewFlowClient(f.Socket("b")).Wait(t.Context(), flowapi.Run{Workflow: "board", ID: "done"})
	if err != nil || got.State != flowapi.Done {
		t.Errorf("0.11.0 reads a run that is done as %+v, %v", got, err)
	}

	f.do("b", "messages", "start", "board", "keyless")
	f.completeBoards("b", "keyless")

	// The runs also survive in state directories that only the earlier release has open.
	f.restart(old, "a")
	f.restart(now, "a", "b")
	f.do("a", "messages", "start", "board", "6", "--order-key", "page")
	f.completeBoards(f.master(), "9", "8", "7", "6")
}

// Under release 0.12.0, the test cancels and retries two runs that have one order key and a child run each. After an
// upgrade to this build, the runs must execute in the order in which they were started. The test then does the same
// with a rollback from this build to 0.12.0.
func TestRetriedFamiliesBesideRelease0120(t *testing.T) {
	old, now := programOf(t, release0120), lab.Binary()
	t.Parallel()

	for _, programs := range [][2]string{{old, now}, {now, old}} {
		f := newFleet(t, 1)
		f.restart(programs[0], "a")
		client := admin.NewFlowClient(f.Socket("a"))

		var want []string
		for _, id := range []string{"9", "8"} {
			child := flowapi.Run{Workflow: "board", ID: "board/" + id + "/(board)#1", OrderKey: "part", Child: true}
			f.do("a", "messages", "start", "board", id, "--order-key", "page")
			check(client.Start(t.Context(), child))
			f.do("a", "messages", "cancel", id)
			f.do("a", "messages", "retry", id)
			want = append(want, id, child.ID)
		}
		client.CloseIdleConnections()

		f.restart(programs[1], "a")
		f.completeBoards("a", want...)
	}
}

func (f *fleet) moveMasterTo(name string) {
	f.t.Helper()
	f.awaitSync()
	if master := f.master(); master != name {
		f.do(master, "switchover", "--to", name)
		f.awaitSync()
	}
}

func (f *fleet) awaitProblemText(name, text string) {
	f.t.Helper()
	f.running[name].WaitStatus(text, time.Minute, func(s admin.Status) bool {
		return slices.ContainsFunc(s.Problems, func(p admin.Finding) bool { return strings.Contains(p.Text, text) })
	})
}

// completeBoards plays a program that keeps the workflow "board" in order. It has to receive these runs first.
func (f *fleet) completeBoards(name string, want ...string) {
	f.t.Helper()
	ctx, cancel := context.WithTimeout(f.t.Context(), time.Minute)
	defer cancel()
	client := admin.NewFlowClient(f.Socket(name))
	defer client.CloseIdleConnections()

	var got []string
	work := flowapi.Work{Workflows: []flowapi.Workflow{{Name: "board", Ordered: true}}}
	err := client.Work(ctx, work, func(task flowapi.Task) error {
		if task.Type != flowapi.TaskRun {
			return nil
		}

		got = append(got, task.ID)
		_, err := client.Report(ctx, flowapi.Report{Attempt: task.Attempt, Op: flowapi.OpComplete})
		if len(got) == len(want) {
			cancel()
		}
		return err
	})
	if !slices.Equal(got, want) {
		f.t.Fatalf("%s has passed on the runs %q (%v), want %q", name, got, err, want)
	}
}
