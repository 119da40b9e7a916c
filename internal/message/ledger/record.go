package ledger

import (
	"crypto/sha256"
	"slices"
	"strconv"
	"strings"
	"time"
	"uuid"

	"github.com/interlok-ha/interlok-ha/internal/delivery"
)

// Record is the state of a message in one workflow.
type Record struct {
	Key      string // the id, or what [SecondKey] returns
	Workflow string
	State    State // only for the store; see [Record.Stage]
	Attempts uint32
	Step     string   // the last step or effect that has begun, or the one whose error has ended the attempt
	Error    string   // the error of the last attempt that has failed
	Stamp    string   // distinguishes messages that have the same id; may be empty
	Repeated []string // the names of the effects that may have happened twice
	Steps    []Step   // the last attempt's producers, and its other steps that are running or have failed
	Journal
	// Report is nil unless the message has been reported, or is a parcel. A delivery keeps the one that it finds.
	Report *Report
	// AsReport asks the store to write Report in place of the journal. A loaded record does not have it.
	AsReport bool
	// BeganAt is when the attempt of a reported message has begun, which can be before its first write.
	BeganAt time.Time
	// EncodedStory is the encoded history of the message's attempts, or nil; see [Story]. Its bytes are replaced, and
	// never changed.
	EncodedStory []byte
	// Tidied says that the next write is only housekeeping, and changes nothing about the message itself. The store
	// then adds the time since the previous write to Journal.Rested.
	Tidied bool
	// KeepsAge asks the store to leave the age and the expiry of the record as they are in the next write, which
	// changes only its journal. If the store cannot do that, Tidied applies.
	KeepsAge bool

	// The store sets the fields below when it loads a record.
	Delivered bool          // whether Deliver has written it; otherwise it was reported
	DoneBy    []string      // the other workflows that have completed a message with this id
	Diverged  bool          // whether a deposed master had the message too
	Age       time.Duration // the time since it was last written
	Stored    any           // what else the store needs to write it again
	// The last attempt has begun on Instance at the time Began, which is in ms since 1970.
	Instance string
	Began    int64
}

// Effect is an effect that has begun.
type Effect struct {
	Name, ID string
	State    EffectState
	Tries    uint32 // how often it may have run
	Result   []byte // its JSON if it has completed, or the text of a permanent error
	// Followed says that another effect has begun after this one had failed permanently, so the program has relied on
	// that failure.
	Followed bool
	// Nested says that the effect has run inside another effect, and Outer that it has not. Both can be false, because
	// a journal that release 0.6.0 or an earlier one has stored lacks Outer.
	Nested, Outer bool
	// Unknown says that the last delivery has ended without its outcome; see [Record.Unknown].
	Unknown bool
	// Incomplete says that the effect has completed, although a Deliver inside it has left its message unfinished.
	Incomplete bool
	// Retried says that the effect had its outcome, and is in EffectFailed only because of an operator's retry.
	Retried bool
}

// EffectState is the state of an effect. The numbers are stored.
type EffectState uint8

// The states of an effect. In the first two, only the receiver knows whether the effect has happened.
const (
	EffectBegun EffectState = iota
	EffectFailed
	EffectCompleted
	EffectPermanent
)

// isSettled reports whether the effect has completed or has failed permanently, so that it does not run again.
func (e *Effect) isSettled() bool { return e.State >= EffectCompleted }

// Step is a step of a reported message, or one inside a delivery. Unlike an [Effect], it is not skipped in a later
// attempt.
type Step struct {
	Name, Kind string
	Outcome    Mode // Completed or Failed; empty while it runs
	// Attempt is the number of its attempt. It is 0 in a delivery, which lists only the steps of its last one.
	Attempt uint32

	run string // distinguishes the runs of steps within the delivery
}

const (
	maxRepeated    = 32  // names of repeated effects that are kept
	maxKeptEffects = 32  // effects that stay listed when their message is done
	maxSteps       = 100 // other steps that a record lists
)

// SecondKey returns the key of a message whose id another workflow has used first.
func SecondKey(workflow, id string) string { return id + " (" + workflow + ")" }

// ID returns the id of the message.
func (r *Record) ID() string {
	if !strings.HasSuffix(r.Key, ")") {
		return r.Key
	}
	key := strings.TrimSuffix(r.Key, replacedSuffix(r.Stamp))
	return strings.TrimSuffix(key, SecondKey(r.Workflow, ""))
}

// Key returns the idempotency key of an effect, which is a UUID of version 8. That form suits receivers that limit the
// length or the characters of a key. Receivers store these keys, so the formula must never change.
func Key(workflow, message, stamp, effect, id string) string {
	parts := []string{workflow, message, effect, id, stamp}
	if stamp == "" {
		parts = parts[:4]
	}

	text := make([]byte, 0, 256)
	for _, part := range parts {
		text = append(append(strconv.AppendInt(text, int64(len(part)), 10), ':'), part...)
	}

	sum := sha256.Sum256(text)
	sum[6] = sum[6]&0x0f | 0x80 // the version of the UUID
	sum[8] = sum[8]&0x3f | 0x80 // its variant
	return uuid.UUID(sum[:16]).String()
}

// isDoneBy reports whether the workflow has completed the message. A message that is done and names no workflow counts
// as done for all of them.
func (r *Record) isDoneBy(workflow string) bool {
	own := r.Workflow == workflow || r.Workflow == ""
	return (r.Stage() == StageDone && own) || slices.Contains(r.DoneBy, workflow)
}

// hasEffects reports whether anything may have happened outside the program.
func (r *Record) hasEffects() bool { return len(r.Effects)+len(r.Earlier) > 0 }

// Has reports whether an effect of the message is in this state.
func (r *Record) Has(state EffectState) bool {
	return slices.ContainsFunc(r.Effects, func(e Effect) bool { return e.State == state })
}

// IsLeftover reports whether a message in flight needs no operator although nobody is processing it. That is so if its
// sender knows that it has not succeeded, and will deliver it again if it still wants it.
func (r *Record) IsLeftover() bool {
	// The last attempt was interrupted, so only an adapter's source knows that it has to deliver the message again. An
	// operator is still needed if an effect was cut off, or if a deposed master had the message too.
	if r.Open {
		return r.Source != "" && !r.Has(EffectBegun) && !r.Diverged
	}

	// The sender has received the error. But if Resume is to retry the message, nobody else is expected to.
	return !r.Resumed
}

// Rest returns the time since the last change of the message. Unlike Age, it ignores the writes that were only
// housekeeping, such as dropping the body of a stored reply.
func (r *Record) Rest() time.Duration { return r.Age + r.Rested }

// IsRetried reports whether the program itself retries the message after a failure, through Resume or through an
// adapter that keeps the order of messages.
func (r *Record) IsRetried() bool { return r.Resumed || r.Source == Ordered }

// results returns the outcomes of the effects that must not run again, for the answer to OpBegin.
func (r *Record) results() (list []Result) {
	for i, e := range r.Effects {
		switch e.State {
		case EffectCompleted:
			nested := e.Nested || r.mayBeNestedWithoutFlag(i)
			list = append(list, Result{
				Name: e.Name, ID: e.ID, Value: e.Result, Nested: nested, Incomplete: e.Incomplete,
			})
		case EffectPermanent:
			list = append(list, Result{Name: e.Name, ID: e.ID, Error: string(e.Result)})
		default:
		}
	}
	return list
}

// AllRepeated returns the names of the effects that may have happened twice, including those that run now.
func (r *Record) AllRepeated() []string {
	names := slices.Clip(r.Repeated)
	for i := range r.Effects {
		e := &r.Effects[i]
		repeated := e.Tries > 1 && !e.IsMark()
		if repeated && len(names) < maxRepeated && !slices.Contains(names, e.Name) {
			names = append(names, e.Name)
		}
	}
	return names
}

// complete marks the message as done, and drops what only a further attempt would need. A few effects stay without
// their results, so that an operator can find their keys. Those that an operator should check are kept first, then the
// repeated ones.
func (r *Record) complete() {
	r.Repeated = r.AllRepeated()
	r.moveTo(StageDone, onSuccess)
	r.Error = ""
	r.Steps = nil
	r.Earlier = nil
	r.Since = 0
	r.HasInner = false

	needsNoCheck := func(e Effect) bool { return !e.Unknown && !e.Incomplete && !e.IsCheckpoint() }
	r.dropSurplus(func(e Effect) bool { return needsNoCheck(e) && e.Tries <= 1 })
	slices.Reverse(r.Effects) // the first of the repeated ones stay
	r.dropSurplus(needsNoCheck)
	slices.Reverse(r.Effects)
	r.Effects = r.Effects[:min(len(r.Effects), maxKeptEffects)]

	for i := range r.Effects {
		if e := &r.Effects[i]; !e.IsMark() && !e.IsCheckpoint() {
			e.Result = nil
		}
	}
}

// dropSurplus shortens r.Effects to maxKeptEffects, as far as it can by dropping effects for which mayGo is true. It
// drops the earliest of those first.
func (r *Record) dropSurplus(mayGo func(Effect) bool) {
	surplus := len(r.Effects) - maxKeptEffects
	r.Effects = slices.DeleteFunc(r.Effects, func(e Effect) bool {
		drop := surplus > 0 && mayGo(e)
		if drop {
			surplus--
		}
		return drop
	})
}

// reopen lets a message run again that was cancelled or has failed permanently. Effects that have failed permanently
// may run again too. The exception is an effect after whose failure the handler began another one: it keeps its error,
// because the handler must take the same branch again. An effect that has completed without an inner message runs again
// too, because nothing else delivers that message.
func (r *Record) reopen() {
	if r.Stage() == StageActive {
		r.moveTo(StageActive, onCorrection)
	} else {
		r.moveTo(StageActive, onRetry)
	}

	r.Failures = 0
	r.markAttempt(attemptWrittenOff)
	r.Crashes = 0
	r.Since = 0
	r.Reply = delivery.Reply{}
	r.Error = ""

	isPart := map[string]bool{} // a stored journal may have Followed for parts too
	for _, p := range r.Checkpoints() {
		isPart[p.Name] = true
	}
	for i := range r.Effects {
		e := &r.Effects[i]
		isReliedOn := e.Followed && (e.Nested || !isPart[e.Name])
		if e.Incomplete || (e.State == EffectPermanent && !isReliedOn) {
			e.Incomplete = false
			e.State = EffectFailed
			e.Result = nil
			e.Retried = true
		}
	}
}
