// Package flowtest runs workflows in unit tests, on the real engine and without a cluster.
//
//	parcel, err := flowtest.Run(t, orders, order, flowtest.Signal(paid, 20), flowtest.Replay())
//
// After [New], the application itself can start runs, send signals and wait. While a test waits for a result and no
// step runs, the time of the runs jumps to the end of the next sleep, back-off or timeout. time.Now does not jump.
// Schedules start no runs.
package flowtest

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
	"github.com/interlok-ha/interlok-ha/internal/workflow/testkit"
)

// Option is a setting for [Run] or [New].
type Option func(*settings)

type settings struct {
	workflows []flow.Definition
	signals   []func(ctx context.Context, to flow.Definition, key string) error
	replay    bool
}

// runID is the id of the run that Run starts.
const runID = "test"

// With adds workflows, such as those of children.
func With(workflows ...flow.Definition) Option {
	return func(s *settings) {
		for _, w := range workflows {
			if !slices.Contains(s.workflows, w) {
				s.workflows = append(s.workflows, w)
			}
		}
	}
}

// Signal passes a value to the run of [Run] before that begins. Several values arrive in their order.
func Signal[T any](signal flow.Signal[T], value T) Option {
	return func(s *settings) {
		s.signals = append(s.signals, func(ctx context.Context, to flow.Definition, key string) error {
			return signal.Send(ctx, to, runID, key, value)
		})
	}
}

// Replay replays each workflow before every step and at its end, and gives the run up unless it repeats its steps and
// its result. Each step still runs once.
func Replay() Option { return func(s *settings) { s.replay = true } }

// Run runs a workflow with the id "test" on an engine of its own, and returns what [flow.Workflow.Wait] does. It
// returns an error if the run could never end, as without a signal that it needs. Parallel tests may call Run.
func Run[In, Out any](t testing.TB, w *flow.Workflow[In, Out], in In, options ...Option) (out Out, _ error) {
	t.Helper()
	i := open(t, 0, append([]Option{With(w)}, options...))
	defer i.close()
	i.host.Close() // only the context leads to this engine, so a parallel test with New is not disturbed

	if err := w.Start(i.ctx, runID, in); err != nil {
		return out, err
	}
	for n, send := range i.signals {
		if err := send(i.ctx, w, "test-"+strconv.Itoa(n)); err != nil {
			return out, err
		}
	}

	i.serve()
	return w.Wait(i.ctx, runID)
}

// Instance stands in for an instance in one test.
type Instance struct {
	settings
	engine *testkit.Engine
	host   *flow.Host
	ctx    context.Context
	cancel context.CancelFunc
	served chan error // receives the result of Serve; nil until that was called
}

// New runs the workflows that [With] names until the test ends. Their methods then work as on a master.
func New(t testing.TB, options ...Option) *Instance {
	t.Helper()
	i := open(t, 10*time.Second, options)
	t.Cleanup(i.close)
	if len(i.signals) > 0 {
		t.Fatal("flowtest: the option Signal is for Run; after New, call the signal's method Send")
	}
	i.serve()
	return i
}

// Context returns a context that selects this instance. It is needed only if parallel tests call New for one workflow.
func (i *Instance) Context() context.Context { return i.ctx }

// Advance lets this much time pass for the runs, and returns once each has ended or waits.
func (i *Instance) Advance(d time.Duration) {
	for i.ctx.Err() == nil {
		skipped, busy, _ := i.engine.Skip(max(0, d)) // a run that is stuck is at rest too
		d -= skipped
		if d < time.Millisecond && !busy {
			return
		}
		time.Sleep(testkit.PollEvery)
	}
}

// open creates an engine and a host for the workflows, but does not run them yet.
func open(t testing.TB, deadlockTimeout time.Duration, options []Option) *Instance {
	t.Helper()
	i := &Instance{}
	for _, o := range options {
		o(&i.settings)
	}

	engine, err := testkit.Open(openTestCache, testkit.Config{Replay: i.replay, DeadlockTimeout: deadlockTimeout})
	if err != nil {
		t.Fatalf("flowtest: %v", err)
	}

	i.engine = engine
	cfg := flow.HostConfig{Workflows: i.workflows, Cluster: fmt.Sprintf("%p", i), Engine: engine, Leads: engine.Leads}
	if i.host, err = flow.NewHost(cfg); err != nil {
		_ = engine.Close()
		t.Fatal(err)
	}
	i.ctx, i.cancel = context.WithCancel(context.WithValue(t.Context(), flowapi.EngineKey{}, i.engine))
	return i
}

// serve starts to run the workflows, and returns once the engine passes runs to them, or Serve has failed.
func (i *Instance) serve() {
	i.served = make(chan error, 1)
	go func() { i.served <- i.host.Serve(i.ctx, i.ctx) }()
	for !i.engine.Serving() && len(i.served) == 0 {
		time.Sleep(testkit.PollEvery)
	}
}

func (i *Instance) close() {
	i.cancel()
	if i.served != nil {
		<-i.served
	}
	i.host.Close()
	_ = i.engine.Close() // it has nothing to store
}
