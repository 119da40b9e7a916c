//go:build linux

package compat

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/internal/flowapi"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// This build can store the event "retried-now" and the fields "keeps" and "waitsFor" in a run's record. Release 0.12.0
// knows none of them, but must still complete such runs after a rollback.
func TestLongerTurnsAfterARollbackTo0120(t *testing.T) {
	old, now := programOf(t, release0120), lab.Binary()
	t.Parallel()
	f := newFleet(t, 1)
	f.restart(now, "a")
	client := admin.NewFlowClient(f.Socket("a"))

	childOf := func(id string) string { return "board/" + id + "/(board)#1" }
	startFamily := func(id string) {
		f.do("a", "messages", "start", "board", id, "--order-key", "page")
		check(client.Start(t.Context(), flowapi.Run{Workflow: "board", ID: childOf(id), Child: true}))
	}

	// The first run's step fails and requests a pause of ten hours. "retry --now" ends that pause, and the step then
	// completes.
	f.do("a", "messages", "start", "board", "paused", "--order-key", "page")
	f.reportStep("a", flowapi.Report{Op: flowapi.OpFail, Error: "busy", Ms: (10 * time.Hour).Milliseconds()})
	f.do("a", "messages", "retry", "--now", "paused")
	f.reportStep("a", flowapi.Report{Op: flowapi.OpComplete})

	// Cancel a run whose child has completed a step. Until the child has undone that step, it blocks its parent's order
	// key. The child's record stores that in the field "keeps".
	startFamily("undone")
	f.reportStep("a", flowapi.Report{Op: flowapi.OpComplete})
	f.do("a", "messages", "cancel", "undone")

	// Cancel and retry a run that has a child. The child has to wait until its parent is first among the runs with the
	// order key "page", so the child's record gets the field "waitsFor".
	startFamily("retried")
	f.do("a", "messages", "cancel", "retried")
	f.do("a", "messages", "retry", "retried")
	client.CloseIdleConnections()

	f.restart(old, "a")
	f.do("a", "messages", "send", "paused", "go")
	for id, want := range map[string]string{
		"paused":           `"retried-now"`,
		childOf("undone"):  `"keeps"`,
		childOf("retried"): `"waitsFor"`,
	} {
		if got := f.do("a", "cache", "get", "flow/board/"+id); !strings.Contains(got, want) {
			t.Errorf("the run %s is stored as %q, want %s in it", id, got, want)
		}
		f.do("a", "messages", "show", id)
	}

	var got []string
	f.serveBoards("a", func(_ *admin.FlowClient, task flowapi.Task) (flowapi.Report, bool) {
		if state := task.Steps["put#1"].State; task.ID == "paused" && state != flowapi.Done {
			t.Errorf("under 0.12.0, the step has the state %q, want done", state)
		}
		got = append(got, task.ID)
		return flowapi.Report{Op: flowapi.OpComplete}, len(got) < 4
	})
	if left := f.do("a", "messages", "ls", "--state", "in-flight"); strings.Contains(left, "board") {
		t.Errorf("0.12.0 has passed on %q, and has left these runs, want none:\n%s", got, left)
	}
}

// reportStep imitates a program during one attempt of a run. It begins the step "put", and then sends the parameter end
// as the outcome of that step. A run that completes the step then waits for the signal "go".
func (f *fleet) reportStep(name string, end flowapi.Report) {
	f.t.Helper()
	f.serveBoards(name, func(client *admin.FlowClient, task flowapi.Task) (flowapi.Report, bool) {
		begin := flowapi.Report{Attempt: task.Attempt, Op: flowapi.OpBegin, Step: "put#1"}
		begin.RaiseCancelled = true
		if answer := must(client.Report(f.t.Context(), begin)); !answer.Proceed {
			f.t.Fatalf("the step of %s gets the answer %+v, want it to begin", task.ID, answer)
		}

		end.Attempt = task.Attempt
		end.Step = begin.Step
		must(client.Report(f.t.Context(), end))

		// If the step has failed, the program tries to begin it again. The instance answers that the retry has to wait.
		next := begin
		if end.Op == flowapi.OpComplete {
			next.Op = flowapi.OpSleep
			next.Step = "(wait)#1"
			next.Signals = []string{"go#1"}
			next.Ms = time.Hour.Milliseconds()
		}
		must(client.Report(f.t.Context(), next))
		return flowapi.Report{Op: flowapi.OpIdle}, false
	})
}

// serveBoards imitates a program with the workflow "board". The function play handles one attempt. It returns the
// attempt's last report, and whether the program expects another attempt.
func (f *fleet) serveBoards(name string, play func(*admin.FlowClient, flowapi.Task) (flowapi.Report, bool)) {
	f.t.Helper()
	ctx, cancel := context.WithTimeout(f.t.Context(), time.Minute)
	defer cancel()
	client := admin.NewFlowClient(f.Socket(name))
	defer client.CloseIdleConnections()

	wantsMore := true
	work := flowapi.Work{Workflows: []flowapi.Workflow{{Name: "board"}}}
	err := client.Work(ctx, work, func(task flowapi.Task) error {
		if task.Type != flowapi.TaskRun || !wantsMore {
			return nil
		}

		var last flowapi.Report
		last, wantsMore = play(client, task)
		last.Attempt = task.Attempt
		must(client.Report(ctx, last))
		if !wantsMore {
			cancel()
		}
		return nil
	})
	if wantsMore {
		f.t.Fatalf("%s has passed on too few runs: %v", name, err)
	}
}
