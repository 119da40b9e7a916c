package natshook

import (
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/consumer"
)

// maxPause limits how long a message waits after the cause of many failures has been mended.
const maxPause = 10 * time.Minute

// retries spaces the tries of failing messages. The server sends a message that is due again before any new one, so
// with fixed pauses a few messages that fail slowly would take all the time. Each failed try therefore books twice its
// duration, and its message comes again after the earlier bookings.
type retries struct {
	// mu guards booked, which is the end of the last booking.
	mu     sync.Mutex
	booked time.Time
}

// pause returns how long a message rests whose try has just failed, after taking so much of the consumer's time.
func (r *retries) pause(now time.Time, tries int, took time.Duration) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	ahead := min(max(r.booked.Sub(now), -took), maxPause)
	r.booked = now.Add(ahead + 2*took)
	return max(ahead, consumer.Pause(tries))
}
