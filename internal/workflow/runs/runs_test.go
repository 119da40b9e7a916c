package runs

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	messages "github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
	"github.com/interlok-ha/interlok-ha/mirror"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// side is a cache with an engine. The test plays the program.
type side struct {
	*Engine
	t        *testing.T
	mirror   *mirror.Mirror
	profiler *profiler.Profiler
	inSync   chan struct{}
	tasks    chan flowapi.Task
}

func newSide(t *testing.T, name string, change func(*cache.Config)) *side {
	t.Helper()
	s := &side{t: t, inSync: make(chan struct{}, 16), tasks: make(chan flowapi.Task, 2000)}
	cfg := cache.Config{Cluster: "test", Name: name, SocketTimeout: time.Minute, Format: mirror.Format()}
	cfg.Bind = netip.MustParseAddrPort("127.0.0.1:0")
	cfg.OnEvent = func(e cache.Event) {
		if e.Type == cache.EventInStep {
			s.inSync <- struct{}{}
		}
	}
	if change != nil {
		change(&cfg)
	}
	c, err := cache.Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	s.mirror, _ = mirror.New(mirror.Config{Cache: c})
	p, _ := profiler.New(profiler.Config{Plugins: []profiler.Plugin{s.mirror}})
	s.profiler = p
	s.Engine = newOn(c, Config{
		Spans: plugins(p), Instance: name,
		ReportedBefore: s.mirror.Deliveries().(messages.Keeper).Ledger().ReportedBefore,
		Master:         func() bool { return true }, Other: func() string { return "" },
	})
	var running sync.WaitGroup
	running.Go(func() { _ = c.Run(t.Context()) })
	running.Go(func() { _ = p.Run(t.Context()) })
	t.Cleanup(func() { s.End(); running.Wait() })
	return s
}

// pair returns a master and its slave.
func pair(t *testing.T, change func(*cache.Config)) (a, b *side) {
	t.Helper()
	a, b = newSide(t, "a", change), newSide(t, "b", change)
	a.lead(1, b)
	return a, b
}

func (s *side) lead(epoch uint64, slave *side) {
	reign := cache.Reign{Epoch: epoch, Instance: s.cache().Instance()}
	s.must(s.cache().Promote(reign))
	slave.End()
	slave.cache().Release()
	slave.cache().Follow(reign, s.cache().Addr())
	<-s.inSync
	s.Open()
}

func (s *side) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *side) work(w flowapi.Workflow) {
	go func() {
		_ = s.Work(s.t.Context(), flowapi.Work{Workflows: []flowapi.Workflow{w}}, func(t flowapi.Task) error {
			s.tasks <- t
			return nil
		})
	}()
	<-s.tasks
}

func named(id string) flowapi.Run { return flowapi.Run{Workflow: "w", ID: id} }

func (s *side) start(id string) { s.t.Helper(); s.must(s.Start(s.t.Context(), named(id))) }

func (s *side) report(task flowapi.Task, r flowapi.Report) bool {
	s.t.Helper()
	r.Attempt = task.Attempt
	a, err := s.Report(s.t.Context(), r)
	s.must(err)
	return a.Proceed
}

func (s *side) step(task flowapi.Task, slot, result string) {
	s.t.Helper()
	begun := s.report(task, flowapi.Report{Op: flowapi.OpBegin, Step: slot})
	if !begun || !s.report(task, flowapi.Report{Op: flowapi.OpComplete, Step: slot, Result: []byte(result)}) {
		s.t.Fatalf("%s may not proceed", slot)
	}
}

func (s *side) finish(task flowapi.Task) { s.report(task, flowapi.Report{Op: flowapi.OpComplete}) }

func (s *side) state(id string) string {
	rec, _, _ := s.Read(named(id))
	if rec == nil {
		return ""
	}
	return rec.State
}

// Whatever a call has acknowledged is on the slave, and the successor replays it.
func TestSuccessorHasWhatWasAcknowledged(t *testing.T) {
	a, b := pair(t, nil)
	if a.start("1"); b.state("1") != flowapi.Running {
		t.Fatal("the slave lacks a run that was started")
	}
	a.work(flowapi.Workflow{Name: "w"})
	task := <-a.tasks
	if rec, _, _ := b.Read(named("1")); rec.Message.Attempts != 1 {
		t.Errorf("the slave has not counted the attempt: %+v", rec)
	}
	a.step(task, "charge#1", `"ref"`)
	b.lead(2, a)
	if a.report(task, flowapi.Report{Op: flowapi.OpBegin, Step: "ship#1"}) {
		t.Error("a deposed master lets a step begin")
	}
	b.work(flowapi.Workflow{Name: "w"})
	if task = <-b.tasks; string(task.Steps["charge#1"].Result) != `"ref"` {
		t.Errorf("the successor has %+v", task)
	}
	b.finish(task)
	_, events, err := a.Read(named("1"))
	var told []string
	for _, e := range events {
		told = append(told, e.Type+" "+e.Instance+e.Step)
	}
	want := "started a,attempt a,completed charge#1,interrupted ,attempt b,done b"
	if got := strings.Join(told, ","); got != want || err != nil {
		t.Errorf("the journal is %q, %v; want %q", got, err, want)
	}
}

// The cost is measured in the bytes that the slave receives. The pages outlast eviction until the run is done.
func TestLongRunCostsInProportion(t *testing.T) {
	a, b := pair(t, func(c *cache.Config) {
		c.Caches = []cache.Spec{{Name: cache.DefaultName, MaxEntries: 3, Eternal: true}}
	})
	a.work(flowapi.Workflow{Name: "w"})
	cost := func(id string, steps int) uint64 {
		before := a.cache().Status().Counters.BytesSent
		a.start(id)
		task := <-a.tasks
		for n := range steps {
			a.step(task, fmt.Sprint("s#", n+1), `"some result"`)
		}
		return a.cache().Status().Counters.BytesSent - before
	}
	if short, long := cost("short", 100), cost("long", 1000); long > 13*short {
		t.Errorf("100 steps cost %d bytes, and 1000 cost %d", short, long)
	}
	b.lead(2, a)
	b.work(flowapi.Workflow{Name: "w"})
	steps := 0
	for range 2 {
		task := <-b.tasks
		steps += len(task.Steps)
		b.finish(task)
		_, _ = b.Wait(t.Context(), named(task.ID))
	}
	if keys := b.entries().InFlightKeys(); steps != 1100 || len(keys) > 0 {
		t.Errorf("the successor has %d steps; still in flight: %q", steps, keys)
	}
}

func TestConcurrencyHoldsForInheritedRuns(t *testing.T) {
	a, b := pair(t, nil)
	for n := range 100 {
		a.start(fmt.Sprintf("%03d", n))
	}
	b.lead(2, a)
	b.work(flowapi.Workflow{Name: "w", Concurrency: 3})
	for n := range 100 {
		task := <-b.tasks
		term := b.current()
		term.mu.Lock()
		active := len(term.attempts)
		term.mu.Unlock()
		if active != min(3, 100-n) || task.ID != fmt.Sprintf("%03d", n) {
			t.Fatalf("run %d is %s, and %d are in progress", n, task.ID, active)
		}
		b.finish(task)
	}
}

func TestSleeperFreesItsPlace(t *testing.T) {
	a, _ := pair(t, nil)
	a.work(flowapi.Workflow{Name: "w", Concurrency: 1})
	a.start("sleeps")
	a.start("next")
	task := <-a.tasks
	if a.report(task, flowapi.Report{Op: flowapi.OpSleep, Step: "(sleep)#1", Ms: 3_600_000}) {
		t.Fatal("a sleep of an hour is over")
	}
	a.report(task, flowapi.Report{Op: flowapi.OpSuspend})
	rec, _, _ := a.Read(named("sleeps"))
	if (<-a.tasks).ID != "next" || time.Until(time.UnixMilli(rec.Wake)) < time.Minute {
		t.Errorf("the sleeper is %+v", rec)
	}
}

func TestFullCacheRefusesOnlyNewRuns(t *testing.T) {
	a, _ := pair(t, func(c *cache.Config) { c.MaxInFlight = 1 })
	a.work(flowapi.Workflow{Name: "w"})
	a.start("1")
	if err := a.Start(t.Context(), named("2")); admin.KindOf(err) != admin.KindFull {
		t.Errorf("a run beyond the limit: %v", err)
	}
	task := <-a.tasks
	a.step(task, "large#1", `"`+strings.Repeat("x", 3*pageThreshold)+`"`)
	a.finish(task)
	if _, err := a.Wait(t.Context(), named("1")); err != nil { // its pages are in flight until its end is committed
		t.Fatal(err)
	}
	if a.start("2"); (<-a.tasks).ID != "2" {
		t.Error("the refused run has left something behind")
	}
}

func TestRetryAndCancel(t *testing.T) {
	a, _ := pair(t, nil)
	a.work(flowapi.Workflow{Name: "w", Retry: flowapi.Retry{Attempts: 1}})
	a.start("1")
	task := <-a.tasks
	a.step(task, "a#1", "1")
	a.report(task, flowapi.Report{Op: flowapi.OpBegin, Step: "b#1"})
	a.report(task, flowapi.Report{Op: flowapi.OpFail, Step: "b#1", Error: "down"})
	if p := a.Problems(); a.state("1") != flowapi.GivenUp || len(p) != 1 {
		t.Fatalf("it is %s, with the problems %v", a.state("1"), p)
	} else if strings.Contains(p[0].Text, "down") || strings.Contains(p[0].Text, "w/1") {
		t.Errorf("the status, which anybody may read, has: %s", p[0].Text)
	}
	a.must(a.Retry(t.Context(), named("1")))
	if task = <-a.tasks; len(task.Steps) != 1 || len(a.Problems()) > 0 {
		t.Errorf("after the retry: %+v, %v", task, a.Problems())
	}
	if err := a.Retry(t.Context(), named("1")); admin.KindOf(err) != admin.KindRefused {
		t.Errorf("a retry of a running run: %v", err)
	}
	a.must(a.Cancel(t.Context(), named("1")))
	if (<-a.tasks).Type != flowapi.TaskCancel || a.report(task, flowapi.Report{Op: flowapi.OpBegin, Step: "b#1"}) {
		t.Error("a cancelled run goes on")
	}
	if o, _ := a.Wait(t.Context(), named("1")); o.State != flowapi.Cancelled {
		t.Errorf("the outcome is %+v", o)
	}
}

func TestRetryWaitsForTheStepOfACancelledRun(t *testing.T) {
	a, _ := pair(t, nil)
	a.work(flowapi.Workflow{Name: "w"})
	a.start("1")
	task := <-a.tasks
	a.report(task, flowapi.Report{Op: flowapi.OpBegin, Step: "a#1"})
	a.must(a.Cancel(t.Context(), named("1")))
	if err := a.Retry(t.Context(), named("1")); admin.KindOf(err) != admin.KindRefused {
		t.Fatalf("a retry while the step runs: %v", err)
	}
	a.report(task, flowapi.Report{Op: flowapi.OpSuspend})
	a.must(a.Retry(t.Context(), named("1")))
}

// A loop that resumes all messages in flight with the plain hooks must not damage a run.
func TestHooksLeaveRunsAlone(t *testing.T) {
	a, _ := pair(t, nil)
	a.start("1")
	p := a.profiler
	_ = p.Workflow("w").Do(t.Context(), "flow/w/1", func(context.Context) error { return nil })
	a.must(p.Flush(t.Context()))
	err := a.mirror.Settle("flow/w/1", mirror.Done)
	if m, _ := a.mirror.Get("flow/w/1"); m.State != mirror.InFlight || !errors.Is(err, mirror.ErrFlow) {
		t.Errorf("the run is %+v; %v", m, err)
	}
	if left := a.mirror.InFlight(); len(left) > 0 {
		t.Errorf("a successor's own loop would get %+v", left)
	}
}

func TestScheduleMakesUpForALimitedPause(t *testing.T) {
	a, _ := pair(t, nil)
	a.start("other") // waits for the term
	w := flowapi.Workflow{Name: "w", Cron: "0 * * * *", Zone: "UTC"}
	times, _ := w.Schedule()
	term, now := a.current(), time.Date(2030, 1, 1, 0, 30, 0, 0, time.UTC)
	term.mu.Lock()
	defer term.mu.Unlock()
	started := func(cron string, at time.Time) int { // as a new master
		w.Cron = cron
		before := len(term.runs)
		term.startDue(&queue{name: "w", settings: w, workers: []*worker{nil}, schedule: schedule{times: times}}, at)
		return len(term.runs) - before
	}
	for i, tt := range []struct {
		cron  string
		hours time.Duration
		want  int
	}{{"@hourly", 0, 0}, {"@hourly", 3, 3}, {"@hourly", 3, 0}, {"@hourly", 9000, maxMissed}, {"0 * * * *", 9005, 0}} {
		if got := started(tt.cron, now.Add(tt.hours*time.Hour)); got != tt.want {
			t.Errorf("case %d: %d runs, want %d", i, got, tt.want)
		}
	}
}
