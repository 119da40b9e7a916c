package instance

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/instance/internal/work"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/mirror"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// node makes an instance that does not run yet.
func (c *cluster) node(name string, work func(ctx context.Context, m *Master) error, set ...string) *Node {
	c.t.Helper()
	cfg := c.config(name, set...)
	s, err := config.Load(config.Source{Environ: cfg.Environ, Sets: cfg.Set, Hostname: "test"})
	if err != nil {
		c.t.Fatal(err)
	}
	n, err := New(Config{
		Settings: s, Environ: cfg.Environ, SocketPath: cfg.SocketPath, Work: work,
		Abort: func(why string) { c.t.Error(why) },
	})
	if err != nil {
		c.t.Fatal(err)
	}
	return n
}

// running runs it until stop is called, which returns when it has ended.
func (c *cluster) running(n *Node) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- n.Run(ctx) }()
	stop = sync.OnceFunc(func() {
		cancel()
		if err := <-ended; err != nil {
			c.t.Error(err)
		}
	})
	c.t.Cleanup(stop)
	return stop
}

// The guard runs out, as when the process stood still, and the election has not
// said so: what the work leaves is in flight, and when the guard is renewed the
// work is called again and told of it.
func TestExpiredKeepsInFlight(t *testing.T) {
	system.Test(t)
	t.Parallel()
	for _, tt := range []struct {
		name  string
		early bool // the guard is open again before the work has returned
	}{{"renewed before the work has returned", true}, {"renewed after it", false}} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			var n *Node
			open := func(until time.Duration) {
				n.work.Guard(election.Guard{Epoch: n.manager.Guard().Epoch(), Until: now() + until})
			}
			masters, begun, over := make(chan *Master, 8), make(chan struct{}), make(chan struct{})
			calls := 0
			c := newCluster(t)
			n = c.node("a", func(ctx context.Context, m *Master) error {
				if calls++; calls > 1 {
					masters <- m
					<-ctx.Done()
					return nil
				}
				return m.Profiler().Workflow("orders").Do(ctx, "o-17", func(ctx context.Context) error {
					close(begun)
					<-ctx.Done()
					over <- struct{}{} // nobody closes the guard after this
					if tt.early {
						open(time.Second)
					}
					return context.Cause(ctx)
				})
			}, "failover.retries=50") // a real stall must not end the term, which could then record no error
			c.running(n)
			expect(t, "the first call", begun)
			for expired := false; !expired; { // the election renews it meanwhile
				n.work.Guard(election.Guard{Epoch: n.manager.Guard().Epoch(), Until: now() - 1})
				select {
				case <-over:
					expired = true
				case <-time.After(50 * time.Microsecond):
				}
			}
			m := expect(t, "the second call", masters)
			if err := n.profiler.Flush(t.Context()); err != nil {
				t.Fatal(err)
			}
			for when, left := range map[string][]mirror.Message{"at its start": m.InFlight(), "later": n.mirror.InFlight()} {
				if len(left) != 1 || left[0].ID != "o-17" || left[0].Error == "" {
					t.Errorf("in flight %s: %+v; want what the first call left", when, left)
				}
			}
			// What fails now fails for its own reasons.
			_ = m.Profiler().Workflow("orders").Do(t.Context(), "o-18", func(context.Context) error { return errNoStock })
			if err := n.profiler.Flush(t.Context()); err != nil {
				t.Fatal(err)
			}
			if msg, _ := n.mirror.Get("o-18"); msg.State != mirror.Failed {
				t.Errorf("a workflow that failed in the second call is %v", msg.State)
			}
		})
	}
}

var errNoStock = errors.New("no stock")

// A term forgets what ran here in an earlier one, because another master may have done it since.
func TestOpenResetsMirror(t *testing.T) {
	c := newCluster(t)
	n := c.node("a", idle)
	defer n.close()
	none, _ := work.New(work.Config{})
	r := &replicatedWork{Work: none, node: n}
	r.Open(1)

	// The instance does not run, so the test gives its ledger a lease.
	var err error
	n.mirror, err = mirror.New(mirror.Config{Cache: n.cache.Cache})
	if err != nil {
		t.Fatal(err)
	}
	session := n.mirror.Deliveries().(ledger.Keeper).Ledger().NewSession()
	_, err = session.Call(&call.BeginReport{Workflow: "orders", Message: "o-17"})
	if err != nil {
		t.Fatal(err)
	}

	r.Epoch(2) // the term goes on
	if !n.mirror.Runs("o-17") {
		t.Error("the message has ended with a greater epoch")
	}
	r.Open(3)
	if n.mirror.Runs("o-17") {
		t.Error("the message still runs at the start of a term")
	}
}

// The end of mastership ends the workflows that a workload has reported the
// start of, and leaves their messages in flight.
func TestStoppedForgetsSteps(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	masters := make(chan *Master, 8)
	n := c.node("a", func(ctx context.Context, m *Master) error { masters <- m; return idle(ctx, m) })
	stop := c.running(n)
	expect(t, "a's mastership", masters)
	if _, err := n.steps.Report(t.Context(), started(admin.StepWorkflow, "orders")); err != nil {
		t.Fatal(err)
	}
	b := c.start("b", idle)
	for len(n.Status().Cache.InSync) == 0 {
		time.Sleep(10 * time.Millisecond)
	}
	if _, err := n.steps.Report(t.Context(), started(admin.StepProducer, "publish")); err != nil {
		t.Fatal(err)
	}
	stop()
	if open := n.profiler.Stats().Open; open != 0 {
		t.Errorf("%d messages are open; want none", open)
	}
	left := expect(t, "b's mastership", b.masters).InFlight()
	if len(left) != 1 || left[0].ID != "o-17" || !left[0].Doubt("publish") {
		t.Errorf("in flight: %+v; want o-17 with its publish in doubt", left)
	}
}

// started returns a report that a step of the message o-17 has begun.
func started(kind, name string) []admin.Step {
	return []admin.Step{{ID: "o-17", Kind: kind, Step: name, Phase: admin.StepStarted, Once: new(false)}}
}
