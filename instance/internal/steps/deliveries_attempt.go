package steps

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// onlyDelivery is the number of an attempt's delivery in its session.
const onlyDelivery = 1

// attempt is one run of a message's handler in a program that uses /v1/deliveries.
type attempt struct {
	name, workflow, id string
	// fingerprint identifies the content of the message. It is empty if the program has sent none.
	fingerprint string
	// awaitsSignal is admin.DeliveryBegin.AwaitSignal.
	awaitsSignal bool

	// mu guards the fields below. It is not held during the wait for a commit.
	mu sync.Mutex
	// session is nil once the attempt has ended, or can no longer go on.
	session *session
	// expiry fires after a silence, which is counted from lastRequest.
	expiry      *time.Timer
	lastRequest time.Time
	isExpired   bool // It may still be revived.
	// beginning and ending are nil until the first such request.
	beginning, ending *reply
	// began is when the handler was permitted to run. It is zero before that.
	began time.Time
	// refusal is why an effect was first refused. No further effect begins then, and the message cannot end.
	refusal error
	// isGivenUp says that the outcome of an effect could not be stored.
	isGivenUp bool
	effects   effectCalls
}

// reply is the answer to a request, which the repetitions of that request share.
type reply struct {
	// ready is closed when the other fields are set.
	ready  chan struct{}
	answer admin.DeliveryAnswer
	err    error
}

func newAttempt(request admin.DeliveryBegin, fingerprint string, s *session) *attempt {
	s.isOverHTTP = true
	return &attempt{
		name:         request.Attempt,
		workflow:     request.Workflow,
		id:           request.ID,
		fingerprint:  fingerprint,
		awaitsSignal: request.AwaitSignal,
		session:      s,
	}
}

// once returns the reply in slot. Only the first request makes it, by calling carryOut, and a repetition waits for
// that. The caller holds a.mu.
func (a *attempt) once(slot **reply, carryOut func() (admin.DeliveryAnswer, error)) (admin.DeliveryAnswer, error) {
	r := *slot
	if r == nil {
		r = &reply{ready: make(chan struct{}), err: errNoAttempt} // That error stays after a panic.
		*slot = r
		defer close(r.ready)
		r.answer, r.err = carryOut()
		return r.answer, r.err
	}

	a.mu.Unlock()
	defer a.mu.Lock()
	<-r.ready
	return r.answer, r.err
}

// call passes a call to the ledger. The caller holds a.mu, which call releases while it waits for a commit.
func (a *attempt) call(c call.Call) (ledger.Answer, error) {
	s := a.session
	if s == nil {
		return ledger.Answer{}, errNoAttempt
	}

	answer, err := s.Apply(c)
	if _, isEnd := c.(*call.End); isEnd {
		a.session = nil // The session has nothing else to release.
		a.effects = effectCalls{}
	}
	if err != nil || !answer.NeedsCommit() {
		return answer, err
	}

	a.mu.Unlock()
	defer a.mu.Lock()
	pending := []ledger.Pending{{Answer: answer}}
	s.Commit(pending)
	return pending[0].Answer, pending[0].Err
}

// begin reserves the message, or says why its handler must not run.
func (a *attempt) begin() (admin.DeliveryAnswer, error) {
	a.mu.Lock()
	defer a.mu.Unlock()

	return a.once(&a.beginning, func() (admin.DeliveryAnswer, error) {
		begin := call.Begin{Delivery: onlyDelivery, Workflow: a.workflow, Message: a.id, Fingerprint: a.fingerprint}
		answer, err := a.call(&begin)
		if err != nil || answer.State != "" {
			a.session = nil // It has reserved nothing.
			return answerOf(&answer, err)
		}

		// Without its undo, a handler could ship an order that a Go program has refunded.
		if len(answer.Undos)+len(answer.Checkpoints) > 0 {
			return admin.DeliveryAnswer{}, a.leaveToGo(&answer.Progress)
		}

		a.began = time.Now()
		a.effects.load(answer.Results)
		return admin.DeliveryAnswer{State: admin.DeliveryRun}, nil
	})
}

// leaveToGo ends the attempt of a message that needs more than these routes offer, and returns the reason.
func (a *attempt) leaveToGo(progress *ledger.Progress) error {
	const why = "a Go program has called Undo or Each for this message, so only a Go program can finish it"
	end := call.End{Delivery: onlyDelivery, Outcome: call.Failed, Error: why}

	for _, undo := range progress.Undos {
		isOwed := true
		for _, r := range progress.Results {
			isOwed = isOwed && (r.Name != undo.Name || r.ID != undo.ID)
		}
		if isOwed {
			end.Owed = undo.Name
		}
	}

	_, err := a.call(&end)
	return cmp.Or(err, refused(why))
}

// answerOf converts an answer with which the ledger decides the outcome of a message.
func answerOf(answer *ledger.Answer, err error) (admin.DeliveryAnswer, error) {
	if err != nil {
		return admin.DeliveryAnswer{}, err
	}

	switch answer.State {
	case ledger.AnswerCompleted:
		done := admin.DeliveryAnswer{State: admin.DeliveryCompleted}
		if len(answer.Reply.Head) == 0 && json.Valid(answer.Reply.Body) { // The response to a request is no value.
			done.Value = answer.Reply.Body
		}
		return done, nil
	case ledger.AnswerPermanent:
		// Its effects may have run, and only another delivery can finish it after a retry. So the source must keep it.
		if answer.SetAside {
			return admin.DeliveryAnswer{}, refused("the message waits for an operator: " + answer.Error)
		}
		return admin.DeliveryAnswer{State: admin.DeliveryPermanent, Error: answer.Error}, nil
	case ledger.Cancelled:
		return admin.DeliveryAnswer{State: admin.DeliveryPermanent, Error: delivery.ErrCancelled.Error()}, nil
	case ledger.Differs:
		const why = "the id was used with other content; repeat the first content, or choose a new id"
		return admin.DeliveryAnswer{State: admin.DeliveryPermanent, Error: why}, nil
	case ledger.Busy:
		return admin.DeliveryAnswer{State: admin.DeliveryBusy}, nil
	default:
		return admin.DeliveryAnswer{}, refused(fmt.Sprintf("the message does not run in the state %q", answer.State))
	}
}

// isInProgress reports whether the handler may run.
func (a *attempt) isInProgress() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.runs()
}

// runs is like isInProgress, but the caller holds a.mu.
func (a *attempt) runs() bool { return a.session != nil && !a.began.IsZero() }

// isDone reports whether the attempt has completed its message.
func (a *attempt) isDone() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.ending != nil && a.ending.answer.State == admin.DeliveryCompleted
}

// renew returns the rest of the master's lease, or why the attempt's effects have to stop.
func (a *attempt) renew() (time.Duration, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.runs() {
		return 0, errNoAttempt
	}
	return a.permission(&call.Renew{Delivery: onlyDelivery})
}

// permission makes a call without which no effect may run, and returns the rest of the master's lease. The caller holds
// a.mu.
func (a *attempt) permission(c call.Call) (time.Duration, error) {
	answer, err := a.call(c)
	switch {
	case err != nil:
	case answer.State == "":
		return answer.Left, nil
	case answer.State == ledger.Cancelled:
		detail := delivery.ErrCancelled.Error()
		err = &admin.Error{Kind: admin.KindRefused, State: string(ledger.Cancelled), Detail: detail}
	case answer.State == ledger.Full:
		err = refused(fmt.Sprintf("a message can have %d effects; use a durable workflow", ledger.MaxEffects))
	default:
		err = refused(fmt.Sprintf("the effect does not run in the state %q", answer.State))
	}
	return 0, err
}

// attachLabels passes labels to the ledger, in the order of their names. As in Go, a label that is left out fails no
// message. The caller holds a.mu, and the attempt runs.
func (a *attempt) attachLabels(labels map[string]string) {
	t := a.session.tracker
	for _, name := range slices.Sorted(maps.Keys(labels)) {
		label := call.Label{Delivery: onlyDelivery, Label: record.Label{Name: name, Value: labels[name]}}
		answer, _ := a.call(&label) // The next call gets the error too.
		t.warnOfLabel(answer.Warning)
	}
}

// end commits the outcome of the handler. It returns an error if the message needs another attempt although the
// request says otherwise.
func (a *attempt) end(request admin.DeliveryEnd) (admin.DeliveryAnswer, error) {
	outcome, isKnown := outcomes[request.Outcome]
	if !isKnown || outcome == call.Unstored {
		const detail = `the outcome must be "completed", "failed", "permanent" or "interrupted"`
		return admin.DeliveryAnswer{}, admin.Usage(detail, "")
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case a.ending != nil:
	case !a.runs():
		return admin.DeliveryAnswer{}, errNoAttempt
	case a.effects.running > 0:
		return admin.DeliveryAnswer{}, refused("an effect is in progress; report its end before that of the message")
	}

	return a.once(&a.ending, func() (admin.DeliveryAnswer, error) {
		if outcome == call.Interrupted {
			a.noteRefusal(nil, ledger.ErrBeforeSignal)
		}

		a.attachLabels(request.Labels)
		end, overruled := a.endOf(outcome, request)
		answer, err := a.call(end)
		switch {
		case err != nil, answer.State != "":
			return answerOf(&answer, err)
		case overruled != nil:
			return admin.DeliveryAnswer{}, overruled
		}
		return admin.DeliveryAnswer{State: admin.DeliveryState(request.Outcome), Error: end.Error}, nil
	})
}

// outcomes has the ledger's name for each outcome in a request.
var outcomes = map[admin.Outcome]call.Outcome{
	admin.OutcomeCompleted:   call.Completed,
	admin.OutcomeFailed:      call.Failed,
	admin.OutcomePermanent:   call.Permanent,
	admin.OutcomeUnstored:    call.Unstored,
	admin.OutcomeInterrupted: call.Interrupted,
}

// endOf returns the call that ends the attempt. overruled is the reason if it has another outcome than the request. The
// caller holds a.mu.
func (a *attempt) endOf(outcome call.Outcome, request admin.DeliveryEnd) (_ *call.End, overruled error) {
	end := &call.End{Delivery: onlyDelivery, Outcome: outcome, Took: time.Since(a.began), Unread: a.effects.unread()}

	switch {
	case a.isGivenUp:
		end.Outcome = call.Permanent
		end.Error = a.refusal.Error()
	case a.refusal != nil:
		end.Outcome = call.Failed
		end.Error = fmt.Sprintf("the message is not done: %v; %v", a.refusal, delivery.ErrUnrecorded)
	case outcome != call.Completed:
		end.Error = errorText(request.Error)
	case len(request.Value) > admin.MaxDeliveryValue:
		end.Outcome = call.Failed
		end.Error = fmt.Sprintf("the value of the message has %d bytes, and the limit is %d; return less",
			len(request.Value), admin.MaxDeliveryValue)
	default:
		end.Reply.Body = request.Value
	}

	// Only an error can be delayed, so a program that waits for the signal gets one even if it has reported a failure.
	isOverruled := end.Outcome != outcome
	switch {
	case ledger.IsBeforeSignal(a.refusal) && (isOverruled || a.awaitsSignal):
		return end, &admin.Error{Kind: admin.KindRefused, State: ledger.BeforeSignal, Detail: end.Error, Err: a.refusal}
	case isOverruled:
		return end, refused(end.Error)
	}
	return end, nil
}

// errorText returns the text of a reported error as the ledger stores it.
func errorText(text string) string {
	return cmp.Or(record.Cut(text, ledger.MaxError), "failed, without a reason given")
}
