package ledger

import (
	"encoding/json"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// AnswerState says why the caller must not proceed. It is empty if the caller may.
type AnswerState string

// These are the states of an [Answer].
const (
	AnswerCompleted AnswerState = "completed" // the message or the effect has its outcome already
	AnswerFailed    AnswerState = "failed"    // a planned stop has refused the message, or see noteInner
	AnswerPermanent AnswerState = "permanent" // the message has failed permanently, or is given up

	Cancelled  AnswerState = "cancelled"  // an operator has ended the message
	Busy       AnswerState = "busy"       // the message is being processed
	Differs    AnswerState = "differs"    // the id was used with another fingerprint
	Gone       AnswerState = "gone"       // the message that was to be resumed is no longer due
	Full       AnswerState = "full"       // the message has no room for another effect or producer
	Undeclared AnswerState = "undeclared" // the workflow must not publish; see call.BeginReport
)

// Answer is the answer to a call.
type Answer struct {
	State AnswerState    `json:"state,omitempty"`
	Error string         `json:"error,omitempty"` // the error of a message that has failed permanently
	Reply delivery.Reply `json:"reply,omitzero"`  // the stored reply of a message that has ended
	Begun bool           `json:"begun,omitempty"` // whether the message is unfinished, and has begun an effect
	Progress
	Due     []Due  `json:"due,omitempty"`
	Warning string `json:"warning,omitempty"` // for the program's log
	// Reported is the answer to call.Reported.
	Reported []string `json:"reported,omitempty"`
	// WhyNotRemembered says why Begin.Remember has no effect.
	WhyNotRemembered string `json:"ignored,omitempty"`
	// Attempt is the number of an attempt that begins with Begin.Attempts, or a further one of a reported message.
	Attempt uint32 `json:"attempt,omitempty"`
	// SetAside says that the message waits for an operator; see [record.Record.IsSetAside].
	SetAside bool `json:"setAside,omitempty"`
	// Rehearse asks a delivery that begins to let its handler begin again after completed work; see call.Results.
	Rehearse bool `json:"rehearse,omitempty"`
	// Excluded and StopMs come with call.Lease. Excluded has the numbers of the deliveries that are cancelled, or
	// belong to an earlier term. StopMs is for how many more milliseconds a planned stop lets effects run, or 0 without
	// one.
	Excluded []uint64 `json:"excluded,omitempty"`
	StopMs   int64    `json:"stopMs,omitempty"`

	// Left is for how much longer this instance is sure to stay master.
	Left time.Duration `json:"-"`
	// Until comes with a delivery that may begin. It returns the time until which the delivery may go on.
	Until func() time.Time `json:"-"`

	term    uint64       // the term in which a commit must succeed for the answer to be valid; 0: no commit
	unsaved *reservation // a record that has to be saved before that commit; may be nil
	// refusal is an error that the program receives in place of this answer, once the commit has succeeded. It may be
	// nil.
	refusal error
	// awaitsSignal is set in the answer to call.Signal, which waits for the signal to stop instead of a commit.
	awaitsSignal bool
	// list makes the answer to call.Due or call.Reported in place of a commit. It is nil for other calls.
	list func() Answer
	// deferred is a call that has to wait for the end of a pause, and whose answer then replaces this one.
	deferred *call.Begin
	// hasLargeReply says that the call has stored a reply whose body may have to make room later.
	hasLargeReply bool
	// isReport says that the commit is for a reported message, so a planned stop does not wait for it.
	isReport bool
	// mayStayUncommitted says that the answer is valid even if its commit fails.
	mayStayUncommitted bool
	// needsSlave says that the answer is valid only if a slave or a quorum has its commit; see call.Publish.
	needsSlave bool

	// The fields below say what a failed commit withdraws. That is the attempt with the number delivery if Until is
	// set, and a producer of that attempt if publisher is.
	delivery    uint64
	publisher   *reservation
	run, parcel string
}

// NeedsCommit reports whether the answer has to pass [Session.Commit] before the program may receive it.
func (a *Answer) NeedsCommit() bool { return a.term != 0 || a.WaitsAlone() }

// WaitsAlone reports whether the answer has to pass [Session.Commit] without others, because it waits for the signal of
// a planned stop, for a list of thousands of messages, or for the end of a pause.
func (a *Answer) WaitsAlone() bool { return a.awaitsSignal || a.list != nil || a.deferred != nil }

// Progress is what a delivery that begins takes over from the earlier ones.
type Progress struct {
	// Results has the effects that must not run again.
	Results []Result `json:"results,omitempty"`
	// Undos has the undos that the handler has decided to run. Those that have succeeded are in Results too.
	Undos []Undo `json:"undos,omitempty"`
	// Checkpoints has the progress of each call of profiler.Each.
	Checkpoints []record.Checkpoint `json:"checkpoints,omitempty"`
}

// Undo names the effect of an undo.
type Undo struct {
	Name string `json:"name"`
	ID   string `json:"id,omitempty"`
}

// Result is the stored outcome of an effect: its value, or else the text of a permanent error.
type Result struct {
	Name  string          `json:"name"`
	ID    string          `json:"id,omitempty"`
	Value json.RawMessage `json:"value,omitempty"`
	Error string          `json:"error,omitempty"`
	// Nested says that the effect has run inside another one, so a later delivery need not read its result.
	Nested bool `json:"nested,omitempty"`
	// Incomplete is Effect.Incomplete. The effects around a call that gets this result are incomplete too.
	Incomplete bool `json:"incomplete,omitempty"`
}

// Due is a message that is to be resumed.
type Due struct {
	ID string `json:"id"`
	// Suspect says that its process has died twice in a row while it was in progress.
	Suspect bool `json:"suspect,omitempty"`
	// FirstMs is set after an operator's retry. It is when the earliest attempt that the record still has began, in ms
	// since 1970. It is 0 if that is not known.
	FirstMs int64 `json:"firstMs,omitempty"`
}

// AppendLine appends what follows the milliseconds in the answer's line. That is nothing for most answers.
func (a *Answer) AppendLine(b []byte) []byte {
	hasText := len(a.State)+len(a.Warning)+len(a.WhyNotRemembered) > 0
	describesLease := len(a.Excluded) > 0 || a.StopMs > 0
	describesAttempt := a.Attempt > 0 || a.Rehearse
	describesMessage := a.Begun || a.SetAside || describesAttempt
	hasDetails := hasText || describesLease || describesMessage
	if !hasDetails && len(a.Due)+len(a.Reported) == 0 {
		return b
	}

	text, _ := json.Marshal(*a) // its results were valid JSON when they were stored
	return append(append(b, '\t'), text...)
}
