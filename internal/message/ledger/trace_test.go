package ledger_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger/memory"
	"github.com/interlok-ha/interlok-ha/internal/message/meter"
)

// countedRuns is a counter that keeps each run.
type countedRuns struct {
	meter.Discard
	all []meter.Run
}

func (c *countedRuns) Count(r meter.Run) { c.all = append(c.all, r) }

// timedAttempt is an attempt whose steps the test begins and ends.
type timedAttempt struct {
	t       *testing.T
	session *ledger.Session
}

func (a timedAttempt) call(c call.Call) {
	a.t.Helper()
	if _, err := a.session.Call(c); err != nil {
		a.t.Fatal(err)
	}
}

func (a timedAttempt) beginEffect(name string) { a.call(&call.Effect{Delivery: 1, Name: name}) }

func (a timedAttempt) endEffect(name string, took time.Duration) {
	a.call(&call.EffectEnd{Delivery: 1, Name: name, Outcome: call.Completed, Took: took})
}

func (a timedAttempt) beginService(name string) {
	a.call(&call.Step{Delivery: 1, Kind: "service", Name: name, Run: name})
}

func (a timedAttempt) endService(name string, took time.Duration) {
	a.call(&call.StepEnd{Delivery: 1, Run: name, Outcome: call.Completed, Took: took})
}

func TestTimeWithoutAStep(t *testing.T) {
	const attemptTook = 20 * time.Second
	for name, c := range map[string]struct {
		steps func(a timedAttempt)
		want  time.Duration
	}{
		"no steps": {func(timedAttempt) {}, attemptTook},
		"steps that are reported together": {func(a timedAttempt) {
			a.beginService("check")
			a.endService("check", 3*time.Second)
			a.beginService("pack")
			a.endService("pack", 4*time.Second)
		}, 13 * time.Second},
		"a nested step": {func(a timedAttempt) {
			a.beginService("pack")
			a.beginService("weigh")
			a.endService("weigh", 3*time.Second)
			a.endService("pack", 4*time.Second)
		}, 16 * time.Second},
		"effects that overlap": {func(a timedAttempt) {
			a.beginEffect("charge")
			time.Sleep(5 * time.Second)
			a.beginEffect("ship")
			time.Sleep(5 * time.Second)
			a.endEffect("charge", 10*time.Second)
			time.Sleep(5 * time.Second)
			a.endEffect("ship", 10*time.Second)
		}, 5 * time.Second},
		"a step that outlives the attempt": {func(a timedAttempt) {
			a.beginService("pack")
			time.Sleep(18 * time.Second)
		}, 2 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			var counted countedRuns
			l := ledger.New(new(memory.Cluster).Promote(false))
			l.SetCounter(&counted)

			a := timedAttempt{t, l.NewSession()}
			defer a.session.Close()
			a.call(&call.Begin{Delivery: 1, Workflow: "orders", Message: "o-1"})
			c.steps(a)
			a.call(&call.End{Delivery: 1, Outcome: call.Completed, Took: attemptTook})

			if got := counted.all[len(counted.all)-1].NoStep; got != c.want {
				t.Errorf("with %s, the time without a step is %v, want %v", name, got, c.want)
			}
			for _, run := range counted.all {
				if run.ID != "o-1" {
					t.Errorf("with %s, %+v has the id %q, want o-1", name, run.Name, run.ID)
				}
			}
		})
	}
}
