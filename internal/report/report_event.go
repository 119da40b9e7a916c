package report

import "time"

// MaxName is the largest length of a message's id and of a step's name, in bytes.
const MaxName = 1 << 10

// MaxTook is the longest duration of a step that a report can state. A longer one is reported as MaxTook.
const MaxTook = 365 * 24 * time.Hour

// These are the phases of a step, with their names in the API.
const (
	Started   = "started"
	Completed = "completed"
	Failed    = "failed"
	Running   = "running" // Running records nothing, and only carries Extras.Commit.
)

// Event is the start or end of a step. The fields up to Once are those of a step in the API.
type Event struct {
	ID, Kind, Step, Instance string
	Phase                    string // Phase is empty for the marker of Flush, which is not sent.
	Error                    string
	Payload                  string // Payload is encoded in base64.
	Alone, Once              bool
	Extras

	// Took is the duration of the step that this event ends. If it is 0, the instance measures the duration from the
	// arrival of the reports.
	Took time.Duration
	// Owed marks the end of a step whose start was queued. It is queued even if the queue is full.
	Owed bool

	fence  bool           // fence asks for the permission to run the step.
	answer chan<- verdict // answer receives the instance's verdict, and has a buffer of 1. It is nil if nobody waits.
}

// hasParcel reports whether the event is that of a producer with an id of its own. Stamp then contains that id.
func (e *Event) hasParcel() bool { return e.Kind == "producer" && e.Stamp != "" }

// tookUs returns the duration of the event's step in microseconds, limited to MaxTook.
func (e *Event) tookUs() int64 { return min(e.Took, MaxTook).Round(time.Microsecond).Microseconds() }

// Extras are the fields of a workflow's report that only adapters use. PROTOCOL.md §12 describes them.
type Extras struct {
	// Repeats says, in a start, that the source delivers a message again if it gets no answer.
	Repeats bool `json:"repeats"`
	// Stamp has two uses. In the start of a workflow, it distinguishes messages that have the same id. In the start of
	// a producer, it is the id of what the producer publishes, if that differs from the message's id.
	Stamp string `json:"stamp"`
	// Commit delays the instance's answer until all reports so far are committed. In the start of a workflow it applies
	// only if the instance refuses the message because it is done.
	Commit bool `json:"commit"`
}
