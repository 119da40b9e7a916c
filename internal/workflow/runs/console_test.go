package runs

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/internal/host/timing"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

func TestProgramReadsListsAndCancelsRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		step := func(ctx context.Context, name string, d time.Duration, err error, o ...flow.StepOption) error {
			_, err = flow.Step(ctx, name, func(ctx context.Context) (int, error) {
				timing.Sleep(ctx, d)
				return 7, err
			}, o...)
			return err
		}
		w := flow.Define("w", func(ctx context.Context, phase string) (_ int, err error) {
			_ = step(ctx, "charge", 0, nil)
			_ = step(ctx, "handled", 0, flow.Permanent(errors.New("this is no reason to retry")))
			switch phase {
			case flow.PhaseSleeping:
				if err = flow.Sleep(ctx, time.Hour); errors.Is(err, flow.ErrCancelled) {
					err = step(ctx, "refund", time.Second, nil, flow.Compensation())
				}
			case flow.PhaseRetrying: // the error is so long that it moves to a page
				err = step(ctx, "ship", 0, errors.New(strings.Repeat("x", pageThreshold)), flow.Backoff(time.Hour))
			case flow.PhaseWaiting:
				_, err = flow.Signal[int]("s").Receive(ctx, flow.Forever)
			case flow.PhaseWorking:
				err = step(ctx, "slow", time.Minute, nil)
			}
			return 1, err
		}, flow.Concurrency(1), flow.ReturnCancelled())
		newLab(t, 1, nil, w)
		ctx := t.Context()
		for _, id := range []string{"done", "sleeping", "retrying", "waiting", "working", "queued"} {
			if err := w.Start(ctx, id, id); err != nil {
				t.Fatal(err)
			}
			time.Sleep(2 * time.Second)
		}
		for f, want := range map[flow.Filter]string{
			{Limit: 3}:                  "queued:queued working:working waiting:waiting ",
			{After: "waiting"}:          "retrying:retrying sleeping:sleeping done: ",
			{Phase: flow.PhaseSleeping}: "sleeping:sleeping ",
			{State: flow.StateDone}:     "done: ",
			{State: "asleep"}:           "",
			{After: "none"}:             "",
		} {
			all, err := w.List(ctx, f)
			got := ""
			for _, s := range all {
				got += s.ID + ":" + s.Phase + " "
			}
			if got != want || (err != nil) != (want == "") {
				t.Errorf("%+v: %q, %v, want %q", f, got, err, want)
			}
		}
		for id, want := range map[string]error{"sleeping": nil, "done": flow.ErrEnded, "none": flow.ErrUnknown} {
			for range 2 {
				if err := w.Cancel(ctx, id); !errors.Is(err, want) {
					t.Errorf("cancel %s: %v, want %v", id, err, want)
				}
			}
		}
		_, _ = w.Wait(ctx, "sleeping")
		s, err := w.State(ctx, "sleeping")
		got := s.State + " " + string(s.Input)
		for _, step := range s.Steps {
			got += " " + step.Name + "=" + string(step.Result)
		}
		if got != `cancelled "sleeping" charge=7 refund=7` {
			t.Errorf("after two cancels: %s, %v", got, err)
		}
	})
}

func TestNamesInProblemsStayText(t *testing.T) {
	a, _ := pair(t, nil)
	a.work(flowapi.Workflow{Name: "w\u202e"})
	a.must(a.Start(t.Context(), flowapi.Run{Workflow: "w\u202e", ID: "1"}))
	a.report(<-a.tasks, flowapi.Report{Op: flowapi.OpGiveUp})
	if p := a.Problems(); len(p) != 1 || strings.Contains(p[0].Of+p[0].Text, "\u202e") {
		t.Errorf("the problems are %+v", p)
	}
}
