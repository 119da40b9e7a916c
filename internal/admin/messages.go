package admin

import (
	"encoding/json"

	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
)

// The states of a message. Only the run of a workflow is running or given up, and then it is in flight too.
const (
	MessageInFlight  = "in-flight"
	MessageRunning   = "running"
	MessageGivenUp   = "given-up"
	MessageDone      = "done"
	MessageFailed    = "failed"
	MessageCancelled = "cancelled"
)

// The codes of the advice about deliveries that an operator has to check at their receivers.
const (
	// AdviceInDoubt says that a delivery has not succeeded, and has an effect that may have happened.
	AdviceInDoubt = "in-doubt"
	// AdviceCancelOverruled says that a delivery is done although an operator had cancelled it.
	AdviceCancelOverruled = "cancel-overruled"
)

// MessageStates returns all states of a message.
func MessageStates() []string {
	return []string{MessageInFlight, MessageRunning, MessageGivenUp, MessageDone, MessageFailed, MessageCancelled}
}

// MessageRef names a message.
type MessageRef struct {
	ID       string // the id of the message, or the key of a run
	Workflow string // needed only if several workflows have a message with this id
	// Once makes a cancel skip a run that is already cancelled, so that its compensations continue.
	Once bool
	// Corrected makes a retry accept changed items for the parts of profiler.Each that are not done. The completed
	// effects inside a part whose item has changed run again.
	Corrected bool
	// Now makes the retry also apply to a run that has not ended. If that run or its children are waiting to try a
	// failed step again, the step is tried at once.
	Now bool
	// More is for a caller that retries several runs, and is set on every request but the last. The master delays the
	// retried runs that have an order key, so that it can queue them in the order in which they were first started. The
	// delay ends when a request without More arrives, or after 10 s without a retry request.
	More bool
}

// MessageQuery selects messages. A field with the zero value selects all.
type MessageQuery struct {
	// State selects the messages in this state. MessageInFlight also selects the runs that are running or given up.
	// Three further values are accepted. "repeated" selects the messages in which a step may have had its effect twice.
	// "unfinished" selects those that have [Message].Unfinished. "in-doubt" selects the deliveries that have not
	// succeeded, and have an effect that may have happened.
	State    string
	Workflow string
	Search   string // a part of the id, the workflow, the step or the error, in upper or lower case
	OlderMs  int64  // the last change is at least this old, by its stored time and by its age in the cache
	NewerMs  int64  // the last change is at most this old, by both too
	Limit    int
	Phase    string
	// Deep makes Search also match the whole idempotency key of a request, an effect or a step, and a part of an error
	// of an effect or a step.
	Deep bool
	// OrderKey selects the runs with exactly this order key.
	OrderKey string
	// Label selects the messages that have exactly this label. It is written as NAME=VALUE.
	Label string
	// InLabels makes Search also match a whole label, as NAME=VALUE or as VALUE.
	InLabels bool
	// ExactFirst begins a list with the messages whose whole id is Search, and then those that match by a label.
	ExactFirst bool
	// After makes a list begin after this place; see [MessagePage].Next.
	After Cursor

	// SlowerThanUs selects messages whose [Message].TookUs is at least this. With Step, the longest try of that step
	// counts instead. Either field makes a list begin with the slowest message.
	SlowerThanUs int64
	Step         string
	// FailedStep selects the messages in which this step has failed, and FailedAttempt those in which an attempt has.
	// A later try may have succeeded.
	FailedStep    string
	FailedAttempt bool
	// FromMs and ToMs limit the four fields above to the attempts and tries that ended at or after FromMs, and before
	// ToMs. Alone they select the messages with such an attempt. Both are in milliseconds since 1970.
	FromMs, ToMs int64
	// AnyEnding lets SlowerThanUs and Step also select by a try that is running or was interrupted, and by an end of a
	// run that was retried. It lets FailedAttempt select by an interruption, and FailedStep by one after which the
	// message has not gone on. Scripts cancel what they select, so that is not the default.
	AnyEnding bool
}

// ListsSlowestFirst reports whether a list is sorted by duration, and not by the last change.
func (q *MessageQuery) ListsSlowestFirst() bool { return q.SlowerThanUs > 0 || q.Step != "" }

// Message describes a message of the hooks, or a run of a workflow.
type Message struct {
	ID string `json:"id"`
	// Key is the key in the cache: flow/WORKFLOW/ID for a run, and otherwise the id.
	Key string `json:"key"`
	// IDEncoding is "base64" if the id is not UTF-8. It applies to Key too.
	IDEncoding string `json:"idEncoding,omitempty"`
	Workflow   string `json:"workflow"`
	// Run reports whether this is the run of a workflow, which resumes by itself.
	Run bool `json:"run"`
	// Delivered reports whether the program passes the message to Deliver, so that its completed effects are skipped.
	Delivered bool `json:"delivered,omitempty"`
	// State is one of [MessageStates]. It is "replaced" for a half-done delivery whose id another message has taken.
	State    string `json:"state"`
	InFlight bool   `json:"inFlight"`
	// Phase is set for a run that is running: working, queued, sleeping, retrying, or waiting for a signal or a child.
	Phase string `json:"phase,omitempty"`
	// Parent is the key of the run that has started this one.
	Parent string `json:"parent,omitempty"`
	// OrderKey is set for a run that works only after the earlier ones with this key. On the master, Behind is the id
	// of the run whose turn it is, unless that is this run.
	//
	// If the run with the turn was cancelled, it keeps the turn until its child runs and their descendants have
	// stopped. Meanwhile Behind can name one of those runs instead.
	//
	// Behind can also be set for a run without an order key. If a parent with an order key is retried, its resumed
	// descendants wait until the parent has the turn, and Behind is set for them during that wait.
	OrderKey string `json:"orderKey,omitempty"`
	Behind   string `json:"behind,omitempty"`
	// BehindWorkflow is the workflow of the run in Behind. It is empty if both runs belong to the same workflow.
	BehindWorkflow string `json:"behindWorkflow,omitempty"`
	// Place sorts the runs with one order key by their turns. It does not count the runs that are ahead.
	Place uint64 `json:"place,omitempty"`
	// Step is the last step that the message has reached. If a workflow has returned an error, Step names the step that
	// the error came from, and is empty for a run whose error came from no step. Instance names the instance on which
	// the last attempt began.
	Step     string `json:"step"`
	Instance string `json:"instance"`
	Attempts uint32 `json:"attempts"`
	// Started is when a run was started, or when the last attempt of another message began.
	Started *Time `json:"started"`
	Updated Time  `json:"updated"`
	AgeMs   int64 `json:"ageMs"` // time since Updated, but at most the age of its entry in the cache
	// TookUs is the duration of the longest attempt that has ended or was interrupted, and for a run the time from its
	// start to its end. It is 0 if no such time is stored.
	TookUs int64 `json:"tookUs,omitempty"`
	// SoFarUs is the time since the start of the attempt in progress, or of a run that has not ended.
	SoFarUs int64 `json:"soFarUs,omitempty"`
	// Failures counts the failures by which a list is selected.
	Failures MessageFailures `json:"failures,omitzero"`
	// StepTookUs is the duration of the longest try of the step by which a list is selected.
	StepTookUs int64 `json:"stepTookUs,omitempty"`
	// Wakes is when a run continues, if it sleeps or waits to try a step again.
	Wakes *Time `json:"wakes,omitempty"`
	// Todo has the same meaning as [CacheEntry].Todo. A slave sets it only for a message that the master is processing.
	Todo string `json:"todo,omitempty"`
	// MaybeRunning says that the last attempt has not ended, and that this slave could not ask the master whether it
	// goes on. The message then gets no advice.
	MaybeRunning bool `json:"maybeRunning,omitempty"`
	// Error is the last error. A list has only its beginning.
	Error string `json:"error,omitempty"`
	// ChangedBy is set in a slave's answer to a retry or a cancel. It names the master that has made the change.
	ChangedBy string `json:"changedBy,omitempty"`
	// KeepsCancel is set in the answer to a retry if the run has begun its compensations. The retry then only finishes
	// those.
	KeepsCancel bool `json:"keepsCancel,omitempty"`
	// LostTurn is set in the answer to a retry of a run with an order key that had failed or was cancelled.
	LostTurn bool `json:"lostTurn,omitempty"`
	// CancelledChild is set in the answer to a retry. It names a child that the retry cannot resume, because that
	// child was cancelled and has begun its compensations.
	CancelledChild string `json:"cancelledChild,omitempty"`
	// FailedInner is set in the description of one message, and in the answer to a retry. It is the key of a message
	// that the handler delivers, and that returns its stored error until it is retried too.
	FailedInner string `json:"failedInner,omitempty"`
	// Doubt lists the steps that may have had an effect: they failed, or their outcome is unknown. It is nil if there
	// are none. Like Repeated it is a pointer, so that Message stays comparable.
	Doubt *[]string `json:"doubt,omitempty"`
	// Repeated lists the steps that may have had their effect twice.
	Repeated *[]string `json:"repeated,omitempty"`
	// FailedStep names the effect or step whose error has made the last attempt of a delivery fail. In a run, it names
	// the step that waits to be tried again. StepError is the error of that step, unless Error contains it. A list has
	// only the beginning of StepError.
	FailedStep string `json:"failedStep,omitempty"`
	StepError  string `json:"stepError,omitempty"`
	// Unfinished says in a few words why the status reports this message, or that the message is being undone. It is
	// set only for messages of the hooks.
	Unfinished string `json:"unfinished,omitempty"`
	// EffectsInDoubt is set in the answer to a cancel. It lists the effects of a delivery that may have happened.
	EffectsInDoubt *[]MessageEffect `json:"effectsInDoubt,omitempty"`
	// Parts counts the parts of a delivery whose handler calls profiler.Each. It is nil if none has begun.
	Parts *delivery.PartCounts `json:"parts,omitempty"`
	// Labels has the values of the labels that the program has attached, by their names. It is nil if there are none.
	Labels *map[string]string `json:"labels,omitempty"`
}

// MessageFailures counts the failed attempts of a message, or the failed tries of one of its steps.
type MessageFailures struct {
	Count int `json:"count"`
	// Interrupted is how many of them are known to have been interrupted.
	Interrupted int `json:"interrupted,omitempty"`
	// MayBeMore says that the record has not kept all tries. If Count is 0, the message has failed before and after the
	// requested time.
	MayBeMore bool `json:"mayBeMore,omitempty"`
}

// SetID sets ID, Key and IDEncoding.
func (m *Message) SetID(id, key string) {
	m.ID, m.IDEncoding = EncodeKey(id)
	m.Key, _ = EncodeKey(key)
}

// MessageSource says how far the answer of an instance can be relied on.
type MessageSource struct {
	// Copy says how complete the copy of this slave is. It is nil on the master.
	Copy *CacheCopy `json:"copy"`
	// Warning says what may be missing, and why.
	Warning string `json:"warning,omitempty"`
}

// MessagePage has the messages that were changed last, the newest first, or else the slowest ones.
type MessagePage struct {
	Messages []Message `json:"messages"`
	// Matches is the number of all messages that match the query.
	Matches int `json:"matches"`
	// Before is how many of them are on earlier pages.
	Before int `json:"before,omitempty"`
	// Next is the value of the parameter "after" that returns the next page. It is empty on the last page.
	Next string `json:"next,omitempty"`
	MessageSource
	// CompleteSince is set if matching messages may have been evicted. All evicted ones ended before this time.
	CompleteSince *Time `json:"completeSince,omitempty"`
	// ErrorsDropped counts the messages that a deep search may have missed. They match the other filters, but some of
	// their errors were dropped to save memory.
	ErrorsDropped int `json:"errorsDropped,omitempty"`
	// LabelsDropped is like ErrorsDropped for a search by label, and the messages whose labels were dropped.
	LabelsDropped int `json:"labelsDropped,omitempty"`
	// TimesMissing is like ErrorsDropped for the filters by duration and by failure, and the messages whose times are
	// not all stored.
	TimesMissing int `json:"timesMissing,omitempty"`
	// OtherEndings counts the messages that only the parameter anyEnding would select.
	OtherEndings int `json:"otherEndings,omitempty"`
	// HasOrderKeys says that the cache has a run with an order key that is not done, whether or not it matches. It is
	// never set if the query selects only messages in flight.
	HasOrderKeys bool `json:"hasOrderKeys,omitempty"`
}

// MessageDetail is all that is known of a message.
type MessageDetail struct {
	Message
	// Now is a sentence that says what the message is waiting for, or what an operator should do about it.
	Now string `json:"now,omitempty"`
	// Awaits names the first few signals that a waiting run waits for. A child appears as (WORKFLOW).
	Awaits []string `json:"awaits,omitempty"`
	// Timeline lists what has happened, the oldest first. The hooks keep only the steps that matter to a new master.
	Timeline []MessageEvent `json:"timeline"`
	// DoneBy lists the other workflows that have completed a message with this id.
	DoneBy []string `json:"doneBy,omitempty"`
	// Effects lists the effects that a delivery has begun. A delivery that is done keeps 32 of them.
	Effects []MessageEffect `json:"effects,omitempty"`
	MessageSource
	// Archived says that only the archive has the message. It has no timeline, and may have ended before Updated.
	Archived bool `json:"archived,omitempty"`
	// Dropped says that the message was inherited and has then failed. It can still be cancelled.
	Dropped bool `json:"dropped,omitempty"`
	// Story lists the attempts of a message with their effects and steps, the oldest first. It has the first attempt,
	// the longest and the last three.
	Story []MessageEvent `json:"story,omitempty"`
	// Findings says what is wrong with the message, and what an operator can do. One that the status does not report
	// has no code.
	Findings []Finding `json:"findings,omitempty"`
	// Situation repeats Now if there are Findings. It is kept for the scripts that read it.
	Situation string `json:"situation,omitempty"`
}

// MessageEffect is a call of profiler.Effect or profiler.Undo. Its result is not shown.
type MessageEffect struct {
	Name string `json:"name"`
	ID   string `json:"id"`
	// Key is the idempotency key that the effect's receiver gets.
	Key string `json:"key"`
	// State is completed, in-progress, in-doubt, failed or failed-for-good. After in-doubt and failed, only the
	// receiver knows whether the effect has happened. An undo can also be not-begun.
	State string `json:"state"`
	// Undo says that this is a call of profiler.Undo. The undo is still due until its state is completed.
	Undo bool `json:"undo,omitempty"`
	// Tries is how often the effect may have run.
	Tries uint32 `json:"tries"`
	// Error says why the effect has failed for good.
	Error string `json:"error,omitempty"`
}

// These types of a [MessageEvent] occur for every kind of message.
const (
	EventAttempt     = "attempt"
	EventCompleted   = "completed"
	EventError       = "error"
	EventInProgress  = "in-progress" // the step has begun, and its attempt goes on
	EventInDoubt     = "in-doubt"
	EventInterrupted = "interrupted"
	EventRetried     = "retried"
)

// MessageEvent is one row of the timeline of a message.
type MessageEvent struct {
	// Type is started, attempt, completed, error, in-progress, in-doubt, sleep, woke, suspended, interrupted, retried,
	// retried-now, signal, child, recalled, reopened, cancelling, omitted, or the state with which the message has
	// ended. More may be added. In [MessageDetail].Story it can also be skipped, failed-for-good, or missing, which
	// stands for attempts or effects that are not stored.
	Type     string `json:"type"`
	Attempt  uint32 `json:"attempt,omitempty"`
	Instance string `json:"instance,omitempty"`
	Step     string `json:"step,omitempty"` // in a run it is NAME#n, where n counts the calls of the step
	// Label is the text to show in place of Step for a wait, such as "wait for paid". In [MessageDetail].Story it has
	// the name and the id of an effect, or says what is missing.
	Label string `json:"label,omitempty"`
	// Time is when the step began, by the clock of Instance. A message of the hooks has the times of its steps in
	// [MessageDetail].Story. An interruption has the end of its program, or of its master's term.
	Time *Time `json:"time,omitempty"`
	// TookUs is how long the step took. One in doubt lasts until the end of its attempt. It is 0 if it is not known.
	TookUs int64 `json:"tookUs,omitempty"`
	// Until is the end of a sleep, or the time of the next try.
	Until *Time  `json:"until,omitempty"`
	Error string `json:"error,omitempty"`
	// Value is the input or the result. The payload of a message of the hooks is a string, which is in base64 if
	// Encoding says so. A brief answer has Preview instead, which is the beginning of the value's JSON.
	Value    json.RawMessage `json:"value,omitempty"`
	Encoding string          `json:"encoding,omitempty"`
	Preview  string          `json:"preview,omitempty"`
	// Size is the number of bytes in the value's JSON, or the number of omitted events.
	Size int `json:"size,omitempty"`
	// Child is the key of the child that was started, and Signal names what has ended a wait, as NAME#n.
	Child  string `json:"child,omitempty"`
	Signal string `json:"signal,omitempty"`
	// Ignored is set for a signal that the run ignores. It is "duplicate" if an earlier one has its name and key, and
	// "misfit" if a wait has skipped it because its value does not fit.
	Ignored string `json:"ignored,omitempty"`
	// Repeated says that the step may have had its effect before.
	Repeated bool `json:"repeated,omitempty"`
	// Skipped is how many completed steps a run skips in the attempt after an interruption.
	Skipped int `json:"skipped,omitempty"`
}
