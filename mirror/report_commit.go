package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
)

var errDeposed = fmt.Errorf("commit the end of the message: %w", cache.ErrNotMaster)

// Commit waits until the last write is committed, before the service answers a message's source. A commit can fail for
// two reasons. If the slaves are gone, the service has to answer anyway. If this master is cut off and about to be
// replaced, it must not. To distinguish the two, Commit then waits until the lease is renewed, and returns nil, or has
// ended, and returns an error. A master that goes on without slaves waits like that only once.
func (s deliveryStore) Commit(ctx context.Context, term uint64) error {
	m := s.mirror
	_, until := m.cfg.Guard()

	m.mu.Lock()
	at := m.lastWrite
	m.mu.Unlock()

	var err error
	if at.N > 0 {
		err = m.cfg.Cache.HeldOrAlone(ctx, at)
	}
	if errors.Is(err, cache.ErrNotMaster) || errors.Is(err, cache.ErrClosed) {
		return errDeposed
	}

	// Note the end of the lease at the first failed commit. A later end shows that the lease was renewed since.
	m.mu.Lock()
	m.leaseEndAtFailure = cmp.Or(m.leaseEndAtFailure, until)
	if err == nil {
		m.leaseEndAtFailure = 0
	}
	leaseEndAtFailure := m.leaseEndAtFailure
	m.mu.Unlock()

	for ; ; time.Sleep(renewalPoll) {
		open, until := m.cfg.Guard()
		switch {
		case !open || m.termCount.Load() != term:
			return errDeposed
		case until > leaseEndAtFailure, until == math.MaxInt64: // a lease without an end is never renewed
			return nil
		case errors.Is(ctx.Err(), context.Canceled): // nobody waits for the answer
			return nil
		}
	}
}
