package natshook

import (
	"sync"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/interlok-ha/interlok-ha/profiler/internal/adapter"
)

// maxPause limits how long a message waits after the cause of many failures has been mended.
const maxPause = 10 * time.Minute

// retries calculates the pauses between the tries of failing messages. The server sends a message that is due again
// before any new one, so with fixed pauses a few messages that fail slowly would take all of the consumer's time.
//
// Each failed try therefore books twice its duration on a timeline, and its message comes again only after the earlier
// bookings have ended. That leaves about half of the time for other messages.
type retries struct {
	// mu guards the fields below.
	mu sync.Mutex
	// bookedUntil is the end of the last booking.
	bookedUntil time.Time
	// longest is the longest pause so far.
	longest time.Duration
}

// pause returns how long a message waits after a failed try. took is the share of the consumer's time that the try has
// used.
func (r *retries) pause(now time.Time, tries int, took time.Duration) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()

	ahead := min(max(r.bookedUntil.Sub(now), -took), maxPause)
	r.bookedUntil = now.Add(ahead + 2*took)

	pause := max(ahead, adapter.Pause(tries))
	r.longest = max(r.longest, pause)
	return pause
}

// longestWait returns how long a message may wait until the server delivers it again, or zero if none is outstanding.
// The server adds the consumer's BackOff to a pause.
func (r *retries) longestWait(info *jetstream.ConsumerInfo) time.Duration {
	if info.NumAckPending == 0 {
		return 0
	}

	wait := info.Config.AckWait
	for _, backOff := range info.Config.BackOff {
		wait = max(wait, backOff)
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	return wait + r.longest
}
