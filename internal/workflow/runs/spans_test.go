package runs

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/meter"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// runTimes is a plugin that receives the time of each completed run.
type runTimes chan time.Duration

func (times runTimes) Observe(batch []profiler.Event) {
	for _, e := range batch {
		if e.Step.Kind() == profiler.Workflow && e.Phase == profiler.Completed {
			times <- e.Took
		}
	}
}

func TestTimeOfARunIncludesEarlierTerms(t *testing.T) {
	a, b := pair(t, nil)
	times := make(runTimes, 1)
	p, err := profiler.New(profiler.Config{Plugins: []profiler.Plugin{times}})
	b.must(err)
	go func() { _ = p.Run(t.Context()) }()
	b.cfg.Spans = plugins(p)

	a.start("1")
	a.work(flowapi.Workflow{Name: "w"})
	task, began := <-a.tasks, time.Now()
	a.step(task, "charge#0", "1")
	b.lead(2, a)
	b.work(flowapi.Workflow{Name: "w"})
	task, least := <-b.tasks, time.Since(began)
	b.finish(task)
	if took := <-times; took < least {
		t.Errorf("the run took %v, although %v lay between its attempts", took, least)
	}
}

func TestTimeOfARetriedRunBeginsAnew(t *testing.T) {
	events := []Event{{Type: EventAttempt, At: 1}, {Type: EventRetried, At: 2}}
	if at := firstAttempt(events); !at.IsZero() {
		t.Errorf("the retried run began at %v, before its attempt", at)
	}
	events = append(events, Event{Type: EventAttempt, At: 3}, Event{Type: EventAttempt, At: 4})
	if at := firstAttempt(events).UnixMilli(); at != 3 {
		t.Errorf("the retried run began at %d, want 3", at)
	}
}

func TestWaitingRunsStayOpenUnderANewMaster(t *testing.T) {
	a, b := pair(t, nil)
	a.cfg.Counter = meter.Discard{}
	b.cfg.Counter = meter.Discard{}
	wantOneSleeper := func(s *side) {
		t.Helper()
		var open []meter.Run
		s.VisitRunning(func(r meter.Run) { open = append(open, r) })
		if len(open) != 1 || open[0].Name != meter.OfWorkflow("w") || open[0].Waited <= 0 {
			t.Errorf("the open runs on %s are %+v, want one that sleeps", s.cfg.Instance, open)
		}
	}

	a.start("sleeper")
	a.work(flowapi.Workflow{Name: "w"})
	task := <-a.tasks
	a.report(task, flowapi.Report{Op: flowapi.OpSleep, Step: "(sleep)#1", Ms: 3_600_000})
	a.report(task, flowapi.Report{Op: flowapi.OpSuspend})

	// The commit of another run's step also replicates the sleep.
	a.start("other")
	task = <-a.tasks
	a.step(task, "charge#0", "1")
	a.finish(task)
	wantOneSleeper(a)

	b.lead(2, a)
	<-b.term.Load().allRead
	wantOneSleeper(b)
}
