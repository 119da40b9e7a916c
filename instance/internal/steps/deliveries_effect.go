package steps

import (
	"cmp"
	"encoding/json"
	"fmt"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// effectName identifies an effect within its message.
type effectName struct{ name, id string }

// effectCall is one call of an effect by the handler.
type effectCall struct {
	effectName
	// outer is the call whose function has made this one, or nil.
	outer *effectCall
	// beginning and ending are nil until the first such request.
	beginning, ending *reply

	began time.Time
	// isRunning is true from the call of the ledger that begins the effect to the one that ends it.
	isRunning bool
	// refusedInside is why an effect inside this one was refused. This one cannot have an outcome then, because the
	// next attempt would skip both.
	refusedInside error
}

// effectCalls has the calls of effects in one attempt, and the outcomes of the effects that must not run again.
type effectCalls struct {
	byNumber map[uint64]*effectCall
	// isTaken has the effects that are running, or have returned a result to this attempt.
	isTaken map[effectName]bool
	running int

	// stored has the outcomes from earlier attempts, and the permanent errors of this one.
	stored map[effectName]ledger.Result
	// resultBytes is the size of all outcomes of the message.
	resultBytes int
}

// load sets the table up with the outcomes from earlier attempts.
func (t *effectCalls) load(results []ledger.Result) {
	t.byNumber = map[uint64]*effectCall{}
	t.isTaken = map[effectName]bool{}
	t.stored = map[effectName]ledger.Result{}

	for _, r := range results {
		t.stored[effectName{r.Name, r.ID}] = r
		t.resultBytes += len(r.Value) + len(r.Error)
	}
}

// unread returns the name of an effect whose stored result the handler has not read, or "". See call.End.Unread.
func (t *effectCalls) unread() (name string) {
	for n, r := range t.stored {
		if r.Value != nil && !r.Nested && !t.isTaken[n] {
			name = max(name, n.name)
		}
	}
	return name
}

// runningCall returns the call with this number if its effect is running, and otherwise nil.
func (t *effectCalls) runningCall(number uint64) *effectCall {
	if e := t.byNumber[number]; e != nil && e.isRunning {
		return e
	}
	return nil
}

func cutName(name string) string { return record.Cut(name, ledger.MaxName) }

// beginEffect commits the start of an effect, or returns its stored outcome.
func (a *attempt) beginEffect(request admin.EffectBegin) (admin.DeliveryAnswer, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.runs() {
		return admin.DeliveryAnswer{}, errNoAttempt
	}

	outer := a.effects.runningCall(request.Inside)
	e, isRepeated := a.effects.byNumber[request.Call]
	if !isRepeated {
		e = &effectCall{effectName: effectName{request.Name, request.ID}, outer: outer}
	}
	if err := checkEffect(request, e); err != nil {
		a.noteRefusal(outer, err)
		return admin.DeliveryAnswer{}, err
	}
	a.effects.byNumber[request.Call] = e

	answer, err := a.once(&e.beginning, func() (admin.DeliveryAnswer, error) {
		a.attachLabels(request.Labels)
		return a.startEffect(e)
	})
	if isRepeated && answer.State == admin.DeliveryRun {
		return a.permitAgain(e)
	}
	return answer, err
}

// checkEffect returns an error unless the request is valid, and fits the call that has its number.
func checkEffect(request admin.EffectBegin, e *effectCall) error {
	if request.Call == 0 || e.effectName != (effectName{request.Name, request.ID}) {
		return admin.Usage("each call of an effect needs a number of its own, from 1", "")
	}
	if request.ID != "" {
		if err := checkLength("the id of the effect", request.ID, ledger.MaxName); err != nil {
			return err
		}
	}
	return checkLength("the name of the effect", request.Name, ledger.MaxName)
}

// startEffect carries out the first request for a call. The caller holds a.mu.
func (a *attempt) startEffect(e *effectCall) (admin.DeliveryAnswer, error) {
	stored := a.effects.stored[e.effectName]
	switch {
	case a.effects.isTaken[e.effectName]:
		detail := fmt.Sprintf("the handler has called the effect %q with the id %q before; "+
			"give each call an id of its own", e.name, e.id)
		return a.refuse(e, refused(detail))
	case stored.Error != "":
		return admin.DeliveryAnswer{State: admin.DeliveryPermanent, Error: stored.Error}, nil
	case stored.Value != nil:
		a.effects.isTaken[e.effectName] = true
		return admin.DeliveryAnswer{State: admin.DeliveryCompleted, Value: stored.Value}, nil
	case a.isGivenUp, a.refusal != nil && e.outer == nil:
		return a.refuse(e, a.refusal)
	}

	e.isRunning = true
	a.effects.isTaken[e.effectName] = true
	a.effects.running++

	left, err := a.permission(&call.Effect{Delivery: onlyDelivery, Name: e.name, ID: e.id, Nested: e.outer != nil})
	if err != nil {
		return a.withdraw(e, err)
	}

	e.began = time.Now()
	return a.permit(e, left), nil
}

// permitAgain answers a repeated request for an effect that may run. The first permission may be used up by now. The
// caller holds a.mu.
func (a *attempt) permitAgain(e *effectCall) (admin.DeliveryAnswer, error) {
	if !e.isRunning {
		return admin.DeliveryAnswer{}, refused("the call with this number has ended")
	}

	left, err := a.permission(&call.Renew{Delivery: onlyDelivery})
	if err != nil {
		return a.withdraw(e, err)
	}
	return a.permit(e, left), nil
}

// permit returns the answer that lets an effect run, given the rest of the master's lease.
func (a *attempt) permit(e *effectCall, lease time.Duration) admin.DeliveryAnswer {
	key := record.Key(a.workflow, a.id, "", e.name, e.id)
	return admin.DeliveryAnswer{State: admin.DeliveryRun, Key: key, ForMs: permittedMs(lease)}
}

// withdraw refuses an effect whose start the ledger may have recorded. The caller holds a.mu.
func (a *attempt) withdraw(e *effectCall, why error) (admin.DeliveryAnswer, error) {
	_ = a.finishEffect(e, &call.EffectEnd{Outcome: call.Withdrawn, Error: why.Error()}) // It stays in doubt otherwise.
	return a.refuse(e, why)
}

// refuse notes that a call is refused, and returns the answer for it. The caller holds a.mu.
func (a *attempt) refuse(e *effectCall, why error) (admin.DeliveryAnswer, error) {
	a.noteRefusal(e.outer, why)
	return admin.DeliveryAnswer{}, why
}

// noteRefusal keeps the message and the effects around a refused call from completing. outer is the innermost of those
// effects, or nil. The caller holds a.mu.
func (a *attempt) noteRefusal(outer *effectCall, why error) {
	a.refusal = cmp.Or(a.refusal, why)
	for ; outer != nil; outer = outer.outer {
		outer.refusedInside = why
	}
}

// finishEffect passes the end of a running effect to the ledger. The caller holds a.mu.
func (a *attempt) finishEffect(e *effectCall, end *call.EffectEnd) error {
	if a.session == nil {
		return errNoAttempt
	}

	e.isRunning = false
	a.effects.isTaken[e.effectName] = end.Outcome == call.Completed
	a.effects.running--

	end.Delivery = onlyDelivery
	end.Name = e.name
	end.ID = e.id
	_, err := a.call(end)
	return err
}

// endEffect records the outcome of an effect. It returns an error if the handler must not rely on that outcome.
func (a *attempt) endEffect(request admin.EffectEnd) (admin.DeliveryAnswer, error) {
	outcome, isKnown := outcomes[request.Outcome]
	if !isKnown {
		const detail = `the outcome must be "completed", "failed", "permanent", "interrupted" or "unstored"`
		return admin.DeliveryAnswer{}, admin.Usage(detail, "")
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.runs() {
		return admin.DeliveryAnswer{}, errNoAttempt
	}

	e := a.effects.byNumber[request.Call]
	isPermitted := e != nil && e.isRunning && !e.began.IsZero()
	if e == nil || (!isPermitted && e.ending == nil) {
		return admin.DeliveryAnswer{}, refused("no effect with this number is in progress")
	}

	return a.once(&e.ending, func() (admin.DeliveryAnswer, error) {
		end, overruled := a.effectEndOf(e, outcome, request)
		if err := cmp.Or(a.finishEffect(e, end), overruled); err != nil {
			return a.refuse(e, err)
		}
		return admin.DeliveryAnswer{State: admin.DeliveryState(request.Outcome), Error: end.Error}, nil
	})
}

// effectEndOf returns the call that ends an effect, and counts its outcome. overruled is the reason if the
// handler must not go on. The caller holds a.mu.
func (a *attempt) effectEndOf(
	e *effectCall, outcome call.Outcome, request admin.EffectEnd,
) (_ *call.EffectEnd, overruled error) {
	end := &call.EffectEnd{Outcome: outcome, Took: time.Since(e.began)}
	if outcome == call.Completed {
		end.Result = compact(request.Value)
	} else {
		end.Error = errorText(request.Error)
	}

	size := a.effects.resultBytes + len(end.Result) + len(end.Error)
	switch {
	case outcome == call.Failed:
		return end, nil
	case outcome == call.Interrupted:
		end.Outcome = call.Failed
		return end, refused(fmt.Sprintf("the effect %q was interrupted: %s", e.name, end.Error))
	case e.refusedInside != nil:
		return &call.EffectEnd{Outcome: call.Failed, Error: e.refusedInside.Error(), Took: end.Took}, e.refusedInside
	case outcome == call.Unstored:
		return a.giveUp(e, end.Error)
	case size > ledger.MaxResults:
		return a.giveUp(e, fmt.Sprintf("the results of its message would have %d bytes, and the limit is %d; "+
			"store the data elsewhere, and return its location", size, ledger.MaxResults))
	}

	a.effects.resultBytes = size
	if outcome == call.Permanent {
		a.effects.stored[e.effectName] = ledger.Result{Error: end.Error}
	}
	return end, nil
}

// giveUp returns the end of an effect that has run, but whose outcome cannot be stored. The caller holds a.mu.
func (a *attempt) giveUp(e *effectCall, why string) (*call.EffectEnd, error) {
	text := errorText(fmt.Sprintf("the effect %q has run, but its outcome is not stored: %s", e.name, why))
	a.isGivenUp = true
	a.refusal = refused(text)
	return &call.EffectEnd{Outcome: call.Unstored, Error: text, Took: time.Since(e.began)}, a.refusal
}

// compact returns the JSON of a result as a Go program would store it, which is without white space.
func compact(value json.RawMessage) json.RawMessage {
	if len(value) == 0 {
		return json.RawMessage("null")
	}

	_ = value.Compact() // The decoder of the request has checked the syntax.
	return value
}
