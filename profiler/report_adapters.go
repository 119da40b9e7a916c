package profiler

import (
	"context"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/delivery"
)

// claimDelivery returns what an adapter, such as httphook.Handler, has declared in ctx about the message that s is
// about to begin, or nil. Such an adapter may hold back its response until the end of the message is committed. If a
// plugin stores messages in this process, claimDelivery also gives the adapter the function with which it waits for
// that commit.
func (s *Step) claimDelivery(ctx context.Context) *delivery.Delivery {
	p := s.profiler
	if s.stored {
		return nil
	}

	d := delivery.Claim(ctx)

	// The adapter waits for the commit only if the message has a fence or Once, and some adapters only for a fence.
	if (s.once && !d.Source().OnlyFenced) || s.fenced {
		d.Guard()
	}

	if p.store != nil && d.Source().Awaits {
		term := p.store.Term()
		d.OnWait(func(ctx context.Context) error {
			if !d.Waits() {
				return nil
			}
			return s.commit(ctx, term)
		})
	}
	return d
}

// commit waits until the events so far are stored and committed, within the step's Timeout.
func (s *Step) commit(ctx context.Context, term uint64) error {
	if s.timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithCancel(ctx) // after a deadline, Commit would still wait for the lease
		defer cancel()
		defer time.AfterFunc(s.timeout, cancel).Stop()
	}

	// An error of flush is ignored. The adapter withholds its response only if this instance is no longer master, and
	// Commit reports that.
	_ = s.profiler.flush(ctx, true)
	return s.profiler.store.Commit(ctx, term)
}

// declare passes the source of a message to the store, before the first event of the message is buffered. The caller
// holds the lock of the shard.
func (m *message) declare(source delivery.Source) {
	if store := m.shard.profiler.store; store != nil && m.delivery != nil {
		store.Declare(m.id, m.flight, source)
	}
}
