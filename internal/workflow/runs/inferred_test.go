package runs

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

func TestLastBegun(t *testing.T) {
	failure := Event{Type: EventError, Step: "reserve#1", Permanent: true, At: 10}
	skipped := Event{Type: EventInDoubt, Step: "ship#1", Began: 5}
	late := Event{Type: EventInDoubt, Step: "pack#1", Began: 11}
	refund := Event{Type: EventError, Step: "refund#1", At: 20, TookUs: 8000}
	sleep := Event{Type: EventSleep, Step: "sleep#1", At: 12}
	for name, c := range map[string]struct {
		events []Event
		want   string
	}{
		"no step follows the error": {[]Event{failure, skipped}, "reserve#1"},
		"a refund":                  {[]Event{failure, refund, skipped, late}, "refund#1"},
		"a completed refund": {
			[]Event{failure, {Type: EventCompleted, Step: "refund#1", At: 12}, late}, "refund#1",
		},
		"a master with a late clock": {
			[]Event{failure, late, {Type: EventAttempt}, {Type: EventInDoubt, Step: "refund#1", Began: 1}}, "refund#1",
		},
		"a sleep":               {[]Event{failure, sleep, late}, "sleep#1"},
		"a sleep and a retry":   {[]Event{failure, sleep, {Type: EventRetried}}, ""},
		"a refund and a retry":  {[]Event{failure, refund, {Type: EventRetried}}, "refund#1"},
		"a later error follows": {[]Event{refund, {Type: EventError, Step: "x#1", Permanent: true, At: 30}}, "x#1"},
	} {
		a := &attempt{run: &run{key: "flow/w/1", queue: &queue{name: "w"}}, steps: map[string]*step{}}
		if got := lastBegun(c.events, a.replay(c.events).Steps); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

// The master dies at once, so only a commit brings the refund to its successor.
func TestSuccessorKnowsOfARefundThatHasBegun(t *testing.T) {
	a, b := pair(t, nil)
	w := flowapi.Workflow{Name: "w"}
	a.work(w)
	a.start("1")
	task := <-a.tasks
	for n := range codec.MaxSteps + 1 {
		a.report(task, flowapi.Report{Op: flowapi.OpBegin, Step: fmt.Sprint("ship#", n+1)})
	}
	a.report(task, flowapi.Report{Op: flowapi.OpFail, Step: "ship#1", Permanent: true})
	a.report(task, flowapi.Report{Op: flowapi.OpBegin, Step: "pack#1"})
	a.report(task, flowapi.Report{Op: flowapi.OpBegin, Step: "refund#1"})
	b.lead(2, a)
	b.work(w)
	if task = <-b.tasks; task.Begun != "refund#1" {
		t.Errorf("the last step that has begun is %q", task.Begun)
	}
}

func TestRefundFollowsItsErrorAlthoughTheClockWasSetBack(t *testing.T) {
	failure := Event{Type: EventError, Step: "ship#1", Permanent: true, At: time.Now().Add(time.Hour).UnixMilli()}
	a := &attempt{hasPermanentError: true, latestStamp: failure.At}
	refund := Event{Type: EventCompleted, Step: "refund#1", At: time.Now().UnixMilli(), Began: a.stamp()}
	if got := Handled([]Event{failure, refund}); got != failure.Step {
		t.Errorf("the handled error is %q", got)
	}
}

func TestRefundIsLaterThanASkippedStepOfTheSameMillisecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := &attempt{}
		a.stamp()
		if a.hasPermanentError = true; a.stamp() <= time.Now().UnixMilli() {
			t.Error("the refund is not later")
		}
	})
}
