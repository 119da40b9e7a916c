package runs

import (
	"context"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

// A master that has lost its slave cannot commit a cancel, and the slave goes on with the run.
func TestWaitDoesNotReturnACancelThatIsNotCommitted(t *testing.T) {
	a, b := pair(t, func(c *cache.Config) { c.SocketTimeout = 5 * time.Second })
	a.start("1")
	a.start("2")
	a.must(a.Cancel(t.Context(), named("2")))
	if o, err := b.Wait(t.Context(), named("2")); o.State != flowapi.Cancelled {
		t.Fatalf("a committed cancel on the slave: %+v, %v", o, err)
	}
	b.cache().Release()
	over, cancel := context.WithCancel(t.Context())
	cancel()
	if a.Cancel(over, named("1")) == nil {
		t.Fatal("the cancel was committed")
	}
	a.End()
	if o, err := a.Wait(over, named("1")); o.State != flowapi.Running {
		t.Errorf("the former master says %+v, %v, and its successor has the run as %s", o, err, b.state("1"))
	}
}

// Without the cancel, a step that waits for its context would keep the run from a retry for ever.
func TestCancelReachesAStepThatOutlivesItsRun(t *testing.T) {
	a, _ := pair(t, nil)
	a.work(flowapi.Workflow{Name: "w", Retry: flowapi.Retry{Attempts: 1}})
	a.start("1")
	task := <-a.tasks
	a.report(task, flowapi.Report{Op: flowapi.OpBegin, Step: "slow#1"})
	a.report(task, flowapi.Report{Op: flowapi.OpBegin, Step: "bad#1"})
	a.report(task, flowapi.Report{Op: flowapi.OpFail, Step: "bad#1"})
	a.must(a.Cancel(t.Context(), named("1")))
	a.start("2")
	if got := <-a.tasks; got.Type != flowapi.TaskCancel || got.Attempt != task.Attempt {
		t.Errorf("the next task is %+v", got)
	}
}

func TestProblemOfOneRunIsInTheSingular(t *testing.T) {
	a, _ := pair(t, nil)
	a.work(flowapi.Workflow{Name: "w"})
	for i, want := range []string{`1 run of the workflow "w" was`, `2 runs of the workflow "w" were`} {
		a.start(strconv.Itoa(i))
		a.report(<-a.tasks, flowapi.Report{Op: flowapi.OpGiveUp})
		if p := a.Problems(); len(p) != 1 || !strings.HasPrefix(p[0].Text, want) {
			t.Errorf("the problems are %+v, want %q", p, want)
		}
	}
}

func TestFailedRunNamesOnlyAStepThatHasFailed(t *testing.T) {
	a, _ := pair(t, nil)
	a.work(flowapi.Workflow{Name: "w", Retry: flowapi.Retry{BackoffMs: time.Hour.Milliseconds()}})
	once := flowapi.Retry{Attempts: 1}
	for i, c := range []struct {
		end  flowapi.Report
		want string
	}{
		{flowapi.Report{Op: flowapi.OpFail, Error: "a bug"}, ""},
		{flowapi.Report{Op: flowapi.OpFail, Error: "a bug", Retry: once}, ""},
		{flowapi.Report{Op: flowapi.OpFail, Error: "a bug", Permanent: true}, ""},
		{flowapi.Report{Op: flowapi.OpGiveUp, Error: "the code has changed"}, ""},
		{flowapi.Report{Op: flowapi.OpFail, Error: "order 7: sold out", Permanent: true}, "reserve"},
		{flowapi.Report{Op: flowapi.OpFail, Step: "mail#1", Retry: once}, "mail"},
	} {
		id := strconv.Itoa(i)
		a.start(id)
		task := <-a.tasks
		a.report(task, flowapi.Report{Op: flowapi.OpBegin, Step: "reserve#1"})
		a.report(task, flowapi.Report{Op: flowapi.OpFail, Step: "reserve#1", Error: "sold out", Permanent: true})
		if c.end.Step != "" {
			a.report(task, flowapi.Report{Op: flowapi.OpBegin, Step: c.end.Step})
		}
		a.step(task, "refund#1", "null")
		a.report(task, c.end)
		rec, _, err := a.Read(named(id))
		if a.must(err); rec.Message.Step != c.want {
			t.Errorf("after %+v the step is %q, want %q", c.end, rec.Message.Step, c.want)
		}
	}
}
