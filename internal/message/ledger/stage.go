package ledger

import (
	"fmt"
	"slices"
	"sync/atomic"
)

// Stage is where a message stands in its life. It decides what the next delivery does. Whether an attempt is in
// progress is a separate fact, because a crash or a cancel can come in the middle of one; see Tries.Open.
type Stage uint8

// These are the stages of a message. docs/reference/deliver.md draws them.
const (
	// StageNew has no record.
	StageNew Stage = iota
	// StageActive is being delivered, or waits for its next delivery.
	StageActive
	// StageFailed runs again with its next delivery, but nobody waits for that.
	StageFailed
	// StageGivenUp has used up the limit of profiler.Attempts, or has a result that cannot be stored.
	StageGivenUp
	// StageKept has failed permanently or lacks an inner message, and an operator's retry needs its record.
	StageKept
	// StageFinal has failed permanently.
	StageFinal
	// StageCancelled was ended by an operator.
	StageCancelled
	// StageReplaced was half done when its source gave its id to another message.
	StageReplaced
	// StageDone has succeeded.
	StageDone
)

var stageNames = [...]string{"new", "active", "failed", "given-up", "kept", "final", "cancelled", "replaced", "done"}

// String returns the name of the stage in the manual.
func (s Stage) String() string { return stageNames[s] }

// IsInFlight reports whether the store must not evict the record.
func (s Stage) IsInFlight() bool { return s == StageActive || s.IsSetAside() }

// IsSetAside reports whether the message stays in flight only for an operator's retry or cancel.
func (s Stage) IsSetAside() bool { return s == StageGivenUp || s == StageKept }

// IsPending reports whether the message is being delivered, or waits for a delivery or an operator.
func (s Stage) IsPending() bool { return s.IsInFlight() || s == StageFailed }

// IsFinal reports whether the message has failed permanently, and is no longer in flight.
func (s Stage) IsFinal() bool { return s == StageFinal || s == StageReplaced }

// IsClosed reports whether a delivery gets a permanent error, and runs nothing.
func (s Stage) IsClosed() bool { return s.IsSetAside() || s.IsFinal() || s == StageCancelled }

// event is what moves a message to a stage. Its value is its name in the manual and in testdata/rules/stages.txt.
type event string

const (
	// onDelivery is the start of an attempt.
	onDelivery event = "delivery"
	// onSuccess is a handler that returns nil. It overrules a cancel that has come during the attempt.
	onSuccess event = "success"
	// onBareError is an ordinary error before any effect, in a message that the program does not retry itself. After
	// any other ordinary error, and after a crash, the message stays active. A reported message has no effects.
	onBareError event = "bare error"
	// onPermanentError is a handler that returns a permanent error. See keepForRetry for the choice of the stage.
	onPermanentError event = "permanent error"
	// onLastAttempt is the failure or the crash that uses up the limit of profiler.Attempts.
	onLastAttempt event = "last attempt"
	// onUnstoredResult is the end of an effect whose result cannot be stored.
	onUnstoredResult event = "unstored result"
	// onMissingInner is the end of a handler that has gone on without an inner message.
	onMissingInner event = "missing inner"
	// onRefusal is a delivery that could not begin, and that its source may not repeat. The message becomes active only
	// if Resume will run it; see keepForResume.
	onRefusal event = "refusal"
	// onResume is the start of Resume in the process in which the message has failed.
	onResume event = "resume"
	// onDrop is the end of the master's wait for another delivery.
	onDrop event = "drop"
	// onDoneElsewhere is the news that the other master of a split has completed the attempt.
	onDoneElsewhere event = "done elsewhere"
	// onReuse is the delivery of another message with the same id, if this one is half done.
	onReuse event = "id reused"
	// onRetry is an operator's retry.
	onRetry event = "retry"
	// onCorrection is an operator's retry with corrected items, between two attempts.
	onCorrection event = "correction"
	// onCancel is an operator's cancel.
	onCancel event = "cancel"
	// onLateCancel is a cancel that the API has accepted just before the message ended. It refuses a later one.
	onLateCancel event = "late cancel"
)

// transition says that an event can move a message from any of some stages to another.
type transition struct {
	on   event
	from []Stage
	to   Stage
}

// transitions lists all changes of a stage.
var transitions = []transition{
	{onDelivery, []Stage{StageNew, StageActive, StageFailed}, StageActive},
	{onSuccess, []Stage{StageActive, StageCancelled}, StageDone},
	{onBareError, []Stage{StageActive}, StageFailed},
	{onPermanentError, []Stage{StageActive}, StageKept},
	{onPermanentError, []Stage{StageActive}, StageFinal},
	{onLastAttempt, []Stage{StageActive, StageFailed}, StageGivenUp},
	{onUnstoredResult, []Stage{StageActive}, StageGivenUp},
	{onMissingInner, []Stage{StageActive}, StageKept},
	{onDrop, []Stage{StageActive}, StageFailed},

	{onRetry, []Stage{StageFailed, StageGivenUp, StageKept, StageFinal, StageCancelled}, StageActive},
	{onCorrection, []Stage{StageActive}, StageActive},
	{onCancel, []Stage{StageActive, StageFailed, StageGivenUp, StageKept}, StageCancelled},
	{onLateCancel, []Stage{StageFinal, StageCancelled}, StageCancelled},

	{onRefusal, []Stage{StageNew, StageFailed}, StageActive},
	{onRefusal, []Stage{StageNew, StageFailed}, StageFailed},
	{onResume, []Stage{StageFailed}, StageActive},
	{onDoneElsewhere, []Stage{StageActive, StageGivenUp, StageKept}, StageDone},
	{onReuse, []Stage{StageActive, StageFailed, StageGivenUp, StageKept, StageFinal, StageCancelled}, StageReplaced},
}

// moveTo changes the stage of the message, and is the only code in the ledger that does. It also carries out a
// transition that the table lacks, because the odd record of an earlier master must not stop a message.
//
// The exceptions lie outside the ledger. The public Mirror.Settle and Mirror.Cancel end a stored message directly, also
// that of a delivery, so the table does not list what they do.
func (r *Record) moveTo(to Stage, on event) {
	from := r.Stage()
	permits := func(t transition) bool { return t.to == to && t.on == on && slices.Contains(t.from, from) }
	if !slices.ContainsFunc(transitions, permits) {
		unlistedMove.Store(new(fmt.Errorf("the table of transitions lacks %q from %v to %v", on, from, to)))
	}

	r.encodeStage(to)
}

// unlistedMove describes the last transition in this process that the table lacks.
var unlistedMove atomic.Pointer[error]

// CheckTransitions returns an error if a message has made a transition that the table lacks since the last call. Only
// tests call it.
func CheckTransitions() error {
	if err := unlistedMove.Swap(nil); err != nil {
		return *err
	}
	return nil
}
