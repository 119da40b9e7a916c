package profiler

import (
	"slices"
	"strings"
	"time"
)

// Kind says what a step does with messages, for example receive or send them.
type Kind uint8

// The kinds of steps. A channel contains workflows, and a workflow contains consumers, services and
// producers.
const (
	Channel Kind = 1 + iota
	Workflow
	Consumer
	Service
	Producer
)

var kindNames = [...]string{"UNKNOWN", "CHANNEL", "WORKFLOW", "CONSUMER", "SERVICE", "PRODUCER"}

// String returns the kind in capital letters, such as CHANNEL or PRODUCER.
func (k Kind) String() string {
	if int(k) < len(kindNames) {
		return kindNames[k]
	}
	return kindNames[0]
}

// ParseKind is called by package mirror, the command interlok-ha and the instance, and programs do not need it. It
// returns the kind with the given name, which may be in capital or small letters. For an unknown name it returns 0.
func ParseKind(name string) Kind {
	return Kind(max(0, slices.Index(kindNames[:], strings.ToUpper(name))))
}

// Phase says whether a step has started or, if it is over, how it ended.
type Phase uint8

// The phases of a step. All except Started mean that the step has ended.
const (
	Started   Phase = 1 + iota
	Completed       // the step returned without an error
	Failed          // the step returned an error
	Panicked        // the step panicked; the profiler does not stop the panic
	Exited          // the step called runtime.Goexit
)

var phaseNames = [...]string{"unknown", "started", "completed", "failed", "panicked", "exited"}

// String returns the phase in small letters.
func (p Phase) String() string {
	if int(p) < len(phaseNames) {
		return phaseNames[p]
	}
	return phaseNames[0]
}

// Event is the start or the end of one step of one message.
//
// A short step may have only an end event. Its start time is then At minus Took.
//
// The events of one message arrive in their order, but those of different messages may not. Steps that run at the same
// time are numbered in the order of their starts. A step has no start event if it ends before the plugins have received
// its start, and before another step of its message begins.
type Event struct {
	ID      string        // id of the message; empty only if Order is 0
	Step    *Step         // the step that started or ended; never nil
	At      time.Duration // time of the event, counted from the profiler's Base
	Took    time.Duration // how long the step took; 0 for Started, and if that is unknown
	Detail  *Detail       // error text and payload; nil if there is neither
	Order   uint32        // number of the step within the message, from 1; 0: outside of any message
	Parent  uint32        // number (the field Order) of the step that contains this step; 0: no step does
	Flight  uint32        // distinguishes messages with the same ID: a later message has a greater number
	Attempt uint16        // 1 plus the number of times that this step failed before with this message
	Phase   Phase
	Message Phase // equals Phase at the end of a fenced step that is a message of its own, and is otherwise 0
}

// Time returns when the event happened, as a wall clock time.
func (e *Event) Time() time.Time { return e.Step.profiler.base.Add(e.At) }

// Detail contains the error text and the payload of an event. It is a separate struct because most events
// have neither. Plugins must not modify it, because they all receive the same one.
type Detail struct {
	Err     string // text of the error or panic, if Phase is Failed or Panicked
	Payload []byte // bytes of the message, at the start of a workflow, if Config.Payload is set
}

// Plugin receives the events of a profiler, for example to count or log them. Events can be dropped, and no state of a
// message depends on them.
//
// Observe receives events in batches, on a goroutine that serves only this plugin. The events of one
// message arrive in their order. The plugin must not use the batch after Observe has returned.
//
// A plugin that panics or calls runtime.Goexit is counted and logged. It loses the batch, and receives the next one.
//
// A plugin that blocks delays nobody, except with [Block]: then the hooks wait for it, for Config.Patience at most.
// While its queue is full, the plugin loses all events except the ends of workflows. It loses those too once the queue
// has grown to twice its limit. A [Loser] receives the number of lost events.
type Plugin interface{ Observe(batch []Event) }

// Loser is an optional interface for a plugin that needs to know when it has missed events. If the plugin's
// queue overflows, Lost is called with the number of dropped events. The call happens on the plugin's
// goroutine, before the next call of Observe.
type Loser interface{ Lost(events uint64) }
