//go:build linux

package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// story runs the steps of one case. Its ids get a prefix, so that all stories can share an instance.
type story struct {
	t        *testing.T
	prefix   string
	profiler *profiler.Profiler
}

func (s story) begin(
	ctx context.Context, kind profiler.Kind, name, id string, options ...profiler.StepOption,
) (context.Context, func(error)) {
	s.t.Helper()
	ctx, span, _ := s.profiler.Step(kind, name, options...).Begin(ctx, s.prefix+id)
	if refused := context.Cause(ctx); refused != nil {
		s.t.Fatal(refused)
	}
	return ctx, func(err error) { span.End(&err) }
}

func (s story) workflow(ctx context.Context, name string) (context.Context, func(error)) {
	return s.begin(ctx, profiler.Workflow, name, "order", profiler.Again())
}

// ship begins the producer.
func (s story) ship(ctx context.Context, id string) func(error) {
	s.t.Helper()
	_, end := s.begin(ctx, profiler.Producer, "ship", id)
	return end
}

// shipParcel begins the producer with Fence, so that its parcel gets an entry.
func (s story) shipParcel(ctx context.Context, id string) func(error) {
	s.t.Helper()
	_, end := s.begin(ctx, profiler.Producer, "ship", id, profiler.Fence(), profiler.Alone())
	return end
}

// want waits until the record of an id has this state, workflow and attempts, and these lists.
func (s story) want(id, want string) {
	s.t.Helper()
	client, got := adminclient.New(os.Getenv("INTERLOK_HA_SOCKET")), ""
	defer func() {
		if got != want {
			s.t.Logf("it is %s", got)
		}
	}()
	lab.Wait(s.t, id+" is "+want, soon/4, func() bool {
		e, _ := client.CacheGet(s.t.Context(), "FAILOVER_CACHE", s.prefix+id, false)
		got = fmt.Sprint(e.State, " ", e.Workflow, " ", e.Attempts)
		list := func(name string, values ...string) {
			if text := strings.Join(values, ","); text != "" {
				got += " " + name + "=" + strings.ReplaceAll(text, s.prefix, "")
			}
		}
		list("published", e.Published...)
		list("doubt", e.Doubt...)
		list("parcels", e.Parcels...)
		list("of", e.PartOf)
		return got == want
	})
}

var errClosed = errors.New("the carrier is closed")

var stories = map[string]func(ctx context.Context, s story){
	"nested": func(ctx context.Context, s story) {
		ctx, end := s.workflow(ctx, "orders")
		_, paid := s.workflow(ctx, "payments")
		paid(nil)
		s.ship(ctx, "order")(nil)
		s.want("order", "in-flight orders 1 published=ship")
		end(nil)
		s.want("order", "done orders 1")
	},
	"nested, and the caller fails": func(ctx context.Context, s story) {
		ctx, end := s.workflow(ctx, "orders")
		_, paid := s.workflow(ctx, "payments")
		paid(nil)
		end(errClosed)
		s.want("order", "failed orders 1")
	},
	"nested, and the callee fails": func(ctx context.Context, s story) {
		ctx, end := s.workflow(ctx, "orders")
		_, paid := s.workflow(ctx, "payments")
		paid(errClosed)
		end(nil)
		s.want("order", "done orders 1")
	},
	"retried": func(ctx context.Context, s story) {
		first, end := s.workflow(ctx, "orders")
		s.ship(first, "order")(errClosed)
		end(errClosed)
		s.want("order", "failed orders 1 doubt=ship")
		second, end := s.workflow(ctx, "orders")
		s.ship(second, "order")(nil)
		s.want("order", "in-flight orders 2 published=ship doubt=ship")
		end(nil)
		s.want("order", "done orders 2")
	},
	"overlapping publishes": func(ctx context.Context, s story) {
		ctx, _ = s.workflow(ctx, "orders")
		first, second := s.ship(ctx, "order"), s.ship(ctx, "order")
		first(errClosed)
		second(nil)
		s.ship(ctx, "order")(nil)
		s.want("order", "in-flight orders 1 published=ship doubt=ship")
	},
	"parcels": func(ctx context.Context, s story) {
		ctx, end := s.workflow(ctx, "orders")
		s.shipParcel(ctx, "p1")(nil)
		s.want("p1", "done ship 1 of=order")
		s.want("order", "in-flight orders 1 published=ship parcels=p1")
		second, third := s.shipParcel(ctx, "p2"), s.shipParcel(ctx, "p3")
		s.want("p3", "in-flight  1 doubt=ship of=order")
		second(errClosed)
		third(nil)
		s.want("p2", "failed  1 doubt=ship of=order")
		end(nil)
		s.want("order", "done orders 1")
		s.want("p2", "failed  1 doubt=ship of=order")
		s.want("p3", "done ship 1 of=order")
	},
}

func TestRecordsOfWrappedSteps(t *testing.T) {
	t.Parallel()
	if !isCommand() {
		_, passed := startAsCommand(t, lab.New(t, "failover.delay=250", "failover.retries=10"), "a")
		passed()
		return
	}

	for name, tell := range stories {
		t.Run(name, func(t *testing.T) {
			tell(t.Context(), story{t: t, prefix: name + " ", profiler: openProfiler(t)})
		})
	}
}
