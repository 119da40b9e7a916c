package cache

import (
	"testing"
	"testing/synctest"

	"github.com/interlok-ha/interlok-ha/cache/internal/oplog"
)

// A few large values can fill the log between two of the periodic checks, so each of them checks the slaves' lag.
func TestLargePutIsThrottledBetweenThePeriodicChecks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := idleCache()
		c.followers[&follower{cache: c}] = struct{}{} // This slave has acknowledged nothing.
		large := int(c.local.log.Limit / 64)
		for range 60 {
			c.local.log.Append(&oplog.Record{Op: oplog.OpPut, Value: make([]byte, large)})
		}

		for size, want := range map[int]bool{large: true, large - 1: false} {
			if slowed, _ := c.shouldThrottle(size); slowed != want {
				t.Errorf("a put of %d bytes is throttled: %v, want %v", size, slowed, want)
			}
		}
	})
}
