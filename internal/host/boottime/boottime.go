// Package boottime reads the clock for deadlines that several processes of one
// host share.
//
// Start with [Now]. On Linux it reads CLOCK_BOOTTIME, which continues while the
// host sleeps and cannot be set. All processes of the host read the same value, so
// one process can pass a deadline to another. On macOS Now reads a similar clock,
// which all processes share. On other systems it counts from the start of this
// process, and may stop while the host sleeps.
//
// The value has no meaning on another host. testing/synctest does not fake this
// clock, so code to be tested there receives the time as an argument.
package boottime

import "time"

// Now returns the time since the host started. On systems without such a clock, it
// returns the time since this process started. The time never goes back. Now is safe
// for concurrent use.
func Now() time.Duration { return now() }
