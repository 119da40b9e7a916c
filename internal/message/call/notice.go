package call

import "time"

// Notice is a call that changes no message, and only informs the status or the summary of a rehearsal. It does not
// reach the ledger.
type Notice interface {
	Call
	isNotice()
}

// notice is embedded by each [Notice].
type notice struct{}

func (*notice) isCall()   {}
func (*notice) isNotice() {}

// InvalidID says that Deliver has rejected an id.
type InvalidID struct {
	notice
	Workflow, Error string
}

// Mistake reports a mistake of a message's handler or sender.
type Mistake struct {
	notice
	Kind              MistakeKind
	Workflow, Message string
	// Effect and Path are empty unless the mistake concerns an effect or a file.
	Effect, Path string
	// Cause is the program's error for InvalidContent.
	Cause string
}

// MistakeKind says what a [Mistake] is.
type MistakeKind string

// These are the kinds of mistakes.
const (
	// FailedEffect says that a request is done, although the last try of the effect has failed.
	FailedEffect MistakeKind = "failed-effect"
	// LateEffect says that the effect was called after its handler or part had succeeded, so that it never runs.
	LateEffect MistakeKind = "late-effect"
	// NestedWrite says that the effect has written to the file of a folder.Produce around it.
	NestedWrite MistakeKind = "nested-write"
	// ReusedID says that an adapter has skipped the message as a duplicate, although its payload differs from that of
	// the message that is done.
	ReusedID MistakeKind = "reused-id"
	// ChangedRequest says that an unfinished HTTP request, which has begun effects, was repeated with another
	// fingerprint.
	ChangedRequest MistakeKind = "changed-request"
	// InvalidContent says that a program cannot turn the content of a message into JSON.
	InvalidContent MistakeKind = "invalid-content"
)

// Circling says that a message has failed for good, and has come back from a poison topic after the time Lap.
type Circling struct {
	notice
	Workflow, Message, Topic string
	Lap                      time.Duration
}

// CirclingEnd says that such a message has succeeded.
type CirclingEnd struct {
	notice
	Workflow, Message string
}

// Source reports whether a consumer can read.
type Source struct {
	notice
	// Consumer is a number that is unique among the consumers of the session.
	Consumer uint64
	Workflow string
	// The consumer reads either from Brokers, or from the Folder with this path.
	Brokers, Folder string
	// The consumer has been in State for the time Lasted. Error says why it cannot read.
	State  SourceState
	Lasted time.Duration
	Error  string

	// Advice says which data may have been missed, or how the broker's settings differ from the program's. Only a
	// consumer that can read has any.
	Advice string
	// Remedy belongs to Advice, and may be empty. It is a sentence for a folder, and a command for a broker.
	Remedy string
	// HeldBack names the messages that stay unacknowledged, because their ids are known with other content. Discard is
	// the broker's command that deletes the first of them.
	HeldBack, Discard string
	// Redelivery is how long an unfinished message may wait until the broker delivers it again.
	Redelivery time.Duration
	// WaitingFiles counts the files of a folder that wait behind one that keeps failing.
	WaitingFiles int
}

// SourceState says whether a consumer can read.
type SourceState string

// These are the states of a source.
const (
	// Reading says that the consumer can read.
	Reading SourceState = "reading"
	// Waiting says that one of the consumer's topics does not exist, and that the consumer has never read that topic.
	Waiting SourceState = "waiting"
	// Absent says that the consumer has nothing to read: its stream does not exist, or none of its topics does. It has
	// never read them, but an earlier master may have.
	Absent SourceState = "absent"
	// Unreadable says that the consumer cannot read for any other reason.
	Unreadable SourceState = "unreadable"
)

// SourceEnd says that a consumer has ended.
type SourceEnd struct {
	notice
	Consumer uint64
}

// FailedFiles counts the files that have lately entered a consumer's folder "error", and that [Reported] does not list.
type FailedFiles struct {
	notice
	Consumer uint64
	Count    int
	// Newest is the id of the file that has entered last, and Age is for how long it has been there.
	Newest string
	Age    time.Duration
}

// RehearsalWarning repeats a warning about a rehearsal from the program's log.
type RehearsalWarning struct {
	notice
	Workflow, Text string
}

// RehearsalOmission says that some or all of a delivery's work is not rehearsed.
type RehearsalOmission struct {
	notice
	Delivery uint64
	Text     string
}
