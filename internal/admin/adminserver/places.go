package adminserver

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// These constants limit how many requests of each kind one listener serves at a time. The limits keep
// connections free for urgent requests, such as one to hand mastership over.
const (
	maxStreams = 64  // streams, which last until the client hangs up
	maxWorkers = 256 // requests of commands in warm standby, which wait until the instance is master
	maxWaits   = 128 // writes, which have a body of up to 1 MiB and wait for the slaves
	maxLists   = 2   // requests for lists, which copy a part of the cache and block it meanwhile
	maxSlow    = 2   // requests that copy a part of the cache, have a body of up to 8 MiB, or wait for other instances
)

// slotTimeout is how long a request waits for a free slot when the concurrency limit is reached.
const slotTimeout = 5 * time.Second

// semaphore limits the number of concurrent requests of one kind.
type semaphore struct {
	taken chan struct{}
	full  admin.Kind // kind of the error if no slot becomes free in time
}

func newSemaphore(most int, full admin.Kind) *semaphore {
	return &semaphore{make(chan struct{}, most), full}
}

// limit wraps h so that each request holds a slot of the semaphore while it runs. A request fails if no slot
// becomes free in time.
func (p *semaphore) limit(h handler) handler {
	return func(w http.ResponseWriter, r *http.Request) (any, error) {
		select {
		case p.taken <- struct{}{}: // a free slot is used even if the context has already ended
		default:
			ctx, cancel := context.WithTimeout(r.Context(), slotTimeout)
			defer cancel()
			select {
			case p.taken <- struct{}{}:
			case <-ctx.Done():
				return nil, &admin.Error{
					Kind:   p.full,
					Detail: fmt.Sprintf("the instance is already handling %d such requests", cap(p.taken)),
					Mend:   "try again a little later, see Retry-After",
				}
			}
		}

		defer func() { <-p.taken }()
		return h(w, r)
	}
}
