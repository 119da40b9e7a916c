package admin

import (
	"context"
	"errors"
)

// Kind is the kind of an error. It determines the HTTP status and the exit code of the command line.
type Kind string

// The kinds of errors.
const (
	KindUsage        Kind = "usage"          // the request is not valid: 400
	KindUnauthorized Kind = "unauthorized"   // the token is missing or wrong: 401
	KindForbidden    Kind = "forbidden"      // the caller has no permission: 403
	KindUnknown      Kind = "unknown"        // no such path, instance, cache or key: 404
	KindMethod       Kind = "method"         // the path exists, but not for this method: 405
	KindSlow         Kind = "slow"           // the body did not arrive in time: 408
	KindTooLarge     Kind = "too-large"      // the body exceeds its limit: 413
	KindMisdirected  Kind = "misdirected"    // the Host header contains no name of this instance: 421
	KindRefused      Kind = "refused"        // the instance cannot do this in its present state: 409
	KindDuplicate    Kind = "duplicate"      // the message is already in flight or done: 409
	KindNotMaster    Kind = "not-master"     // only the master can carry out the request: 409
	KindIneligible   Kind = "ineligible"     // the named instance may not become master: 409
	KindTimeout      Kind = "timeout"        // the request was not completed in time, but may still have an effect: 504
	KindFull         Kind = "full"           // there is no room for another message, entry or stream now: 503
	KindBusy         Kind = "busy"           // too many requests at once; try again a little later: 429
	KindNoReplica    Kind = "no-replica"     // no slave can confirm that it has recorded the step: 503
	KindUnavailable  Kind = "unavailable"    // the instance is stopping: 503
	KindInternal     Kind = "internal"       // an error in interlok-ha: 500
	KindDiffers      Kind = "differs"        // the run exists with another input: 409
	KindNotReached   Kind = "not-reached"    // no instance answers (client only)
	KindAmbiguous    Kind = "several"        // more than one instance answers (client only)
	KindBadSocket    Kind = "bad-socket"     // the socket cannot be created or used
	KindBadListen    Kind = "bad-listen"     // the TCP address cannot be used
	KindRunning      Kind = "already-served" // another process answers on the socket
)

// Error is an API error with a kind, a description and optional advice on how to fix it.
type Error struct {
	Kind Kind
	// Detail describes what is wrong. Like any Go error text, it starts in lower case and has no full stop.
	Detail string
	// Mend is advice on how to fix the error. It may be empty.
	Mend string
	// Remedy is set if Mend is about the flags of a command line. It gives that advice as a whole command.
	Remedy *Remedy
	// Taken is how many of the steps or lines in the request were recorded before the error.
	Taken int
	// State is "in-flight" or "done", the state of the message, if Kind is "duplicate". It is "unsupported" if the
	// instance does not know a path, a parameter or a field of the request. If Kind is "unknown" because a run is
	// archived, it is the state in which that run has ended.
	State string
	// Err is the cause, if there is one.
	Err error
}

// Error returns e.Detail. It omits the advice in e.Mend, which the command line prints separately.
func (e *Error) Error() string { return e.Detail }

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Err }

// KindOf returns the kind of err, or "" if err is nil. An error without a kind has KindTimeout if a deadline
// has passed, and otherwise KindInternal.
func KindOf(err error) Kind {
	if err == nil {
		return ""
	}
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Kind
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return KindTimeout
	}
	return KindInternal
}

// Problem is an error in the format of RFC 9457, as the API sends it.
type Problem struct {
	// Type is a URI for the kind of error.
	Type string `json:"type"`
	// Title is a short text that is the same for all errors of this kind.
	Title string `json:"title"`
	// Status is the HTTP status code.
	Status int `json:"status"`
	// Detail is the error's message.
	Detail string `json:"detail"`
	// Kind classifies the error. It is an extension to RFC 9457.
	Kind Kind `json:"kind"`
	// Mend says how to fix the error.
	Mend string `json:"mend,omitempty"`
	// Remedy is set if the fix needs the command line. It has the whole command, and says where to run it.
	Remedy *Remedy `json:"remedy,omitempty"`
	// Taken is the number of steps or lines in the request that were accepted before the error.
	Taken *int `json:"taken,omitempty"`
	// State is the message's state: "in-flight" or "done" if Kind is "duplicate", and "cancelled" if a cancel has
	// refused a step. It is "unsupported" if the instance does not know a path, a parameter or a field of the request.
	State string `json:"state,omitempty"`
}

// Usage returns an error of KindUsage.
func Usage(detail, mend string) error { return &Error{Kind: KindUsage, Detail: detail, Mend: mend} }
