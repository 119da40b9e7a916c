package ha_test

import (
	"context"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/ha"
	"github.com/interlok-ha/interlok-ha/ha/hatest"
	embedded "github.com/interlok-ha/interlok-ha/instance"
	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// The charge lasts until the handover has begun, and the refund follows it.
func TestGracefulDeliveryEndsDuringAHandover(t *testing.T) {
	system.Test(t)
	t.Parallel()
	charging, ended := make(chan struct{}, 10), make(chan error, 10)
	work := func(term context.Context, m *embedded.Master) error {
		charge := func(context.Context, string) (any, error) {
			charging <- struct{}{}
			<-term.Done()
			return nil, nil
		}
		orders := m.Profiler().Workflow("orders", profiler.Graceful())
		ended <- orders.Deliver(term, "o-17", func(ctx context.Context) error {
			if _, err := profiler.Effect(ctx, "charge", "", charge); err != nil {
				return err
			}
			return profiler.Undo(ctx, "refund", "", func(ctx context.Context, _ string) error { return ctx.Err() })
		})
		<-term.Done()
		return nil
	}
	c := hatest.New(t, 3, ha.Config{Lease: 3 * time.Second, Work: work}, nil)
	select {
	case <-charging:
	case err := <-ended:
		t.Fatalf("the delivery has ended before the handover: %v", err)
	}
	c.HandOver()
	if err := <-ended; err != nil {
		t.Error(err)
	}
}
