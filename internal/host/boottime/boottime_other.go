//go:build !linux && !darwin

package boottime

import "time"

// start is when this process started. Now counts from it with the runtime's monotonic
// clock.
var start = time.Now()

func now() time.Duration { return time.Since(start) }
