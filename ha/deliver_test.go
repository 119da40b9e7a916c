package ha_test

import (
	"context"
	"errors"
	"strconv"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/ha"
	"github.com/interlok-ha/interlok-ha/ha/hatest"
	inst "github.com/interlok-ha/interlok-ha/instance"
	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// delivering is the work of one term.
type delivering struct {
	ctx context.Context
	*profiler.Profiler
}

func deliveringCluster(t *testing.T) (*hatest.Cluster, <-chan delivering) {
	set := []string{"failover.cache.max.entries=100", "failover.cache.max.in.flight=100"}
	terms := make(chan delivering, 8)
	work := func(ctx context.Context, m *inst.Master) error {
		terms <- delivering{ctx, m.Profiler()}
		<-ctx.Done()
		return ctx.Err()
	}
	return hatest.New(t, 3, ha.Config{Lease: 2 * time.Second, Set: set, Work: work}, nil), terms
}

// charging returns a handler that counts its charges, and then returns *outcome.
func charging(charges *int, outcome *error) func(context.Context) error {
	return func(ctx context.Context) error {
		_, err := profiler.Effect(ctx, "charge", "", func(context.Context, string) (int, error) {
			*charges++
			return 1, nil
		})
		return errors.Join(err, *outcome)
	}
}

func TestHalfDoneOrderSurvivesOtherHooksInvalidRequestsAndACrash(t *testing.T) {
	system.MostlyWaits(t)
	c, terms := deliveringCluster(t)
	first, p, charges, outcome := c.Master(), <-terms, 0, errors.New("no carrier")
	handle, nothing := charging(&charges, &outcome), func(context.Context) error { return nil }
	_ = p.Workflow("orders", profiler.Once()).Do(p.ctx, "o-1", nothing)
	if err := p.Workflow("orders").Deliver(p.ctx, "o-2", handle); !errors.Is(err, outcome) {
		t.Fatal(err)
	}
	_ = p.Workflow("audit", profiler.Once()).Do(p.ctx, "o-2", nothing)
	_ = p.Flush(p.ctx)
	invalid, errInvalid := p.Workflow("orders"), errors.New("invalid")
	for i := range 500 { // more than the cache keeps
		err := invalid.Deliver(p.ctx, "x-"+strconv.Itoa(i), func(context.Context) error { return errInvalid })
		if err != errInvalid {
			t.Fatal(err)
		}
	}
	if err := p.Workflow("orders").Deliver(p.ctx, "o-3", nothing); err != nil {
		t.Fatal(err)
	}
	first.Crash()

	p, outcome = <-terms, nil
	for _, id := range []string{"o-1", "o-2", "o-3"} {
		if err := p.Workflow("orders").Deliver(p.ctx, id, handle); err != nil || charges != 1 {
			t.Fatalf("%s: %d charges, error %v", id, charges, err)
		}
	}
	for _, name := range []string{"orders", "audit"} {
		err := p.Workflow(name, profiler.Once()).Do(p.ctx, "o-2", nothing)
		if duplicate, ok := errors.AsType[*profiler.DuplicateError](err); !ok || !duplicate.Done {
			t.Errorf("Once has returned %v in %s", err, name)
		}
	}
}

func TestHandoverLetsAnEffectFinish(t *testing.T) {
	system.MostlyWaits(t)
	c, terms := deliveringCluster(t)
	c.Master()
	p, calls := <-terms, 0
	begun, ended := make(chan struct{}), make(chan error)
	handle := func(ctx context.Context) error {
		_, err := profiler.Effect(ctx, "ship", "", func(ctx context.Context, _ string) (any, error) {
			if calls++; calls == 1 {
				close(begun)
				<-p.ctx.Done()
			}
			return nil, ctx.Err()
		})
		return err
	}
	go func() { ended <- p.Workflow("orders").Deliver(p.ctx, "o-17", handle) }()
	select {
	case <-begun:
	case err := <-ended:
		t.Fatalf("the delivery has ended before its effect began: %v", err)
	}
	c.HandOver()
	next := <-terms
	err := errors.Join(<-ended, next.Workflow("orders").Deliver(next.ctx, "o-17", handle))
	if err != nil || calls != 1 {
		t.Errorf("%d calls, error %v", calls, err)
	}
}
