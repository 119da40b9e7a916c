package systemd

import (
	"fmt"
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/service/units"
)

// systemd accepts a request of another user than root only after polkit has answered. On a busy machine, polkit 122 now
// and then stalls until it gives its rules up, which it does after 15 s. This file measures such waits.

// slowRequest is the time from which a request counts as slow.
const slowRequest = 5 * time.Second

// requestTimer times the requests to start or stop a unit, which are sent one at a time.
type requestTimer struct {
	// mu guards the fields below.
	mu sync.Mutex
	// sent is when the pending request was sent. It is zero if there is none.
	sent time.Time
	// waited is the time that all earlier requests have taken.
	waited time.Duration
	// advice is the warning about the last slow request, if there was one.
	advice []units.Advice
}

func (r *requestTimer) begin() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.sent = time.Now()
}

// end records that systemd has answered the pending request, and keeps a warning if the answer was slow.
func (r *requestTimer) end() {
	r.mu.Lock()
	defer r.mu.Unlock()

	took := time.Since(r.sent)
	if took >= slowRequest {
		fact := fmt.Sprintf("at %s systemd left a request of this instance unanswered for %v, which delays a "+
			"takeover or a planned stop", r.sent.Format(time.RFC3339), took.Truncate(time.Second))
		r.advice = []units.Advice{{
			Kind: units.SystemdSlow,
			Fact: fact,
		}}
	}

	r.sent = time.Time{}
	r.waited += took
}

func (r *requestTimer) advise() []units.Advice {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.advice
}

// Waited implements [units.Driver].
func (d *Driver) Waited() time.Duration {
	r := &d.requests
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.sent.IsZero() {
		return r.waited
	}
	return r.waited + time.Since(r.sent)
}
