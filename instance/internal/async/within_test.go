package async

import (
	"sync"
	"testing"
	"testing/synctest"
)

// Timers that are due at once crash the race detector of Go 1.26 if two goroutines of a bubble run them together.
func TestWithinNoTimeNeedsNoTimer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		open, closed := make(chan struct{}), make(chan struct{})
		close(closed)
		var wg sync.WaitGroup
		for range 4 {
			wg.Go(func() {
				for range 20_000 {
					if Within(open, 0) || !Within(closed, 0) {
						t.Error("Within does not tell an open channel from a closed one")
						return
					}
				}
			})
		}
		wg.Wait()
	})
}
