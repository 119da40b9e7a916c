package steps

import (
	"context"
	"testing"
	"time"
)

func TestJobDeliversAgainAfterAHandoverIsCalledOff(t *testing.T) {
	s := serve(t)
	invoices := connect(t).Workflow("invoices")
	deliver := func(id string) error {
		return invoices.Deliver(t.Context(), id, func(context.Context) error { return nil })
	}

	for _, id := range []string{"i-1", "i-2"} {
		s.stopRequestedAt.Store(new(time.Now()))
		if err := deliver(id); err == nil {
			t.Fatalf("%s was delivered while a handover waits for the job, want a refusal", id)
		}

		s.stopRequestedAt.Store(nil)
		if err := deliver(id); err != nil {
			t.Fatalf("delivery of %s after the call-off: %v, want no error", id, err)
		}
	}
}

// watchStop implements Config.WatchStop, and takes each program for the job of a timer.
func (s *served) watchStop(int) func() (time.Time, bool) {
	return func() (time.Time, bool) {
		if since := s.stopRequestedAt.Load(); since != nil {
			return *since, true
		}
		return time.Time{}, false
	}
}
