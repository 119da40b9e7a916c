package record

import "slices"

// Failure says why an attempt has failed. Only the codec makes one, so that the fields always agree.
type Failure struct {
	// Error is only for people.
	Error  string
	Reason Reason
	// Interrupted says that the cluster has refused or interrupted the attempt, so that its source has to repeat it.
	Interrupted bool
}

// Reason is a cause of a failure that has rules or advice of its own.
type Reason uint8

// These are the reasons.
const (
	// OwnError is any error of the program. A message that has not failed has this reason too.
	OwnError Reason = iota
	// Refused says that a planned stop has refused the delivery.
	Refused
	// NotBegun says that the delivery's context had ended before its handler could run.
	NotBegun
	// Dropped says that the master has stopped waiting for another delivery.
	Dropped

	// UnstoredResult says that the result of an effect, or of one in an inner message, could not be stored.
	UnstoredResult
	// IgnoredInner says that the handler has succeeded although an inner message is unfinished.
	IgnoredInner
	// MissingInner says that the handler has failed permanently with parts, and that an inner message is unfinished.
	MissingInner
	// IncompletePart says that the function of a part has succeeded although an inner message is unfinished. The work
	// of that part has happened, so its message and those around it must begin no undo or fallback.
	IncompletePart

	// Conflict says that an HTTP request was answered with 409.
	Conflict
	// NoStatus says that the handler of an HTTP request has written no status.
	NoStatus
	// DeclaredFailure says that httphook.Options.Failed has declared the response a failure.
	DeclaredFailure
)

// WasDropped reports whether the master has stopped waiting for another delivery, and nothing has happened since.
func (r *Record) WasDropped() bool { return !r.Stage().IsInFlight() && r.Reason == Dropped }

// LacksResult reports whether the message is given up because the result of an effect could not be stored.
func (r *Record) LacksResult() bool { return r.Stage() == StageGivenUp && r.Reason == UnstoredResult }

// LacksInner reports whether the message is kept because its handler has gone on without an inner message.
// Record.FailedInner names that one.
func (r *Record) LacksInner() bool {
	concernsInner := r.Reason == IgnoredInner || r.Reason == MissingInner || r.Reason == IncompletePart
	return r.Stage() == StageKept && concernsInner
}

// IsUnseen reports whether the last delivery of the message has not reached its handler, and none has begun an effect.
func (r *Record) IsUnseen() bool {
	return !r.HasEffects() && (r.Reason == Refused || r.Reason == NotBegun)
}

// IsSilent reports whether the handler of an HTTP request has completed all the effects that it has begun, and has then
// returned without a status. Package net/http answers 200 in that case.
func (r *Record) IsSilent() bool {
	wroteNothing := r.Silent || (r.Origin() == FromRequest && r.Reason == NoStatus)
	hasWorked := r.Entries() > 0 && len(r.Undos) == 0
	if !wroteNothing || r.Open || !hasWorked {
		return false
	}
	return !slices.ContainsFunc(r.Effects, func(e Effect) bool { return e.State != EffectCompleted })
}

// IsSettledConflict reports whether an HTTP request was answered with 409 and has left nothing behind: its last attempt
// has run to its end, its undos have succeeded, and the outcomes of all effects are known. The status 409 does not end
// a message permanently, but a further delivery of this one would change nothing.
func (r *Record) IsSettledConflict() bool {
	isConflict := r.Conflict || (r.Origin() == FromRequest && r.Reason == Conflict)
	if !isConflict || r.Open {
		return false
	}

	isUndone := r.HasUndo() && r.OwedUndo() == ""
	return isUndone && len(r.EffectsInDoubt()) == 0
}

// IsBareFailure reports whether the message has failed without an effect, and may run again. Such a record is only of
// interest to an operator.
func (r *Record) IsBareFailure() bool {
	failed := r.Kind == Delivery && r.Stage() == StageFailed
	return failed && !r.HasBegunWork() && len(r.DoneBy) == 0
}
