package delivery

import (
	"context"
	"errors"
	"sync/atomic"
)

// MaxReply is the greatest size of a reply that is stored, head and body together, in bytes.
const MaxReply = 64<<10 + MaxHead

// MaxHead is the greatest size of the head of a reply, in bytes.
const MaxHead = 16 << 10

// These errors are wrapped by the error of profiler.Step.Deliver.
var (
	// ErrDiffers means that the id was used with another fingerprint. The handler was not called.
	ErrDiffers = errors.New("its id was used for a different message")
	// ErrCancelled means that an operator has cancelled the message. The error is permanent.
	ErrCancelled = errors.New("it was cancelled")
	// ErrUnrecorded means that the cluster has refused or interrupted the delivery, or has not committed its outcome.
	// What the handler has returned does not count, and the source has to deliver the message again.
	ErrUnrecorded = errors.New("deliver it again")
	// ErrUndoOwed is wrapped by the error of a delivery that an undo keeps from ending.
	ErrUndoOwed = errors.New("an undo is owed")
	// ErrRerun means that a delivery with MayRerun has called a completed effect again, and so cannot succeed.
	ErrRerun = errors.New("give each call an id or name of its own, and add middleware that retries before Deliver")
)

// Reply is what the source of a message receives, also when it delivers the message again.
type Reply struct {
	Head []byte `json:"head,omitempty"`
	Body []byte `json:"body,omitempty"`
	// Cut says that the body was too large, or was dropped later because memory was short.
	Cut bool `json:"cut,omitempty"`
}

// Storable returns as much of the reply as can be stored.
func (r Reply) Storable() Reply {
	if len(r.Head) > MaxHead {
		return Reply{Cut: true}
	}
	if len(r.Head)+len(r.Body) > MaxReply {
		r.Body = nil
		r.Cut = true
	}
	return r
}

// Declaration is what an adapter says about a message before profiler.Step.Deliver begins. The adapter's source
// redelivers a message that was not acknowledged, so Step.Resume does not resume it.
//
// The fields are a part of the API of profiler/internal/adapter, on which the adapters of earlier releases rely.
type Declaration struct {
	// Stamp distinguishes messages that have the same id; see MaxStamp.
	Stamp string

	// Fingerprint identifies the content of the message, in up to MaxStamp bytes of UTF-8.
	Fingerprint string
	// IsBroker says that the message with that fingerprint comes from a broker. Otherwise it is a request.
	IsBroker bool

	// Ordered says that later messages wait until this one has ended.
	Ordered bool
	// Last says that the source gives the message up if this delivery fails.
	Last bool
	// Retained says that the source is known to keep a message that is passed over after a permanent error.
	Retained bool
	// MayRerun says that other middleware may call the program's handler several times within this delivery, and
	// returns only its last error.
	MayRerun bool
	// InfersOutcome says that the adapter infers from a response whether the program's handler has succeeded.
	// Deliver then overrules the adapter if the handler has left an effect failed; see Outcome.HasFailedEffect.
	InfersOutcome bool

	// MayRestart says that the function passed to Deliver gives the handler a fresh input and response in each call.
	// Only then is the handler rehearsed.
	MayRestart bool
	// WhyNoRestart has to be set if MayRestart is false. It says why, and what the developer can do about that.
	WhyNoRestart string
}

// Outcome is what profiler.Step.Deliver returns to an adapter beside its error.
type Outcome struct {
	// Replayed says that the message has ended before. Stored is its reply then, which may be empty.
	Replayed bool
	Stored   Reply
	// SetAside accompanies a permanent error if the message waits for an operator's retry. The source must then keep
	// its content.
	SetAside bool
	// HasFailedEffect is set with Declaration.InfersOutcome, if an effect that needs another try keeps the request from
	// ending. The handler's response is still sent, but is not stored.
	HasFailedEffect bool

	// Unread is the name of an effect that has completed in an earlier delivery, and whose result the handler has not
	// read in this one.
	Unread string
	// Incomplete says that the cluster has refused a delivery inside the handler.
	Incomplete bool
}

// Exchange carries a Declaration to profiler.Step.Deliver, and the Outcome back. Only the adapter writes the former,
// and only Deliver the latter.
type Exchange struct {
	Declaration
	Outcome

	// Only the HTTP middleware declares the next three fields.

	// ReportsChange says to log a changed request, and to report it to the instance. A changed request repeats an
	// unfinished message that has begun effects, but with a different Fingerprint, and is therefore refused.
	ReportsChange bool
	// WholeReply adds to the stored reply of a rehearsal's latest run what only its first caller gets. It may be nil.
	WholeReply func(stored Reply) Reply
	// Concludes is set if this delivery runs no handler of the program, and only stores the outcome of the previous
	// one. That is needed if a web framework writes the status after the first delivery has ended. Concludes is the
	// outcome of that first delivery, whose Unread and Incomplete still apply.
	Concludes *Outcome

	// The adapter's function uses the remaining fields while it runs.

	// IsRehearsed says that Deliver may call the function several times.
	IsRehearsed bool
	// Begun says that an effect of the message has begun, in this delivery or an earlier one. An inner delivery of a
	// request counts too.
	Begun atomic.Bool
	// HasRerun says that a handler with MayRerun has called an effect that already has an outcome in this delivery.
	HasRerun atomic.Bool
	// Reply is set by the function, and is stored if that returns nil or a permanent error.
	Reply Reply

	claimed atomic.Bool
}

type exchangeKey struct{}

// WithExchange returns a context whose first delivery uses x.
func WithExchange(ctx context.Context, x *Exchange) context.Context {
	return context.WithValue(ctx, exchangeKey{}, x)
}

// ClaimExchange returns the Exchange in ctx to its first caller, and nil to all others.
func ClaimExchange(ctx context.Context) *Exchange {
	if x, ok := ctx.Value(exchangeKey{}).(*Exchange); ok && !x.claimed.Swap(true) {
		return x
	}
	return nil
}
