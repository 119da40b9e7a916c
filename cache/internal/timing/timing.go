// Package timing has the pauses of the cache's background loops.
package timing

import (
	"context"
	"math/rand/v2"
	"time"
)

// Sleep waits until d has passed, something arrives on the channel wake, or ctx ends.
func Sleep(ctx context.Context, wake <-chan struct{}, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-wake:
	case <-time.After(d):
	}
}

// Jitter returns a random duration from d to 1.5 d, so that instances which start together do not act at the same
// times.
func Jitter(d time.Duration) time.Duration { return d + rand.N(d/2+1) }
