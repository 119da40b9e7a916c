package ledger

import (
	"context"
	"encoding/json"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// The limits of one message.
const (
	MaxID      = 700               // bytes of its id
	MaxName    = record.MaxName    // bytes of the name of a workflow, an effect or a step, and of an effect's id
	MaxEffects = record.MaxEffects // number of its effects
	MaxResults = 64 << 10          // bytes of all its results together
	MaxError   = 2 << 10           // bytes of an error's text that are stored
)

// Op is the operation of a [Call].
type Op string

// Mode qualifies an operation. The table modes lists those that each operation accepts.
type Mode string

// The operations of a Call. PROTOCOL.md §12.5 describes them.
const (
	OpBegin     Op = "begin"      // reserves a message for the session, unless it has ended or is reserved
	OpEffect    Op = "effect"     // commits the start of an effect
	OpEffectEnd Op = "effect-end" // stores the outcome of an effect
	OpStep      Op = "step"       // notes the start of another step
	OpStepEnd   Op = "step-end"   // notes its end
	OpRenew     Op = "renew"      // returns for how long the delivery may go on
	OpEnd       Op = "end"        // commits the outcome of the message, and ends the reservation
	OpDue       Op = "due"        // lists the messages of a workflow that are to be resumed now
	OpSignal    Op = "signal"     // waits for the signal of a planned stop
	OpWork      Op = "work"       // makes a planned stop wait for work that has no record
	OpWorkEnd   Op = "work-end"   // ends that work
)

// The modes of OpBegin say who retries a message. Without a mode, the caller of Deliver does.
const (
	Repeats Mode = "repeats" // the source of an adapter retries it
	Ordered Mode = "ordered" // an adapter retries it, and later messages wait meanwhile
	Resume  Mode = "resume"  // the message comes from OpDue, and begins only if it is still due
)

// Nested is the mode of OpEffect for an effect inside another one.
const Nested Mode = "nested"

// These are the modes of an end.
const (
	Completed Mode = "completed"
	Failed    Mode = "failed"    // another try may succeed
	Permanent Mode = "permanent" // it has failed permanently
	Unknown   Mode = "unknown"   // the effect has run, but its result cannot be stored, so its message is given up
	Withdrawn Mode = "withdrawn" // the effect has not run after all
)

// AnswerState says why the caller must not proceed. It is empty if the caller may.
type AnswerState string

// These are the states of an [Answer].
const (
	AnswerCompleted AnswerState = "completed" // the message or the effect has its outcome already
	AnswerFailed    AnswerState = "failed"    // a planned stop has refused the message, or see OpInner
	AnswerPermanent AnswerState = "permanent" // the message has failed permanently, or is given up

	Cancelled AnswerState = "cancelled" // an operator has ended the message
	Busy      AnswerState = "busy"      // the message is being processed
	Differs   AnswerState = "differs"   // the id was used with another fingerprint
	Gone      AnswerState = "gone"      // the message that was to be resumed is no longer due
	Full      AnswerState = "full"      // the message has no room for another effect or producer
)

// Call is one operation of a program. Each operation uses only some of the fields, and ignores the others.
type Call struct {
	Op       Op
	Delivery uint64 // a number that the program chooses with OpBegin, and that is unique in its session
	Mode     Mode   // for OpStep it is the kind of the step, such as "service"

	// Workflow comes with OpBegin, OpExhausted, OpInner, OpDue, OpSource and OpInvalid. The first three also have the
	// id of a Message.
	Workflow, Message string
	// Effect and EffectID are the name and the id of the effect that begins or ends.
	Effect, EffectID string
	// Digest identifies the item of a part that begins.
	Digest uint64
	// Step is the name of a step or a producer that begins. Run identifies this run of it, also at its end.
	Step, Run string
	// Instance distinguishes the steps or reported workflows with one name for the plugins. It is not stored.
	Instance string
	// Parcel is the id of what a producer publishes, if that differs from the id of its message.
	Parcel string
	// Error is why an effect, a step, a delivery or a source has failed.
	Error string

	// The following fields come with OpBegin.

	// Fingerprint identifies a request's content, and reveals another request that reuses the id. Stamp distinguishes
	// messages to which a source has given the same id. See delivery.Exchange. With OpPublish, Fingerprint is the
	// digest of what the producer publishes.
	Fingerprint, Stamp string
	// Payload is the content of a reported message, or nil. The ledger copies it.
	Payload []byte
	// Redelivers says that the source of a reported message delivers it again if it gets no answer.
	Redelivers bool
	// Grace is for how long the delivery may go on in a planned stop.
	Grace time.Duration
	// Remember is for how long the workflow's ended messages are to be recognised; see profiler.Remember.
	Remember time.Duration
	// Attempts is the limit of profiler.Attempts, or 0.
	Attempts uint32
	// Interrupt is called if the delivery must stop, and must not block. It may be nil.
	Interrupt func(why error)

	// The following fields come with the ends.

	// Took is the duration of the effect, step or delivery that ends.
	Took time.Duration
	// Result is the outcome of an effect, and Reply that of a delivery.
	Result json.RawMessage
	Reply  delivery.Reply
	// Unread names an effect that an earlier delivery has completed, and whose result the handler has not read this
	// time. Owed names an undo (a compensating effect) that still has to run.
	Unread, Owed string
	// NotCalled says that a part has failed before the program's function got its item, so the try does not count.
	NotCalled bool
	// Incomplete concerns the inner deliveries, which are the calls of Deliver inside the handler. With a completed
	// effect it says that one inside that effect is unfinished, and with OpEnd that the cluster has refused one.
	Incomplete bool
	// Exhausted says that this delivery has failed, and that the source will not deliver the message again.
	Exhausted bool
	// Counts says that the handler has failed by itself, and was not cut off. Such an attempt counts towards the limit
	// of profiler.Attempts.
	Counts bool
	// Retained says that the handler needs no further try, and that the broker keeps a message that is passed over.
	Retained bool

	// The following fields come with OpSource.

	// Brokers, Advice, Remedy and Redelivery are those of [Source].
	Brokers, Advice, Remedy string
	Redelivery              time.Duration
	// Lasted is for how long the consumer has been in the state that Mode reports.
	Lasted time.Duration

	// Count comes with OpFailedFiles. With OpSource it is Source.WaitingFiles.
	Count int
}

// Answer is the answer to a Call.
type Answer struct {
	State   AnswerState    `json:"state,omitempty"`
	Error   string         `json:"error,omitempty"`   // the error of a message that has failed permanently
	Reply   delivery.Reply `json:"reply,omitzero"`    // the stored reply of a message that has ended
	Begun   bool           `json:"begun,omitempty"`   // whether the message is unfinished, and has begun an effect
	Results []Result       `json:"results,omitempty"` // the results of the effects that must not run again
	Due     []Due          `json:"due,omitempty"`
	Warning string         `json:"warning,omitempty"` // for the program's log
	// Reported is the answer to OpReported.
	Reported []string `json:"reported,omitempty"`
	// WhyNotRemembered says why Call.Remember has no effect.
	WhyNotRemembered string `json:"ignored,omitempty"`
	// Attempt is the number of an attempt that begins with Call.Attempts, or a further one of a reported message.
	Attempt uint32 `json:"attempt,omitempty"`
	// SetAside says that the message waits for an operator; see [record.Record.IsSetAside].
	SetAside bool `json:"setAside,omitempty"`
	// Rehearse asks a delivery that begins to let its handler begin again after completed work; see OpResults.
	Rehearse bool `json:"rehearse,omitempty"`
	// Excluded and StopMs come with OpLease. Excluded has the numbers of the deliveries that are cancelled, or belong
	// to an earlier term. StopMs is for how many more milliseconds a planned stop lets effects run, or 0 without one.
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
	// awaitsSignal is set in the answer to OpSignal, which waits for the signal to stop instead of a commit.
	awaitsSignal bool
	// awaitsList is set in the answers to OpDue and OpReported, which get their lists in place of a commit.
	awaitsList bool
	// isReport says that the commit is for a reported message, so a planned stop does not wait for it.
	isReport bool
	// mayStayUncommitted says that the answer is valid even if its commit fails.
	mayStayUncommitted bool
	// needsSlave says that the answer is valid only if a slave or a quorum has its commit; see OnSlave.
	needsSlave bool
	// publisher is set in the answer to OpPublish. It is the attempt from which a failed commit withdraws the producer.
	publisher *reservation
}

// NeedsCommit reports whether the answer has to pass [Session.Commit] before the program may receive it.
func (a *Answer) NeedsCommit() bool { return a.term != 0 || a.WaitsAlone() }

// WaitsAlone reports whether the answer has to pass [Session.Commit] without others, because it waits for the signal of
// a planned stop, or for a list of thousands of messages.
func (a *Answer) WaitsAlone() bool { return a.awaitsSignal || a.awaitsList }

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

// Caller is how a program sends its calls to the ledger: a [Session] in the same process, or a connection to one. The
// methods take no context, because the program has to learn the outcome of each call. The wait for a commit has its own
// timeout. A Call is passed by value, which keeps it off the heap.
type Caller interface {
	// Call waits for the answer. An error means that the cluster cannot serve the call now.
	Call(c Call) (Answer, error)
	// Post is for the calls whose answers nobody needs, such as OpStep and OpEffectEnd. After OpEffectEnd and
	// OpPublishEnd it returns only when the death of the program can no longer lose the call.
	Post(c Call)
}

// Workflow is what an adapter needs of a *profiler.Step beyond its public methods. Step.ForAdapter returns it.
type Workflow interface {
	// Prepare checks that the step can deliver messages, and in warm standby waits for mastership. It returns the name
	// of the cluster.
	Prepare(ctx context.Context) (cluster string, _ error)
	// Keyless returns a context in which effects run without a record, for a request that has no id. The caller has to
	// call end after its handler.
	Keyless(ctx context.Context) (_ context.Context, end func())
	// Dial returns the connection to the ledger.
	Dial(ctx context.Context) (Caller, error)
}

// Pending is a call whose answer needs a commit.
type Pending struct {
	Tag    uint64 // for the caller of Commit
	Call   Call
	Answer Answer
	Err    error // why the answer is not valid after all
}

// Server is a [Session] as the API uses it. Apply and Commit are separate, because the goroutine that reads the calls
// must not wait for a commit.
type Server interface {
	Apply(c *Call) (Answer, error)
	Commit(all []Pending)
	Close()
}

// Keeper is implemented by a profiler plugin that has a Ledger, or by the store of such a plugin.
type Keeper interface{ Ledger() *Ledger }

// Apart is a context that makes the profiler track a workflow separately from any other message with the same id. The
// instance uses it when it reports the deliveries of a supervised command to its own profiler, so that they are tracked
// like those of a program that embeds the instance.
var Apart = context.WithValue(context.Background(), apartKey{}, true)

type apartKey struct{}

// HandoverKey is a key in the context of an embedded program's work. Its value is the error with which that context is
// cancelled at the beginning of a planned stop.
type HandoverKey struct{}
