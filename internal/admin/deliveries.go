package admin

import (
	"context"
	"encoding/json"
	"time"
)

// These are the routes by which a program in any language delivers messages.
const (
	DeliveriesPrefix    = "/v1/deliveries/"
	DeliveriesBegin     = DeliveriesPrefix + "begin"
	DeliveriesEffect    = DeliveriesPrefix + "effect"
	DeliveriesEffectEnd = DeliveriesPrefix + "effect-end"
	DeliveriesEnd       = DeliveriesPrefix + "end"
	DeliveriesRenew     = DeliveriesPrefix + "renew"
)

// The limits of those routes, apart from the ledger's.
const (
	// MaxSilence is the time after which an attempt expires unless a request names it.
	MaxSilence = 10 * time.Second
	// MaxLateness is for how long after its last request an expired attempt can go on, if its message is unchanged.
	MaxLateness = time.Hour
	// MaxAttemptName is the greatest length of an attempt's name, in bytes.
	MaxAttemptName = 100
	// MaxDeliveryValue is the greatest size of the value with which a message ends, in bytes of JSON.
	MaxDeliveryValue = 64 << 10
)

// Deliveries answers the requests under /v1/deliveries. A request that is sent again gets the answer of the first.
//
// The methods take no context, because a call has to reach its outcome even if its program hangs up. The wait for a
// commit has its own timeout.
type Deliveries interface {
	// Begin begins an attempt. pid is the process of the program, and is not positive if that is unknown.
	Begin(pid int, request DeliveryBegin) (DeliveryAnswer, error)
	BeginEffect(EffectBegin) (DeliveryAnswer, error)
	// RefuseEffect notes that the request for an effect could not be decoded, so that its message cannot end as done.
	// attempt and inside are those fields of the request.
	RefuseEffect(attempt string, inside uint64, why error)
	EndEffect(EffectEnd) (DeliveryAnswer, error)
	End(DeliveryEnd) (DeliveryAnswer, error)
	Renew(DeliveryRenewal) (RenewalAnswer, error)
}

// DelayedError is the error for a request of an attempt that a planned stop has refused or interrupted. The attempt has
// ended. The server calls Wait before it sends the error, and lets that hold up no other request.
type DelayedError struct {
	Err    error
	Signal <-chan struct{} // It is closed when the program has got its stop signal.
}

func (e *DelayedError) Error() string { return e.Err.Error() }

func (e *DelayedError) Unwrap() error { return e.Err }

// Wait returns when the program has got its stop signal, or ctx has ended.
func (e *DelayedError) Wait(ctx context.Context) {
	select {
	case <-e.Signal:
	case <-ctx.Done():
	}
}

// Outcome says how a handler or an effect has ended.
type Outcome string

// These are the outcomes.
const (
	OutcomeCompleted   Outcome = "completed"
	OutcomeFailed      Outcome = "failed"
	OutcomePermanent   Outcome = "permanent"
	OutcomeInterrupted Outcome = "interrupted"
	OutcomeUnstored    Outcome = "unstored" // Only an effect can have this outcome.
)

// DeliveryState is the verdict in a [DeliveryAnswer].
type DeliveryState string

// These are the states. The last three have the names of outcomes.
const (
	DeliveryRun       DeliveryState = "run"
	DeliveryBusy      DeliveryState = "busy"
	DeliveryCompleted DeliveryState = "completed"
	DeliveryFailed    DeliveryState = "failed"
	DeliveryPermanent DeliveryState = "permanent"
)

// DeliveryBegin requests an attempt to process a message.
type DeliveryBegin struct {
	// Attempt is a name of up to 100 bytes that the program chooses, and never uses for another attempt. A random UUID
	// suits. The further requests repeat it.
	Attempt string `json:"attempt"`
	// Workflow is the name of the workflow, and has up to 200 bytes.
	Workflow string `json:"workflow"`
	// ID is the id of the message, and has up to 700 bytes.
	ID string `json:"id"`
	// Content is any JSON that has to be equal in all attempts, such as the body of a request, or a digest of a large
	// one. White space, escapes and the order of an object's members do not count. Only a fingerprint is stored. Once
	// the message has begun an effect or has ended, other content gets the state "permanent", and changes nothing. An
	// attempt without this field is not compared.
	Content json.RawMessage `json:"content,omitempty"`
	// ContentError says why the program cannot turn its content into JSON, and must quote no value. The request is then
	// refused, and the status reports that mistake of the program.
	ContentError string `json:"contentError,omitempty"`
	// AwaitSignal delays the error of this request, or of the attempt's end, if a planned stop has refused the message
	// or one of its effects. The error then comes after the program's stop signal, so that a queue's worker does not
	// fail one job after the other. Leave it out inside another handler, or if the waiting request could use up the
	// connections that the program's running effects need.
	AwaitSignal bool `json:"awaitSignal,omitempty"`
}

// EffectBegin requests the permission to run an effect.
type EffectBegin struct {
	// Attempt is the name of the attempt.
	Attempt string `json:"attempt"`
	// Call is a number from 1 that the program chooses anew each time that the handler calls an effect. A request that
	// is sent again keeps its number.
	Call uint64 `json:"call"`
	// Name is the name of the effect, and has up to 200 bytes.
	Name string `json:"name"`
	// ID distinguishes the effects that have one name, and has up to 200 bytes.
	ID string `json:"id,omitempty"`
	// Inside is the number of the call whose function calls this effect. A planned stop still permits such an effect,
	// so that the one around it can complete.
	Inside uint64 `json:"inside,omitempty"`
	// Labels are attached to the message, so that an operator finds it by them. A message keeps 8 labels, whose names
	// and values have at most 100 bytes each. A name has no "=". Other labels are left out.
	Labels map[string]string `json:"labels,omitempty"`
}

// EffectEnd reports how the function of an effect has ended.
type EffectEnd struct {
	// Attempt is the name of the attempt.
	Attempt string `json:"attempt"`
	// Call is the number with which the effect has begun.
	Call uint64 `json:"call"`
	// Outcome is "failed" for an error after which the effect may run again, and "permanent" for one that is stored
	// like a result. It is "interrupted" for any error after the effect's permission has ended. "unstored" says that
	// the effect has succeeded, but that JSON cannot represent its result.
	Outcome Outcome `json:"outcome"`
	// Value is the result of an effect that has completed, and is null by default. The results of one message can have
	// 64 KiB together.
	Value json.RawMessage `json:"value,omitempty"`
	// Error is the text of the error. Its first 2 KiB are stored.
	Error string `json:"error,omitempty"`
}

// DeliveryEnd reports how the handler of a message has ended.
type DeliveryEnd struct {
	// Attempt is the name of the attempt.
	Attempt string `json:"attempt"`
	// Outcome is "failed" for an error after which the message may begin again, and "permanent" for one that ends it.
	// It is "interrupted" if the handler has failed because a planned stop has refused a message that it delivers.
	Outcome Outcome `json:"outcome"`
	// Value is what a repetition of a completed message gets, and has up to 64 KiB.
	Value json.RawMessage `json:"value,omitempty"`
	// Error is the text of the error. Its first 2 KiB are stored.
	Error string `json:"error,omitempty"`
	// Labels are attached to the message, like those that come with the begin of an effect.
	Labels map[string]string `json:"labels,omitempty"`
}

// DeliveryAnswer is the answer to the begin or the end of a message or an effect.
type DeliveryAnswer struct {
	// State is "run" if the handler or the effect may run, and "busy" if another attempt has the message. Otherwise it
	// is the outcome that is recorded, or "permanent" if the id was used with other content.
	State DeliveryState `json:"state"`
	// Key is the idempotency key of an effect that may run.
	Key string `json:"key,omitempty"`
	// ForMs is for how many milliseconds that effect may run, counted from when the request was sent.
	ForMs int64 `json:"forMs,omitempty"`
	// Value is the stored value of a message or an effect that had completed before this begin. A message has none if
	// it has ended without one, or if the cluster remembers only its id.
	Value json.RawMessage `json:"value,omitempty"`
	// Error is the stored text of an error.
	Error string `json:"error,omitempty"`
}

// DeliveryRenewal keeps attempts from expiring, and extends the time for which their effects may run.
type DeliveryRenewal struct {
	// Attempts has the names of the attempts.
	Attempts []string `json:"attempts"`
}

// RenewalAnswer is the answer to a [DeliveryRenewal].
type RenewalAnswer struct {
	// ForMs is for how many milliseconds the effects may run, counted from when the request was sent.
	ForMs int64 `json:"forMs"`
	// Refused has the attempts whose effects have to stop at once, each with the reason.
	Refused map[string]string `json:"refused,omitempty"`
}
