// Package record says what is known about a message: its [Kind], its [Stage], why its last attempt has failed, and its
// effects, undos and checkpoints. It knows nothing of the stored bytes, which belong to package codec.
//
// Start reading at [Record], and then at stage.go, which has the life of a message.
package record

import (
	"slices"
	"strings"
	"time"
)

// Kind says what an entry of the cache is.
type Kind uint8

// These are the kinds of entries. The first three are messages.
const (
	// Delivery is a message of profiler.Step.Deliver, whose completed effects are skipped in later attempts.
	Delivery Kind = iota
	// Reported is a message whose steps the program only reports. It skips nothing, and has a [Report].
	Reported
	// Parcel is something that a producer of a reported message publishes under an id of its own.
	Parcel
	// Run is the run of a durable workflow.
	Run
	// Note is bookkeeping that users do not see, such as a page of a run's journal or an operator's acknowledgement.
	Note
	// UsersEntry is any other value.
	UsersEntry
)

// IsMessage reports whether the ledger owns the entries of this kind.
func (k Kind) IsMessage() bool { return k <= Parcel }

// Record is the state of a message in one workflow.
type Record struct {
	Kind Kind
	// Key is the key of the record in the store. It is the message's ID unless something else has taken that key.
	Key, ID  string
	Workflow string
	stage    Stage
	Attempts uint32
	Step     string   // the last step or effect that has begun, or the one whose error has ended the attempt
	Stamp    string   // distinguishes messages that have the same id; may be empty
	Repeated []string // the names of the effects that may have happened twice
	Steps    []Step   // the last attempt's producers, and its other steps that are running or have failed
	// Failure describes the last attempt that has failed.
	Failure
	Journal
	// Report is nil unless the message has been reported, or is a parcel. A delivery keeps the one that it finds.
	Report *Report
	// BeganAt is when the attempt in progress has begun, which can be before its first write.
	BeganAt time.Time
	// EncodedStory is the history of the message's attempts, or nil. Few readers need it, so the codec decodes it only
	// on request; see [Story]. Its bytes are replaced, and never changed.
	EncodedStory []byte
	// Trace is decoded only for a record that may be written again, because few readers need it.
	Trace Trace
	// Tidied says that the next write is only housekeeping, and changes nothing about the message itself. The store
	// then adds the time since the previous write to Journal.Rested.
	Tidied bool
	// KeepsAge asks the store to leave the age and the expiry of the record as they are in the next write, which
	// changes only its journal and its story. If the store cannot do that, Tidied applies.
	KeepsAge bool
	// Overdraws asks the store to accept the next write even if its memory is full. The record is in flight, and has
	// grown only slightly, or by results for which the store had room a moment ago.
	Overdraws bool
	// HasNewOutcome says that the next write is the first with the final outcome of an effect.
	HasNewOutcome bool

	// The store sets the fields below when it loads a record.
	DoneBy   []string      // the other workflows that have completed a message with this id
	Diverged bool          // whether a deposed master had the message too
	Age      time.Duration // the time since it was last written
	// WasInFlight says that a UsersEntry is or was in flight. It then counts as a message, which a hook may continue.
	WasInFlight bool
	Stored      any // what else the store needs to write it again
	// The last attempt has begun on Instance at the time Began, which is in ms since 1970.
	Instance string
	Began    int64
}

// New returns a record that begins in a stage, such as one that was stored. Its ID is its key. Each later change of the
// stage is a transition; see [Record.MoveTo].
func New(kind Kind, key, workflow string, stage Stage) Record {
	return Record{Kind: kind, Key: key, ID: key, Workflow: workflow, stage: stage}
}

// Outcome says how a step or an effect has ended. It is empty while that runs, or if its end is unknown.
type Outcome string

// These are the outcomes.
const (
	Completed Outcome = "completed"
	Failed    Outcome = "failed"    // Another try may succeed.
	Permanent Outcome = "permanent" // It has failed permanently.
	Skipped   Outcome = "skipped"   // An earlier attempt has completed the effect.
)

// Step is a step of a reported message, or one inside a delivery. Unlike an [Effect], it is not skipped in a later
// attempt.
type Step struct {
	Name, Kind string
	Outcome    Outcome // Completed or Failed; empty while it runs
	// Attempt is the number of its attempt. It is 0 in a delivery, which lists only the steps of its last one.
	Attempt uint32
	// Run distinguishes the runs of steps within an attempt in progress. It is not stored.
	Run string
}

// Producer is the kind of a step that publishes the message.
const Producer = "producer"

// These limits apply to one message.
const (
	MaxName        = 200  // bytes of the name of a workflow, an effect or a step, and of an effect's id
	MaxEffects     = 1000 // number of its effects
	MaxRepeated    = 32   // names of repeated effects that are kept
	MaxKeptEffects = 32   // effects, undos and checkpoints that stay listed when their message is done
)

// IsDoneBy reports whether the workflow has completed the message. A message that is done and names no workflow counts
// as done for all of them.
func (r *Record) IsDoneBy(workflow string) bool {
	own := r.Workflow == workflow || r.Workflow == ""
	return (r.Stage() == StageDone && own) || slices.Contains(r.DoneBy, workflow)
}

// IsLeftover reports whether a message in flight needs no operator although nobody is processing it. That is so if its
// sender knows that it has not succeeded, and will deliver it again if it still wants it.
func (r *Record) IsLeftover() bool {
	// The last attempt was interrupted, so only an adapter's source knows that it has to deliver the message again. An
	// operator is still needed if an effect was cut off, or if a deposed master had the message too.
	if r.Open {
		return r.Source != "" && !r.wasCutOffInEffect() && !r.Diverged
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

// Cut returns at most n bytes of a text, as valid UTF-8.
func Cut(text string, n int) string { return strings.ToValidUTF8(text[:min(len(text), n)], "?") }
