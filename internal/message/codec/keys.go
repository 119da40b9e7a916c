package codec

import (
	"iter"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
)

// A message is normally stored under its id. This file has the other keys.

const (
	// RunPrefix begins the key of each run of a durable workflow.
	RunPrefix = "flow/"
	// NotePrefix begins the key of each note.
	NotePrefix = cachetypes.PartPrefix
	// FlowMark begins the payload of each run and each note.
	FlowMark = `{"flow":`
)

// IsNoteKey reports whether a key begins with NotePrefix. Lists of messages leave such keys out.
func IsNoteKey(key string) bool { return strings.HasPrefix(key, NotePrefix) }

// IsChildKey reports whether a key has the form of a child run's, flow/WORKFLOW/PARENT/(WORKFLOW)#n.
func IsChildKey(key string) bool {
	return strings.HasPrefix(key, RunPrefix) && StartsChild(key[strings.LastIndexByte(key, '/')+1:])
}

// StartsChild reports whether the step of a run has the form (WORKFLOW)#n.
func StartsChild(step string) bool {
	return strings.HasPrefix(step, "(") && strings.Contains(step, ")#")
}

// SecondKey returns the key of a message whose id another workflow has used first.
func SecondKey(workflow, id string) string { return id + " (" + workflow + ")" }

// IsLikeSecondKey reports whether an id has the form of a [SecondKey] of the workflow.
func IsLikeSecondKey(workflow, id string) bool {
	return strings.HasSuffix(id, ")") && strings.HasSuffix(id, SecondKey(workflow, ""))
}

// SplitSecondKey yields each workflow and id for which [SecondKey] returns this key. There can be several, because both
// may have parentheses. An id has at most maxID bytes.
func SplitSecondKey(key string, maxID int) iter.Seq2[string, string] {
	return func(yield func(workflow, id string) bool) {
		both, isSecond := strings.CutSuffix(key, ")")
		for at := 0; isSecond && at < min(len(both), maxID+1); at++ {
			workflow, ok := strings.CutPrefix(both[at:], " (")
			if ok && workflow != "" && !yield(workflow, both[:at]) {
				return
			}
		}
	}
}

// ParcelKey returns the key of a parcel whose id is the key of a message or of a user's entry.
func ParcelKey(id string) string { return SecondKey("parcel", id) }

// ReplacedKey returns the key to which a record moves when another message takes its id.
func ReplacedKey(key, stamp string) string { return key + " (replaced " + stamp + ")" }

func isReplacedKey(key, stamp string) bool {
	return stamp != "" && strings.HasSuffix(key, ")") && strings.HasSuffix(key, ReplacedKey("", stamp))
}

// IDIn returns the id of the message that is stored under a key, and has this workflow and stamp.
func IDIn(key, workflow, stamp string) string {
	if !strings.HasSuffix(key, ")") {
		return key
	}

	key = strings.TrimSuffix(key, ReplacedKey("", stamp))
	return strings.TrimSuffix(key, SecondKey(workflow, ""))
}

// acknowledgedPrefix, followed by the name of a workflow, is the key of the note that acknowledges its ended
// deliveries.
const acknowledgedPrefix = NotePrefix + "acknowledged/"

// AcknowledgementKey returns the key of a workflow's [Acknowledgement].
func AcknowledgementKey(workflow string) string { return acknowledgedPrefix + workflow }

// IsAcknowledgementKey reports whether a key is a result of [AcknowledgementKey].
func IsAcknowledgementKey(key string) bool { return strings.HasPrefix(key, acknowledgedPrefix) }

// Acknowledgement returns the note that acknowledges the deliveries of a workflow that have ended by a time.
func Acknowledgement(workflow string, at time.Time) Envelope {
	return Envelope{
		ID:       AcknowledgementKey(workflow),
		Workflow: workflow,
		State:    Done,
		Updated:  at.UnixMilli(),
		Payload:  []byte(FlowMark + "1}"),
	}
}
