package steps

import (
	"context"
	"errors"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/internal/delivery"
)

// deliveryOf returns the context with which to begin the workflow that st reports, and the Delivery through which a
// commit can be awaited. Only a later report says whether the program waits for a commit, so the Delivery is always
// prepared for that.
func deliveryOf(st *admin.Step) (context.Context, *delivery.Delivery) {
	source := delivery.Source{Repeats: st.Repeats, Stamp: st.Stamp, Awaits: true, Reported: true}
	return delivery.New(context.Background(), source)
}

// commitIfRequested waits until all step reports so far are committed, if the report st asks for that.
func (s *Tracker) commitIfRequested(ctx context.Context, st *admin.Step, from *delivery.Delivery) error {
	if !st.Commit {
		return nil
	}
	return s.commit(ctx, from)
}

// commitAll commits what has been reported so far, for a message whose end is not reported yet.
func (s *Tracker) commitAll(ctx context.Context) error {
	s.mu.Lock()
	from := s.latest
	s.mu.Unlock()
	return s.commit(ctx, from)
}

// commit waits until all reports so far are committed. If that takes too long or too few slaves are in sync, it waits
// for the renewal of the lease instead, like [delivery.Delivery.Wait]. It then returns nil, because the program has
// done the work already. It fails if the term ends, or the instance stops.
func (s *Tracker) commit(ctx context.Context, from *delivery.Delivery) error {
	from.Guard()
	if err := from.Wait(ctx); err != nil {
		return s.notMasterError(err)
	}

	// Wait outlasts a deadline until the lease is renewed, so its nil still shows that this instance is master. A
	// cancellation ends Wait without that proof, and must not be reported as a commit.
	if err := ctx.Err(); errors.Is(err, context.Canceled) {
		return err
	}
	return nil
}
