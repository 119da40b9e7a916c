package record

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

// Event is what moves a message to a stage. Its value is its name in the manual and in testdata/rules/stages.txt.
type Event string

// These are the events.
const (
	// OnDelivery is the start of an attempt.
	OnDelivery Event = "delivery"
	// OnSuccess is a handler that returns nil. It overrules a cancel that has come during the attempt.
	OnSuccess Event = "success"
	// OnBareError is an ordinary error before any effect, in a message that the program does not retry itself. After
	// any other ordinary error, and after a crash, the message stays active. A reported message has no effects.
	OnBareError Event = "bare error"
	// OnPermanentError is a handler that returns a permanent error. The message is kept if a retry needs it.
	OnPermanentError Event = "permanent error"
	// OnLastAttempt is the failure or the crash that uses up the limit of profiler.Attempts.
	OnLastAttempt Event = "last attempt"
	// OnUnstoredResult is the end of an effect whose result cannot be stored.
	OnUnstoredResult Event = "unstored result"
	// OnMissingInner is the end of a handler that has gone on without an inner message.
	OnMissingInner Event = "missing inner"
	// OnRefusal is a delivery that could not begin, and that its source may not repeat. The message becomes active only
	// if Resume will run it.
	OnRefusal Event = "refusal"
	// OnResume is the start of Resume in the process in which the message has failed.
	OnResume Event = "resume"
	// OnDrop is the end of the master's wait for another delivery.
	OnDrop Event = "drop"
	// OnDoneElsewhere is the news that the other master of a split has completed the attempt.
	OnDoneElsewhere Event = "done elsewhere"
	// OnReuse is the delivery of another message with the same id, if this one is half done.
	OnReuse Event = "id reused"
	// OnRetry is an operator's retry.
	OnRetry Event = "retry"
	// OnCorrection is an operator's retry with corrected items, between two attempts.
	OnCorrection Event = "correction"
	// OnCancel is an operator's cancel.
	OnCancel Event = "cancel"
	// OnLateCancel is a cancel that the API has accepted just before the message ended. It refuses a later one.
	OnLateCancel Event = "late cancel"
	// OnSettle is a program's decision about a message that it has inherited, and does not process; see Mirror.Settle.
	OnSettle Event = "settle"
)

// transition says that an event can move a message from any of some stages to another.
type transition struct {
	on   Event
	from []Stage
	to   Stage
}

// transitions lists all changes of a stage.
var transitions = []transition{
	{OnDelivery, []Stage{StageNew, StageActive, StageFailed}, StageActive},
	{OnSuccess, []Stage{StageActive, StageCancelled}, StageDone},
	{OnBareError, []Stage{StageActive}, StageFailed},
	{OnPermanentError, []Stage{StageActive}, StageKept},
	{OnPermanentError, []Stage{StageActive}, StageFinal},
	{OnLastAttempt, []Stage{StageActive, StageFailed}, StageGivenUp},
	{OnUnstoredResult, []Stage{StageActive}, StageGivenUp},
	{OnMissingInner, []Stage{StageActive}, StageKept},
	{OnDrop, []Stage{StageActive}, StageFailed},

	{OnRetry, []Stage{StageFailed, StageGivenUp, StageKept, StageFinal, StageCancelled}, StageActive},
	{OnCorrection, []Stage{StageActive}, StageActive},
	{OnCancel, []Stage{StageActive, StageFailed, StageGivenUp, StageKept}, StageCancelled},
	{OnLateCancel, []Stage{StageFinal, StageCancelled}, StageCancelled},

	{OnRefusal, []Stage{StageNew, StageFailed}, StageActive},
	{OnRefusal, []Stage{StageNew, StageFailed}, StageFailed},
	{OnResume, []Stage{StageFailed}, StageActive},
	{OnDoneElsewhere, []Stage{StageActive, StageGivenUp, StageKept}, StageDone},
	{OnReuse, []Stage{StageActive, StageFailed, StageGivenUp, StageKept, StageFinal, StageCancelled}, StageReplaced},

	{OnSettle, []Stage{StageNew, StageActive, StageFailed, StageGivenUp, StageKept}, StageDone},
	{OnSettle, []Stage{StageFinal, StageCancelled}, StageDone},
	{OnSettle, []Stage{StageNew, StageActive, StageGivenUp, StageDone}, StageFailed},
	{OnSettle, []Stage{StageKept}, StageFinal},
}

// Stage returns the stage of the message.
func (r *Record) Stage() Stage { return r.stage }

// IsSetAside reports whether the message stays in flight only for an operator's retry or cancel.
func (r *Record) IsSetAside() bool { return r.Stage().IsSetAside() }

// MoveTo changes the stage of the message, and is the only code that does. It also carries out a transition that the
// table lacks, because the odd record of an earlier master must not stop a message.
func (r *Record) MoveTo(to Stage, on Event) {
	permits := func(t transition) bool { return t.to == to && t.on == on && slices.Contains(t.from, r.stage) }
	if !slices.ContainsFunc(transitions, permits) {
		unlistedMove.Store(new(fmt.Errorf("the table of transitions lacks %q from %v to %v", on, r.stage, to)))
	}

	r.stage = to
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
