package admin

// The kinds of a Step.
const (
	StepWorkflow = "workflow"
	StepChannel  = "channel"
	StepConsumer = "consumer"
	StepService  = "service"
	StepProducer = "producer"
)

// The phases of a Step.
const (
	StepStarted   = "started"
	StepCompleted = "completed"
	StepFailed    = "failed"
)

// Step is a report that one step in the processing of a message has begun or ended.
type Step struct {
	// ID is the id of the message.
	ID string `json:"id"`
	// Kind says whether the step is the whole workflow, a producer that publishes, or a step that does not publish.
	Kind string `json:"kind"`
	// Step is the name of the step. If Kind is "workflow", it is the name of the workflow.
	Step string `json:"step"`
	// Instance distinguishes steps with the same name. It may be empty.
	Instance string `json:"instance,omitempty"`
	// Phase says whether the report is about the step's start, its success or its failure.
	Phase string `json:"phase"`
	// Error says why the step failed.
	Error string `json:"error,omitempty"`
	// TookUs is the duration of the step in microseconds, up to a year. Set it only when you report the step's end. By
	// default, the instance measures the time between the reports of the start and the end.
	TookUs *int64 `json:"tookUs,omitempty"`
	// Fence makes the start of a producer fail if no workflow is open for its message. Without it, such a start is
	// ignored, and counted as late. Inside a workflow, each start of a producer waits for its commit. In a cluster
	// without a quorum, Fence also makes the start fail while no slave is in sync.
	Fence bool `json:"fence,omitempty"`
	// Alone lets a producer with Fence start without a slave, as other producers do.
	Alone bool `json:"alone,omitempty"`
	// Digest identifies the content that a producer publishes, for example by a hash of at most 64 bytes. Set it when
	// you report the producer's start. Once the step has completed, the message's cache entry lists the digest in its
	// field "digests".
	Digest string `json:"digest,omitempty"`
	// Parcel is for a producer that sends a message with an id of its own, such as one shipment of an order. Set it to
	// the shipment's id when you report the producer's start. The order's cache entry then lists that id in its field
	// "parcels". With Fence, the shipment also gets its own cache entry.
	Parcel string `json:"parcel,omitempty"`
	// Once declares at the start of a workflow what a repeated id means. Without it, the workflow's producers are
	// refused. If it is true, the start fails with an error of the kind "duplicate" when the message is being processed
	// or is done. Write false only if the program repeats ids on purpose, because a done message then runs again.
	Once *bool `json:"once,omitempty"`
	// Payload is the content of the message. It can be sent with the start of a workflow, and is stored
	// if failover.profiler.payload is set.
	Payload string `json:"payload,omitempty"`
	// PayloadEncoding is "base64" if the payload is not UTF-8.
	PayloadEncoding string `json:"payloadEncoding,omitempty"`
	// Repeats declares that the source, such as a broker, delivers the message again if the service does not
	// acknowledge it. Set it when you report the start of a workflow.
	Repeats bool `json:"repeats,omitempty"`
	// Stamp distinguishes messages that have the same id, and has at most 64 bytes. Set it when you report the start of
	// a workflow. With the start of a producer, it is read as Parcel.
	Stamp string `json:"stamp,omitempty"`
	// Commit makes the end of a workflow wait until all reports so far are committed, even if the workflow has not
	// published.
	Commit bool `json:"commit,omitempty"`
	// Labels are attached to the message, so that an operator finds it by them. Any report may have some. A message
	// keeps 8 labels, whose names and values have at most 100 bytes each. A name has no "=".
	Labels map[string]string `json:"labels,omitempty"`
	// IsQueued says that the program has ended a workflow without waiting for the answer, so a commit would protect
	// nothing. It is set from the request's header.
	IsQueued bool `json:"-"`
}

// RefusesDuplicates reports whether Once is true.
func (s *Step) RefusesDuplicates() bool { return s.Once != nil && *s.Once }

// RawPayload returns the payload without encoding, or nil if there is none.
func (s Step) RawPayload() ([]byte, error) {
	if s.Payload == "" {
		return nil, nil
	}
	p, err := DecodeKey(s.Payload, s.PayloadEncoding)
	return []byte(p), err
}

// StepsAnswer is the answer to a report of steps. Taken is how many of them were recorded.
type StepsAnswer struct {
	Taken int `json:"taken"`
	// Late counts the accepted steps that had no effect, because their message had already ended or was never
	// started on this instance.
	Late int `json:"late"`
	// Fence is the permission to publish. It is nil unless a producer has started inside a workflow.
	Fence *StepsFence `json:"fence,omitempty"`
	// Warning says what the instance has ignored in the steps that it accepted, such as a payload.
	Warning string `json:"warning,omitempty"`
}

// StepsFence is the time-limited permission to publish a message, which the start of a producer requests.
type StepsFence struct {
	// Token is the fencing token, which grows with each term. A receiver that compares tokens can reject what
	// an older master sends.
	Token string `json:"token"`
	// ForMs is how long this instance is guaranteed to stay master, measured just before it sent the
	// response. The message must be published within that time.
	ForMs int64 `json:"forMs"`
}
