package steps

import (
	"crypto/sha256"
	"encoding/json/jsontext"
	"fmt"
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
)

// Deliveries translates the requests under /v1/deliveries into calls of the ledger. It does for a program in any
// language what package profiler does inside a Go program, so that a client needs no rules of its own.
//
// A request does not say whether its process still lives. So each attempt has a session of its own, and expires after a
// silence; see deliveries_expiry.go.
type Deliveries struct {
	tracker    *Tracker
	stopSignal ledger.StopSignal

	mu sync.Mutex // mu guards attempts.
	// attempts has the attempts by their names. One that has ended stays until it expires, so that its end can be sent
	// again.
	attempts map[string]*attempt
}

// errNoAttempt refuses a request whose attempt is not in progress.
var errNoAttempt = refused(fmt.Sprintf("the attempt is not in progress: it has ended, the service was stopped, or the "+
	"message has changed after %v without a request; deliver the message again", admin.MaxSilence))

func refused(detail string) error { return &admin.Error{Kind: admin.KindRefused, Detail: detail} }

// Deliveries returns the part of the tracker that serves /v1/deliveries.
func (t *Tracker) Deliveries() admin.Deliveries { return &t.deliveries }

// Begin reserves a message for an attempt, or says why its handler must not run.
func (d *Deliveries) Begin(pid int, request admin.DeliveryBegin) (admin.DeliveryAnswer, error) {
	if err := d.checkBegin(request); err != nil {
		return admin.DeliveryAnswer{}, err
	}

	fingerprint, err := fingerprintOf(request.Content)
	if err != nil {
		return admin.DeliveryAnswer{}, err
	}

	a := d.findOrAdd(pid, request, fingerprint)
	if a.workflow != request.Workflow || a.id != request.ID || a.fingerprint != fingerprint {
		const remedy = "choose a new name for each attempt, such as a random UUID"
		return admin.DeliveryAnswer{}, admin.Usage("another message has an attempt with this name", remedy)
	}

	answer, err := a.begin()
	if answer.State != admin.DeliveryRun {
		d.remove(a)
		return answer, d.delayIfStopped(a, err)
	}

	// The request may be a late repetition, whose attempt is over.
	if !a.isInProgress() {
		return admin.DeliveryAnswer{}, errNoAttempt
	}
	return answer, nil
}

// checkBegin returns an error unless the ledger can store the names in the request, and compare its content.
func (d *Deliveries) checkBegin(request admin.DeliveryBegin) error {
	if err := checkLength("the name of the attempt", request.Attempt, admin.MaxAttemptName); err != nil {
		return err
	}
	if err := checkLength("the name of the workflow", request.Workflow, ledger.MaxName); err != nil {
		return err
	}

	// Such a message has no record in which an operator could find it.
	err := checkLength("the id", request.ID, ledger.MaxID)
	if err != nil {
		d.notify(&call.InvalidID{Workflow: request.Workflow, Error: err.Error()})
		return err
	}

	if cause := request.ContentError; cause != "" {
		d.notify(&call.Mistake{
			Kind: call.InvalidContent, Workflow: request.Workflow, Message: request.ID, Cause: cause,
		})
		return admin.Usage("the program cannot send the content of the message", "")
	}
	return nil
}

// fingerprintOf returns the fingerprint of a message's content, or "" if the program has sent none. Fingerprints are
// stored, so the formula must never change.
func fingerprintOf(content jsontext.Value) (string, error) {
	if len(content) == 0 {
		return "", nil
	}

	// Numbers keep their digits. The canonical form of RFC 8785 would round two large ids to the same number.
	// Half a surrogate pair counts as U+FFFD, as it does when a program encodes the text as UTF-8.
	normal, err := jsontext.AppendFormat(nil, []byte(content),
		jsontext.ReorderRawObjects(true), jsontext.AllowInvalidUTF8(true))
	if err != nil {
		return "", admin.Usage("the content is no valid JSON: "+err.Error(), "")
	}
	return fmt.Sprintf("%.16x", sha256.Sum256(normal)), nil
}

// checkLength returns an error if the text is empty or too long.
func checkLength(what, text string, limit int) error {
	if text == "" || len(text) > limit {
		return admin.Usage(fmt.Sprintf("%s has %d bytes, and must have 1 to %d", what, len(text), limit), "")
	}
	return nil
}

// notify passes a notice to the status.
func (d *Deliveries) notify(n call.Notice) {
	_ = d.tracker.cfg.Notices.Open().Note(n) // Only the notice of a source can fail.
}

// BeginEffect commits the start of an effect, or returns its stored outcome.
func (d *Deliveries) BeginEffect(request admin.EffectBegin) (admin.DeliveryAnswer, error) {
	a := d.find(request.Attempt)
	if a == nil {
		return admin.DeliveryAnswer{}, errNoAttempt
	}

	if a.isDone() {
		d.notify(&call.Mistake{
			Kind:     call.LateEffect,
			Workflow: a.workflow,
			Message:  a.id,
			Effect:   cutName(request.Name),
		})
		return admin.DeliveryAnswer{}, refused("the handler has returned, and its message is done; " +
			"wait for each effect before the handler returns")
	}
	return a.beginEffect(request)
}

// RefuseEffect notes that the request for an effect could not be decoded.
func (d *Deliveries) RefuseEffect(attempt string, inside uint64, why error) {
	a := d.find(attempt)
	if a == nil {
		return
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	a.noteRefusal(a.effects.runningCall(inside), why)
}

// EndEffect records the outcome of an effect.
func (d *Deliveries) EndEffect(request admin.EffectEnd) (admin.DeliveryAnswer, error) {
	a := d.find(request.Attempt)
	if a == nil {
		return admin.DeliveryAnswer{}, errNoAttempt
	}
	return a.endEffect(request)
}

// End commits the outcome of an attempt.
func (d *Deliveries) End(request admin.DeliveryEnd) (admin.DeliveryAnswer, error) {
	a := d.find(request.Attempt)
	if a == nil {
		return admin.DeliveryAnswer{}, errNoAttempt
	}

	answer, err := a.end(request)
	return answer, d.delayIfStopped(a, err)
}

// delayIfStopped delays the error with which a planned stop has ended an attempt until the program has got its stop
// signal, if the program has requested that. It returns any other error unchanged.
func (d *Deliveries) delayIfStopped(a *attempt, err error) error {
	if !a.awaitsSignal || !ledger.IsBeforeSignal(err) {
		return err
	}

	instance := ledger.Caller{Session: d.tracker.cfg.Ledger.NewSession()}
	return &admin.DelayedError{Err: err, Signal: d.stopSignal.Watch(instance)}
}

// Renew returns for how long the effects of the attempts may go on.
func (d *Deliveries) Renew(request admin.DeliveryRenewal) (admin.RenewalAnswer, error) {
	answer := admin.RenewalAnswer{Refused: map[string]string{}}
	for _, name := range request.Attempts {
		var left time.Duration
		err := errNoAttempt
		if a := d.find(name); a != nil {
			left, err = a.renew()
		}

		switch {
		case err != nil:
			answer.Refused[name] = err.Error()
		case answer.ForMs == 0 || permittedMs(left) < answer.ForMs:
			answer.ForMs = permittedMs(left)
		}
	}
	return answer, nil
}

// permittedMs returns for how long an effect may run, given the rest of the master's lease. The permission ends before
// the attempt can expire, so that the effect never runs beside its repetition.
func permittedMs(lease time.Duration) int64 { return min(lease, admin.MaxSilence).Milliseconds() }
