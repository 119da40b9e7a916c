package apihttp

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// slotTimeout is how long a request waits for a free slot when the concurrency limit is reached.
const slotTimeout = 5 * time.Second

// Semaphore limits the number of concurrent requests of one kind. A nil Semaphore has no limit.
type Semaphore struct {
	taken chan struct{}
	full  admin.Kind // This is the kind of the error if no slot becomes free in time.
}

// NewSemaphore returns a semaphore with that many slots. full is the kind of the error for a request that gets none.
func NewSemaphore(most int, full admin.Kind) *Semaphore {
	return &Semaphore{make(chan struct{}, most), full}
}

// Taken returns how many slots are in use.
func (p *Semaphore) Taken() int { return len(p.taken) }

// Limit wraps h so that each request holds a slot while it runs.
func (p *Semaphore) Limit(h Handler) Handler {
	return func(w http.ResponseWriter, r *http.Request) (any, error) {
		return p.Do(r.Context(), func() (any, error) { return h(w, r) })
	}
}

// Do holds a slot while it calls serve. It fails if no slot becomes free in time.
func (p *Semaphore) Do(ctx context.Context, serve func() (any, error)) (any, error) {
	if p == nil {
		return serve()
	}

	select {
	case p.taken <- struct{}{}: // A free slot is used even if the context has already ended.
	default:
		ctx, cancel := context.WithTimeout(ctx, slotTimeout)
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
	return serve()
}
