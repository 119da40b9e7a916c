package steps

import (
	"context"
	"iter"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// slowLister is a store whose list of the messages in flight takes until the test ends it.
type slowLister struct {
	ledger.Store
	began, mayEnd chan struct{}
}

func (s *slowLister) InFlight(workflow string) iter.Seq[record.Record] {
	close(s.began)
	<-s.mayEnd
	return s.Store.InFlight(workflow)
}

func TestPollOfResumeDelaysNeitherDeliveryNorRenewal(t *testing.T) {
	lister := &slowLister{began: make(chan struct{}), mayEnd: make(chan struct{})}
	serveStore(t, func(store ledger.Store) ledger.Store {
		lister.Store = store
		return lister
	})
	orders := connect(t).Workflow("orders")
	caller, err := orders.ForAdapter().Dial(t.Context())
	if err != nil {
		t.Fatal(err)
	}

	polled := make(chan error)
	go func() {
		_, err := caller.Call(&call.Due{Workflow: "orders"})
		polled <- err
	}()
	<-lister.began

	delivered := make(chan error, 1)
	go func() {
		delivered <- orders.Deliver(t.Context(), "o-17", func(ctx context.Context) error {
			if _, err := caller.Call(&call.Lease{}); err != nil {
				return err
			}
			_, err := profiler.Effect(ctx, "ship", "", func(context.Context, string) (int, error) { return 1, nil })
			return err
		})
	}()

	select {
	case err := <-delivered:
		if err != nil {
			t.Errorf("the delivery has failed: %v", err)
		}
	case <-time.After(20 * time.Second):
		t.Error("the delivery waits for the poll")
	}

	close(lister.mayEnd)
	if err := <-polled; err != nil {
		t.Errorf("the poll has failed: %v", err)
	}
}
