package record

import (
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
)

// Journal contains the fields of a Record that only deliveries have, and that the store keeps as one encoded value.
// All but the Notes decide what runs.
type Journal struct {
	Sender
	Tries

	// Effects lists the effects that have begun, including those of undos.
	Effects []Effect
	// Undos lists the undos that the handler has called, whether or not their effects have begun.
	Undos []Undo
	// Checkpoints has the progress of each call of profiler.Each that has begun a part.
	Checkpoints []*Checkpoint
	// Earlier lists the producers that have published the message, or may have, in attempts that did not use Deliver.
	Earlier []string
	// Owed is the name of an undo (a compensating effect) that had not succeeded when the last delivery ended. The
	// message stays in flight for it.
	Owed string

	Notes
}

// Sender describes who delivers a message, and what a further delivery is answered.
type Sender struct {
	// Source says who retries the message.
	Source Source
	// Resumed says that the program runs Resume for the message.
	Resumed bool
	// Fingerprint identifies the content of a request, or with IsBroker that of a broker's message.
	Fingerprint string
	IsBroker    bool
	// HasInner says that the request's handler has called Deliver for another message, which counts like an effect
	// that has begun. The field is cleared when the request is done.
	HasInner bool
	// Reply is the response to a request that has ended.
	Reply delivery.Reply
}

// Source says who retries a message. It is empty if the caller of Deliver does.
type Source string

// These are the sources.
const (
	Repeats Source = "repeats" // The source of an adapter retries the message.
	Ordered Source = "ordered" // An adapter retries it, and later messages wait meanwhile.
)

// Tries describes the attempts so far. It decides when a message is resumed, and when it is given up.
type Tries struct {
	// Open says that the last attempt has not ended, so it is in progress or was cut off. See MarkAttempt.
	Open bool
	// Crashes counts the attempts in a row before the last one that have not ended.
	Crashes uint32
	// Failures counts the failed attempts towards the limit of profiler.Attempts.
	Failures uint32
	// Since is when the first attempt began or the last part ended, in ms since 1970. It is 0 after a retry.
	Since int64
	// Rested is the time from the last real change of the message to the last write of its record. It is 0 unless that
	// write was only housekeeping (Record.Tidied). The store sets it.
	Rested time.Duration
}

// Notes feeds the advice to the operator. A delivery runs the same handler and effects without it.
type Notes struct {
	// Loose says why an operator should look at the message.
	Loose Loose
	// Unkept is set only with Loose.Refused. It counts the workflow's further messages that the same planned stop has
	// refused, and for which no record was stored. Only masters up to release 0.13.0 have stored it.
	Unkept uint32

	InnerNotes
	HandlerNotes
	OperatorNotes
}

// InnerNotes describes the inner deliveries of a message, which are the calls of Deliver inside its handler.
type InnerNotes struct {
	// RefusedInner lists inner deliveries that the cluster has refused; see Loose.Incomplete. Only masters up to
	// release 0.13.0 have stored it.
	RefusedInner []Inner
	// FailedInner is set if the last attempt has failed permanently, after an inner delivery had done so. A retry of
	// this message alone would get that inner message's stored error. It also names the message that is missing after
	// an effect with Effect.Incomplete, or with [Record.LacksInner].
	FailedInner Inner
	// Advanced is when the handler last completed an inner delivery, in ms since 1970, or 0; see [Record.IsPartlyDone].
	Advanced int64
}

// HandlerNotes describes the ways of a handler to fail that need advice of their own.
type HandlerNotes struct {
	// Silent keeps the result of [Record.IsSilent] when the Failure is replaced.
	Silent bool
	// Conflict keeps the result of [Record.IsSettledConflict] when the Failure is replaced.
	Conflict bool
}

// OperatorNotes describes what an operator has done about a message.
type OperatorNotes struct {
	// Acknowledged says that an operator has ended the advice about the message since its last attempt.
	Acknowledged bool
	// OverruledCancel is set if an operator has cancelled the message, but the attempt in progress has completed it
	// anyway. It is the time of the cancel, in ms since 1970.
	OverruledCancel int64
}

// AttemptChange is a reason for which the last attempt of a message becomes open, or is no longer open.
type AttemptChange uint8

// These are the changes of an attempt.
const (
	// AttemptBegun is the start of an attempt. If nothing else follows, the next delivery counts a crash.
	AttemptBegun AttemptChange = iota
	// AttemptEnded is the end of a delivery, with any outcome.
	AttemptEnded
	// AttemptWithdrawn is an attempt whose handler never runs. Either its start could not be committed, or it was
	// begun only to store a refusal.
	AttemptWithdrawn
	// AttemptWrittenOff says that a crash of the last attempt no longer matters, because the message is given up,
	// replaced, or retried by an operator.
	AttemptWrittenOff
)

// MarkAttempt changes Tries.Open. It is the only code that does, apart from that which decodes a stored record.
func (t *Tries) MarkAttempt(change AttemptChange) { t.Open = change == AttemptBegun }

// Inner names a message that the handler of another one delivers.
type Inner struct{ Workflow, ID string }

// IsPartlyDone reports whether the message has completed an inner delivery, and its attempt is in progress or was cut
// off.
func (r *Record) IsPartlyDone() bool {
	return r.Advanced != 0 && r.Stage().IsPending()
}
