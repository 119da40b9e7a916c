package runs

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/host/timing"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

// These tests are about a cache that is full, evicts, or is changed by an operator.

func text(size int) string { return `"` + strings.Repeat("x", size) + `"` }

func TestJournalGrowsAtTheLimitOfEntries(t *testing.T) {
	a, _ := pair(t, func(c *cache.Config) { c.MaxInFlight = 1 })
	a.work(flowapi.Workflow{Name: "w"})
	a.start("1")
	task := <-a.tasks
	defer time.AfterFunc(time.Minute, a.End).Stop() // a step that cannot be stored waits for ever
	for n := range 4 {
		a.step(task, fmt.Sprint("s#", n+1), text(200_000))
	}
}

func TestBacklogLeavesRoomToGrow(t *testing.T) {
	a, _ := pair(t, func(c *cache.Config) { c.MaxBytes, c.RingBytes = 16<<20, 4<<20 })
	var started int
	var err error
	for ; err == nil; started++ {
		err = a.Start(t.Context(), flowapi.Run{Workflow: "w", ID: fmt.Sprint(started), Input: []byte(text(100_000))})
	}
	if admin.KindOf(err) != admin.KindFull {
		t.Fatal(err)
	}
	a.start("0") // an id that is known needs no room
	a.work(flowapi.Workflow{Name: "w"})
	defer time.AfterFunc(time.Minute, a.End).Stop() // a step that cannot be stored waits for ever
	for range started - 1 {
		a.step(<-a.tasks, "s#1", text(80_000))
	}
}

func TestRemovedRunStaysRemoved(t *testing.T) {
	a, _ := pair(t, nil)
	a.work(flowapi.Workflow{Name: "w"})
	a.start("1")
	task := <-a.tasks
	a.report(task, flowapi.Report{Op: flowapi.OpBegin, Step: "a#1"})
	term := a.current()
	term.mu.Lock()
	a.must(a.entries().Remove(t.Context(), "flow/w/1"))
	term.mu.Unlock()
	a.report(task, flowapi.Report{Op: flowapi.OpComplete, Step: "a#1"})
	if a.report(task, flowapi.Report{Op: flowapi.OpBegin, Step: "b#1"}) || a.state("1") != "" {
		t.Fatalf("the run goes on, and has the state %q", a.state("1"))
	}
	a.start("1")
	if cancel, anew := <-a.tasks, <-a.tasks; cancel.Type != flowapi.TaskCancel || len(anew.Steps) > 0 {
		t.Errorf("the tasks are %+v and %+v", cancel, anew)
	}
}

// An import can bring a page long before its run, or after it.
func TestImportInAnyOrder(t *testing.T) {
	from, _ := pair(t, nil)
	to, _ := pair(t, nil)
	for _, id := range []string{"early", "late"} {
		from.must(from.Start(t.Context(), flowapi.Run{Workflow: "w", ID: id, Input: []byte(text(2 * pageThreshold))}))
	}
	to.start("other") // waits for the term
	term := to.current()
	to.work(flowapi.Workflow{Name: "w"})
	<-to.tasks
	for _, key := range []string{"flow-part/1/w/early", "flow/w/early", "flow/w/late", "flow-part/1/w/late"} {
		e, _ := from.entries().Message(key)
		to.must(to.entries().PutInFlight(t.Context(), key, e.Value))
		term.reconcile()
	}
	if page, _ := to.store.get("flow-part/1/w/early"); page.State != codec.InFlight {
		t.Errorf("the page of an unfinished run is %v", page.State)
	}
	if state := to.state("late"); state != flowapi.Running {
		t.Errorf("the run whose page came later is %s", state)
	}
}

// hourly returns a queue with an hourly schedule, and a function that counts the runs which a tick starts.
func hourly(a *side) (q *queue, tick func(hours time.Duration) int) {
	a.start("other") // waits for the term
	w := flowapi.Workflow{Name: "w", Cron: "@hourly", Zone: "UTC"}
	times, _ := w.Schedule()
	q = &queue{name: "w", settings: w, workers: []*worker{nil}, schedule: schedule{times: times}}
	term, now := a.current(), time.Date(2030, 1, 1, 0, 30, 0, 0, time.UTC)
	return q, func(hours time.Duration) int {
		term.mu.Lock()
		defer term.mu.Unlock()
		before := len(term.runs)
		term.startDue(q, now.Add(hours*time.Hour))
		return len(term.runs) - before
	}
}

func TestCursorOutlastsABusyWorkflow(t *testing.T) {
	a, _ := pair(t, func(c *cache.Config) {
		c.Caches = []cache.Spec{{Name: cache.DefaultName, MaxEntries: 20, Eternal: true}}
	})
	q, tick := hourly(a)
	for n := range 100 {
		tick(0)
		_, err := a.store.write(codec.Envelope{ID: fmt.Sprint(n)}, false)
		a.must(err)
	}
	q.schedule = schedule{times: q.schedule.times} // as on the next master
	if got := tick(2); got != 2 {
		t.Errorf("%d due times were made up for, want 2", got)
	}
}

func TestScheduleFollowsAClockThatWasWrong(t *testing.T) {
	a, _ := pair(t, nil)
	_, tick := hourly(a)
	if got := [...]int{tick(0), tick(9000), tick(0), tick(1)}; got != [...]int{0, maxMissed, 0, 1} {
		t.Errorf("the ticks have started %v runs", got)
	}
}

func TestScheduleThatReturnsBeginsAnew(t *testing.T) {
	a, _ := pair(t, nil)
	q, tick := hourly(a)
	tick(0)
	a.work(flowapi.Workflow{Name: "w"})
	<-a.tasks
	q.schedule = schedule{times: q.schedule.times}
	if got := tick(100); got != 0 {
		t.Errorf("%d due times of the pause were made up for", got)
	}
}

// The ids of a quiet workflow stay known on the next master too, and are forgotten in order.
func TestBusyWorkflowLeavesAQuietOneItsShare(t *testing.T) {
	for name, maps := range map[string]*cache.Maps{"command": nil, "package ha": {}} {
		t.Run(name, func(t *testing.T) {
			a, b := pair(t, func(c *cache.Config) {
				c.Caches, c.Maps = []cache.Spec{{Name: cache.DefaultName, MaxEntries: 40, Eternal: true}}, maps
			})
			finish := func(s *side, workflow string, from, to int) {
				for n := from; n < to; n++ {
					_, err := s.store.write(codec.Envelope{ID: fmt.Sprint(workflow, n), Workflow: workflow}, false)
					s.must(err)
				}
				s.must(s.cache().HeldOrAlone(t.Context(), s.cache().Pos()))
			}
			finish(a, "quiet", 0, 8)
			finish(a, "busy", 0, 100)
			b.lead(2, a)
			finish(b, "quiet", 8, 15)
			finish(b, "busy", 100, 200)
			for n := range 15 {
				if known := b.mirror.Completed("quiet", fmt.Sprint("quiet", n)); known != (n >= 5) {
					t.Errorf("quiet%d is known: %v", n, known)
				}
			}
			if n := b.entries().Len(); n != 40 || !b.store.has("busy170") {
				t.Errorf("the cache has %d entries, and not the 30 newest of the busy workflow", n)
			}
		})
	}
}

func TestScheduleThatTheMasterLacksIsAProblem(t *testing.T) {
	a, b := pair(t, nil)
	payload := appendLine(nil, cursor{format, "@hourly", "UTC", time.Now().Add(-time.Hour)})
	_, err := a.store.write(codec.Envelope{ID: cursorPrefix + "report", Payload: payload}, false)
	a.must(err)
	a.start("1") // waits for the commit
	b.lead(2, a)
	b.start("1") // waits for the term
	term := b.current()
	problems := func() string {
		term.mu.Lock()
		term.queue("report").lastServed = time.Time{}
		term.mu.Unlock()
		return fmt.Sprint(b.Problems())
	}
	for began := time.Now(); !strings.Contains(problems(), "cache rm flow-part/schedule/report"); {
		if !timing.Sleep(t.Context(), time.Millisecond) || time.Since(began) > time.Minute {
			t.Fatalf("the problems are %s", problems())
		}
	}
	term.mu.Lock()
	b.must(b.entries().Remove(t.Context(), cursorPrefix+"report"))
	term.mu.Unlock()
	if term.tick(); strings.Contains(problems(), "report") || b.store.has(cursorPrefix+"report") {
		t.Errorf("after the remedy the problems are %s", problems())
	}
}

func TestScheduleThatCannotStartItsRunIsAProblem(t *testing.T) {
	a, _ := pair(t, func(c *cache.Config) {
		c.Caches = []cache.Spec{{Name: cache.DefaultName, Eternal: true, LocalUpdates: true}}
	})
	term, err := a.awaitTerm(t.Context())
	a.must(err)
	report := flowapi.Workflow{Name: "report", Cron: "@hourly", Zone: "UTC"}
	term.join(&worker{}, flowapi.Work{Workflows: []flowapi.Workflow{report}})
	term.mu.Lock()
	term.queue("report").schedule.next = time.Now().Add(-time.Hour)
	term.mu.Unlock()
	term.tick()
	if got := fmt.Sprint(a.Problems()); !strings.Contains(got, "allow both in its settings") {
		t.Errorf("the problems are %s", got)
	}
}

func TestRemovedRunDoesNotStartBesideItsStep(t *testing.T) {
	a, _ := pair(t, nil)
	a.work(flowapi.Workflow{Name: "w"})
	a.start("1")
	task := <-a.tasks
	a.report(task, flowapi.Report{Op: flowapi.OpBegin, Step: "a#1"})
	term := a.current()
	term.mu.Lock()
	a.must(a.entries().Remove(t.Context(), "flow/w/1"))
	term.mu.Unlock()
	if err := a.Start(t.Context(), named("1")); !strings.Contains(fmt.Sprint(err), "twice at once") {
		t.Errorf("while the step is in progress, Start returns %v", err)
	}
	a.report(task, flowapi.Report{Op: flowapi.OpSuspend})
	a.start("1")
}
