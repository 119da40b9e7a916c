// Package timing has the pauses of background loops.
package timing

import (
	"context"
	"math/rand/v2"
	"time"
)

// Sleep waits until d has passed or ctx ends. It returns false if ctx has ended.
func Sleep(ctx context.Context, d time.Duration) bool { return SleepOrWake(ctx, nil, d) }

// SleepOrWake is like [Sleep], but also returns when something arrives on the channel wake.
func SleepOrWake(ctx context.Context, wake <-chan struct{}, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-wake:
	case <-time.After(d):
	}
	return ctx.Err() == nil
}

// Jitter returns a random duration from d to 1.5 d, so that instances which start together do not act at the same
// times.
func Jitter(d time.Duration) time.Duration { return d + rand.N(d/2+1) }

// UntilTick returns the time until the next multiple of every on the wall clock. Loops that wait for it run at the same
// moments, so that an idle process wakes once for all of them. A tick that is less than a tenth of every away is
// skipped, because a timer can fire just before the wall clock has reached its tick.
func UntilTick(every time.Duration) time.Duration {
	now := time.Now()
	return now.Add(every / 10).Truncate(every).Add(every).Sub(now)
}
