package steps

import (
	"fmt"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/call"
)

// An attempt expires after admin.MaxSilence without a request, and the ledger then treats it like that of a Go program
// that has died. But the program may only be blocked, and have results to report. So the attempt is kept for
// admin.MaxLateness, and its next request revives it unless the message has changed.

// errSilent is the cause that the history of a message shows for an expired attempt.
var errSilent = fmt.Errorf("interrupted, because the program has sent no request for %v; "+
	"it was blocked, or its process has ended", admin.MaxSilence)

// find returns the attempt with this name, or nil. It postpones the expiry of the attempt, or revives it.
func (d *Deliveries) find(name string) *attempt {
	d.mu.Lock()
	a := d.attempts[name]
	d.mu.Unlock()

	if a != nil {
		a.noteRequest()
	}
	return a
}

// findOrAdd is like find, but adds the attempt if there is none.
func (d *Deliveries) findOrAdd(pid int, request admin.DeliveryBegin, fingerprint string) *attempt {
	d.mu.Lock()
	a := d.attempts[request.Attempt]
	if a == nil {
		a = newAttempt(request, fingerprint, d.tracker.openSession(pid))
		a.expiry = time.AfterFunc(admin.MaxSilence, func() {
			if !a.suspend() {
				d.remove(a)
			}
		})
		d.attempts[a.name] = a
	}
	d.mu.Unlock()

	a.noteRequest()
	return a
}

// noteRequest begins the silence anew. If the attempt has expired, it either goes on now, or never.
func (a *attempt) noteRequest() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.lastRequest = time.Now()
	a.expiry.Reset(admin.MaxSilence)

	switch {
	case !a.isExpired:
	case a.session.ledger.Revive(onlyDelivery):
		a.isExpired = false
		a.session.updateSpan(&call.Begin{Delivery: onlyDelivery, Workflow: a.workflow, Message: a.id})
	default:
		a.closeSession()
	}
}

// suspend releases the message of a silent attempt, and reports whether a further request could still be of use.
func (a *attempt) suspend() (isKept bool) {
	a.mu.Lock()
	defer a.mu.Unlock()

	silence := time.Since(a.lastRequest)
	switch {
	case silence < admin.MaxSilence: // A request has overtaken the timer.
		return true
	case !a.runs(), silence >= admin.MaxLateness:
		return false
	case !a.isExpired:
		a.isExpired = true
		a.session.ledger.Suspend(onlyDelivery, errSilent.Error())
		a.session.endSpans(errSilent)
	}

	// The check is repeated, so that a message which keeps killing its workers does not fill the memory with attempts.
	a.expiry.Reset(admin.MaxSilence)
	return a.session.ledger.CanRevive(onlyDelivery)
}

// remove forgets an attempt. If it is in progress, its message stays in flight, and can begin again.
func (d *Deliveries) remove(a *attempt) {
	d.mu.Lock()
	if d.attempts[a.name] == a {
		delete(d.attempts, a.name)
	}
	d.mu.Unlock()

	a.mu.Lock()
	defer a.mu.Unlock()
	a.expiry.Stop()
	a.closeSession()
}

// closeSession ends an attempt without an outcome, unless it has ended. The caller holds a.mu.
func (a *attempt) closeSession() {
	if a.session != nil {
		a.session.Close()
	}
	a.session = nil
	a.isExpired = false
}

// release forgets all attempts, because the service or the term has ended.
func (d *Deliveries) release() {
	d.mu.Lock()
	all := d.attempts
	d.attempts = map[string]*attempt{}
	d.mu.Unlock()

	for _, a := range all {
		d.remove(a)
	}
}
