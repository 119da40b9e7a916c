//go:build linux

package compat

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/internal/flowapi"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// One version cancels and retries two runs that have one order key and a child run each. Under the other version, the
// runs must execute in the order in which they were started.
func TestOrderOfRunsSurvivesUpgradeAndGoingBack(t *testing.T) {
	old, now := releasedProgram(t), lab.Binary()
	t.Parallel()

	for _, programs := range [][2]string{{old, now}, {now, old}} {
		f := newFleet(t, 1)
		f.restart(programs[0], "a")
		client := adminclient.NewFlowClient(f.Socket("a"))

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

// completeBoards plays a program that keeps the workflow "board" in order. It has to receive these runs first.
func (f *fleet) completeBoards(name string, want ...string) {
	f.t.Helper()
	ctx, cancel := context.WithTimeout(f.t.Context(), time.Minute)
	defer cancel()
	client := adminclient.NewFlowClient(f.Socket(name))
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
