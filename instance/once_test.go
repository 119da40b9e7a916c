package instance

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/instance/internal/steps"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// pauseProof has the settings of an instance that neither restarts its election nor loses its lease when its process is
// paused for 300 ms.
var pauseProof = []string{"failover.delay=500", "failover.retries=4"}

// What /v1/steps says is taken is kept, and a workflow that begins once is refused with
// the state of its message.
func TestTakenIsKept(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	masters := make(chan *Master, 8)
	work := func(ctx context.Context, m *Master) error { masters <- m; return idle(ctx, m) }
	// Filling the default of 100,000 places can stall a busy machine for longer than the lease.
	n := c.node("a", work, append(pauseProof, "failover.cache.max.in.flight=1000")...)
	cfg := n.stepsConfig()
	cfg.MaxPayload = 100
	n.steps = steps.New(cfg)
	defer c.running(n)()
	expect(t, "a's mastership", masters)

	start := func(id string) admin.Step {
		return admin.Step{ID: id, Kind: admin.StepWorkflow, Step: "orders", Phase: admin.StepStarted, Once: new(false)}
	}
	report := func(want admin.Kind, state string, s admin.Step) {
		t.Helper()
		a, err := n.steps.Report(t.Context(), []admin.Step{s})
		e, _ := err.(*admin.Error)
		if admin.KindOf(err) != want || e != nil && (e.State != state || a.Taken != 0) {
			t.Errorf("%s: %+v, %v; want %q", s.ID, a, err, want)
		}
	}
	once := start("o-1")
	once.Once = new(true)
	report("", "", once)
	report(admin.KindDuplicate, "in-flight", once)
	end := start("o-1")
	end.Phase = admin.StepCompleted
	report("", "", end)
	report(admin.KindDuplicate, "done", once)
	report("", "", start("o-1")) // without once it is another attempt
	report("", "", end)

	large := start("large")
	large.Payload = strings.Repeat("x", 101)
	report(admin.KindTooLarge, "", large)

	// A predecessor has left all but three places.
	named, err := n.cache.Named(cache.DefaultName)
	if err != nil {
		t.Fatal(err)
	}
	most := n.settings.Cache.MaxInFlight
	for i := range most - 3 {
		if _, err := named.Write(t.Context(), fmt.Sprint("left-", i), nil, true); err != nil {
			t.Fatal(err)
		}
	}
	var all []admin.Step
	for i := range 10 {
		all = append(all, start(fmt.Sprint("new-", i)))
	}
	a, err := n.steps.Report(t.Context(), all)
	if admin.KindOf(err) != admin.KindFull || a.Taken != 3 {
		t.Errorf("%+v, %v; want 3 of 10", a, err)
	}
	report("", "", start("left-1")) // it has its place
	if _, err := n.ledger.NewSession().Call(&call.Commit{}); err != nil {
		t.Fatal(err)
	}
	for i := range 3 {
		if m, ok := n.mirror.Get(fmt.Sprint("new-", i)); !ok {
			t.Errorf("new-%d was taken and is not kept: %+v", i, m)
		}
	}
}

// The work has died and was started again on the same master. What it had begun is no longer under way, so it
// begins once more, but only once.
func TestOnceAfterARestart(t *testing.T) {
	system.Bulky(t)
	t.Parallel()
	c := newCluster(t)
	masters, die := make(chan *Master, 8), make(chan error)
	n := c.node("a", func(ctx context.Context, m *Master) error {
		masters <- m
		select {
		case err := <-die:
			return err
		case <-ctx.Done():
			return nil
		}
	}, pauseProof...)
	defer c.running(n)()
	once := []admin.Step{
		{ID: "o-1", Kind: admin.StepWorkflow, Step: "orders", Phase: admin.StepStarted, Once: new(true)},
	}
	for run := range 2 {
		if run > 0 {
			die <- errors.New("crashed")
		}
		expect(t, "the start of the work", masters)
		for _, want := range []admin.Kind{"", admin.KindDuplicate} {
			if _, err := n.steps.Report(t.Context(), once); admin.KindOf(err) != want {
				t.Errorf("run %d: %v, want %q", run, err, want)
			}
		}
	}
}
