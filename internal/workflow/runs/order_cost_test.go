package runs

import (
	"context"
	"fmt"
	"net/netip"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

// backlog is an engine without slaves or a disk, in which runs wait. The benchmark plays the program.
type backlog struct {
	*Engine
	b       *testing.B
	keys    int // The runs use this many order keys in turn. With 0 they have none.
	started int
}

func newBacklog(b *testing.B, runs, keys int) *backlog {
	l := &backlog{b: b, keys: keys}
	c, err := cache.Open(cache.Config{
		Cluster:     "bench",
		Name:        "a",
		Bind:        netip.MustParseAddrPort("127.0.0.1:0"),
		MaxBytes:    1 << 30,
		MaxInFlight: 100_000,
	})
	l.must(err)
	l.must(c.Promote(cache.Reign{Epoch: 1, Instance: c.Instance()}))

	b.ReportAllocs()
	return l
}

func (l *backlog) must(err error) {
	if err != nil {
		l.b.Fatal(err)
	}
}

func (l *backlog) start() {
	run := named(strconv.Itoa(l.started))
	if l.keys > 0 {
		run.OrderKey = strconv.Itoa(l.started % l.keys)
	}
	l.started++
	l.must(l.Start(l.b.Context(), run))
}

// takeOver begins a new term, and returns once it has read all runs.
func (l *backlog) takeOver() {
	l.Open()
	<-l.term.Load().allRead
}

// work connects a program, which calls run for each attempt.
func (l *backlog) work(run func(flowapi.Task)) {
	go func() {
		work := flowapi.Work{Workflows: []flowapi.Workflow{{Name: "w"}}}
		_ = l.Work(l.b.Context(), work, func(task flowapi.Task) error {
			if task.Type == flowapi.TaskRun {
				go run(task)
			}
			return nil
		})
	}()
}

func (l *backlog) report(task flowapi.Task, op, step string) {
	if _, err := l.Report(l.b.Context(), flowapi.Report{Attempt: task.Attempt, Op: op, Step: step}); err != nil {
		l.b.Error(err)
	}
}

// BenchmarkOrderBacklog measures a start, an end and the findings of a status while many runs wait for one key.
func BenchmarkOrderBacklog(b *testing.B) {
	for _, runs := range []int{2000, 20_000} {
		b.Run(fmt.Sprint("runs=", runs), func(b *testing.B) {
			l := newBacklog(b, runs, 1)
			tasks := make(chan flowapi.Task, 1)
			l.work(func(task flowapi.Task) { tasks <- task })

			spent := stopwatch{}
			for b.Loop() {
				spent.measure("ns/start", l.start)
				spent.measure("ns/end", func() { l.report(<-tasks, flowapi.OpComplete, "") })
				spent.measure("ns/status", l.status)
			}
			spent.report(b)
		})
	}
}

// BenchmarkOrderFamilies is like BenchmarkOrderBacklog, but each waiting run was retried, and has a child that is held
// back until the run has the turn. The metric ns/end is the time to complete one parent and its child.
func BenchmarkOrderFamilies(b *testing.B) {
	for _, runs := range []int{2000, 20_000} {
		b.Run(fmt.Sprint("runs=", runs), func(b *testing.B) {
			l := newBacklog(b, 0, 1)
			for range runs {
				l.addRetriedFamily()
			}
			tasks := make(chan flowapi.Task, 2)
			l.work(func(task flowapi.Task) { tasks <- task })

			spent := stopwatch{}
			for b.Loop() {
				spent.measure("ns/start+cancel+retry", l.addRetriedFamily)
				spent.measure("ns/end", func() {
					l.report(<-tasks, flowapi.OpComplete, "")
					l.report(<-tasks, flowapi.OpComplete, "")
				})
				spent.measure("ns/status", l.status)
			}
			spent.report(b)
		})
	}
}

// addRetriedFamily starts a run and a child of it, cancels both, and retries them.
func (l *backlog) addRetriedFamily() {
	parent := named(strconv.Itoa(l.started))
	l.start()

	child := flowapi.Run{Workflow: "w", ID: "w/" + parent.ID + "/(w)#1", Child: true}
	l.must(l.Start(l.b.Context(), child))
	l.must(l.Cancel(l.b.Context(), parent))
	l.must(l.Retry(l.b.Context(), parent))
}

func (l *backlog) status() {
	l.Problems()
	l.Advice()
}

// stopwatch sums up the measured times for each metric of a benchmark, such as "ns/end".
type stopwatch map[string]time.Duration

func (s stopwatch) measure(unit string, f func()) {
	began := time.Now()
	f()
	s[unit] += time.Since(began)
}

func (s stopwatch) report(b *testing.B) {
	for unit, d := range s {
		b.ReportMetric(float64(d)/float64(b.N), unit)
	}
}

// BenchmarkOrderTakeover measures how long a new master with 20,000 runs takes until it works, and has read them all.
func BenchmarkOrderTakeover(b *testing.B) {
	for _, keys := range []int{0, 1} {
		b.Run(fmt.Sprint("keys=", keys), func(b *testing.B) {
			l := newBacklog(b, 20_000, keys)
			var untilWork time.Duration
			for b.Loop() {
				began := time.Now()
				l.Open()
				for l.current() == nil {
					time.Sleep(100 * time.Microsecond)
				}
				untilWork += time.Since(began)
				<-l.current().allRead
			}
			b.ReportMetric(float64(untilWork)/float64(b.N), "ns-until-work/op")
		})
	}
}

// commitEvery returns a stand-in for slaves that confirm all writes once in each interval.
func commitEvery(ctx context.Context, c *cache.Cache, interval time.Duration) func(context.Context, cache.Pos) error {
	changed := sync.NewCond(new(sync.Mutex))
	var committed uint64
	go func() {
		for isOver := false; !isOver; {
			time.Sleep(interval)
			isOver = ctx.Err() != nil
			changed.L.Lock()
			committed = c.Pos().N
			changed.L.Unlock()
			changed.Broadcast()
		}
	}()

	return func(_ context.Context, at cache.Pos) error {
		changed.L.Lock()
		defer changed.L.Unlock()
		for committed < at.N && ctx.Err() == nil {
			changed.Wait()
		}
		return ctx.Err()
	}
}

// BenchmarkOrderRate measures how fast 64 slots work off runs of one step, with 64 keys and with none. Short commits
// show the cost in CPU time, and long ones show whether a turn needs a commit of its own.
func BenchmarkOrderRate(b *testing.B) {
	for _, commit := range []time.Duration{100 * time.Microsecond, 10 * time.Millisecond} {
		for _, keys := range []int{0, defaultConcurrency} {
			b.Run(fmt.Sprintf("commit=%v/keys=%d", commit, keys), func(b *testing.B) { measureRate(b, commit, keys) })
		}
	}
}

func measureRate(b *testing.B, commit time.Duration, keys int) {
	const runs = 100 * defaultConcurrency
	for b.Loop() {
		b.StopTimer()
		l := newBacklog(b, runs, keys)
		ctx, stopCommits := context.WithCancel(b.Context())
		l.store.awaitCommit = commitEvery(ctx, l.cache().Cache, commit)
		l.takeOver()
		b.StartTimer()

		var left sync.WaitGroup
		left.Add(runs)
		l.work(func(task flowapi.Task) {
			l.report(task, flowapi.OpBegin, "post#1")
			l.report(task, flowapi.OpComplete, "post#1")
			l.report(task, flowapi.OpComplete, "")
			left.Done()
		})
		left.Wait()
		l.End()
		stopCommits()
	}
	b.ReportMetric(float64(runs*b.N)/b.Elapsed().Seconds(), "runs/s")
}
