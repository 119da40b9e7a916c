package call

import (
	"encoding/json"
	"sync/atomic"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// lastNumber is the latest result of NewNumber.
var lastNumber atomic.Uint64

// NewNumber returns a number for a delivery or a [Work]. It has to be unique on the program's connection to the
// instance. All profilers and adapters of a program share that connection, so the counter is global.
func NewNumber() uint64 { return lastNumber.Add(1) }

// Begin reserves a message for the session, unless it has ended or is reserved.
type Begin struct {
	// Delivery is a number that the program chooses, and that is unique in its session. The further calls repeat it.
	Delivery          uint64
	Workflow, Message string
	// Source says who retries the message.
	Source record.Source
	// Resume says that the message comes from [Due], and begins only if it is still due. It keeps its earlier source.
	Resume bool
	// Fingerprint identifies a message's content, and reveals another message that reuses the id. Stamp distinguishes
	// messages to which a source has given the same id. See delivery.Exchange.
	Fingerprint, Stamp string
	// IsBroker says that the message with that fingerprint comes from a broker. Otherwise it is a request.
	IsBroker bool
	// Grace is for how long the delivery may go on in a planned stop.
	Grace time.Duration
	// Remember is for how long the workflow's ended messages are to be recognised; see profiler.Remember.
	Remember time.Duration
	// Attempts is the limit of profiler.Attempts, or 0.
	Attempts uint32
	// Interrupt is called if the delivery must stop, and must not block. It may be nil, and is not sent.
	Interrupt func(why error)
}

// Origin returns where the message comes from.
func (c *Begin) Origin() record.Origin {
	sender := record.Sender{Source: c.Source, Fingerprint: c.Fingerprint, IsBroker: c.IsBroker}
	return sender.Origin()
}

// IsRetriedByCaller reports whether neither an adapter nor Resume has made the call.
func (c *Begin) IsRetriedByCaller() bool { return c.Source == "" && !c.Resume }

// End stores the outcome of a delivery or a reported message, and ends the reservation.
type End struct {
	Delivery uint64
	Outcome  Outcome
	// Error is only for people. Reason is the cause of the failure, if that has rules of its own.
	Error  string
	Reason record.Reason
	Took   time.Duration

	// A reported message has none of the fields below.

	// Reply is what a repetition of the message is answered.
	Reply delivery.Reply
	// Unread names an effect that an earlier delivery has completed, and whose result the handler has not read this
	// time. Owed names an undo that still has to run.
	Unread, Owed string
	// Incomplete says that the cluster has refused a call of Deliver inside the handler.
	Incomplete bool
	// Exhausted says that this delivery has failed, and that the source will not deliver the message again.
	Exhausted bool
	// Counts says that the handler has failed by itself, and was not cut off. Such an attempt counts towards the limit
	// of profiler.Attempts.
	Counts bool
	// Retained says that the handler needs no further try, and that the broker keeps a message that is passed over.
	Retained bool
}

// Failure is an error by which an adapter declares End.Reason.
type Failure struct {
	Reason record.Reason
	Text   string
}

func (f *Failure) Error() string { return f.Text }

// Effect commits the start of an effect.
type Effect struct {
	Delivery uint64
	Name, ID string
	// Nested says that the effect runs inside another one.
	Nested bool
	// Encloses says that the effect acts only through nested effects, so the first of those commits its start.
	Encloses bool
	// Digest identifies the item of a part.
	Digest uint64
}

// EffectEnd stores the outcome of an effect.
type EffectEnd struct {
	Delivery uint64
	Name, ID string
	Outcome  Outcome
	Result   json.RawMessage
	Error    string
	Took     time.Duration
	// Incomplete says that the effect has completed, although a call of Deliver inside it is unfinished.
	Incomplete bool
	// NotCalled says that a part has failed before the program's function got its item, so the try does not count.
	NotCalled bool
}

// Undo stores the handler's decision to run the effect with this name and id as an undo. The decision is committed with
// the start of that effect, or with the end of the delivery.
type Undo struct {
	Delivery uint64
	Name, ID string
}

// Each declares that the effects with one name are parts. A program repeats the call to show that it is still reading
// its input.
type Each struct {
	Delivery uint64
	Name     string
	// Ended says that the input has ended, and that all parts are done.
	Ended bool
}

// Inner reports an inner delivery, which is a call of Deliver inside the handler of another message.
type Inner struct {
	// Delivery is the number of the outer delivery.
	Delivery uint64
	// Outcome is empty when the inner delivery begins.
	Outcome Outcome
	// Workflow and Message name an inner message that has failed.
	Workflow, Message string
}

// Step notes the start of a step that is neither an effect nor the producer of a reported message.
type Step struct {
	Delivery uint64
	// Kind is "channel", "workflow", "consumer", "service" or "producer".
	Kind, Name string
	// Instance distinguishes the steps with one name for the plugins. It is not stored.
	Instance string
	// Run identifies this run of the step within its delivery.
	Run string
}

// StepEnd notes the end of a [Step].
type StepEnd struct {
	Delivery uint64
	Run      string
	Outcome  Outcome
	Error    string
	Took     time.Duration
}

// Label attaches a label to a delivery or a reported message.
type Label struct {
	Delivery uint64
	record.Label
}

// Renew returns for how long a delivery may go on.
type Renew struct {
	Delivery uint64
	// Commits makes the answer wait until the message's record is committed.
	Commits bool
}

// Lease is like a [Renew] for all deliveries of the session. Its answer also says how long a planned stop may last.
type Lease struct{}

// Results returns what the next delivery of the message would skip. It is for a rehearsal, in which a handler begins
// again within its delivery.
type Results struct{ Delivery uint64 }

// Due lists the messages of a workflow that are to be resumed now.
type Due struct{ Workflow string }

// Reported lists the ids of a workflow's messages that are in flight, or that the status reports although they have
// ended.
type Reported struct{ Workflow string }

// Exhausted reports that a source has made its last delivery of a message, and that this delivery could not begin. A
// planned stop accepts this call, because a refusal by that stop is the usual cause.
type Exhausted struct{ Workflow, Message, Error string }

// Signal waits for the signal of a planned stop.
type Signal struct{}

// Work makes a planned stop wait for work that has no record. Number is unique among such work in the session.
type Work struct{ Number uint64 }

// WorkEnd ends a [Work].
type WorkEnd struct{ Number uint64 }

func (*Begin) isCall()     {}
func (*End) isCall()       {}
func (*Effect) isCall()    {}
func (*EffectEnd) isCall() {}
func (*Undo) isCall()      {}
func (*Each) isCall()      {}
func (*Inner) isCall()     {}
func (*Step) isCall()      {}
func (*StepEnd) isCall()   {}
func (*Label) isCall()     {}
func (*Renew) isCall()     {}
func (*Lease) isCall()     {}
func (*Results) isCall()   {}
func (*Due) isCall()       {}
func (*Reported) isCall()  {}
func (*Exhausted) isCall() {}
func (*Signal) isCall()    {}
func (*Work) isCall()      {}
func (*WorkEnd) isCall()   {}
