// Package agenda is the interface through which package mirror finds the messages that are due, without a walk through
// the cache. The agenda of a workflow has its messages in flight that wait for a further attempt. The cache updates it
// with each change of an entry, whatever has caused that change.
package agenda

import (
	"iter"
	"time"
)

// Turn says when a message is due, and where it then stands among the others.
type Turn struct {
	// Wait is the time from the last write of the message until it is due. It may be negative.
	Wait time.Duration
	// Rank orders the messages that are due, the lowest first. Within a rank, the oldest write comes first.
	Rank uint32
}

// Format describes the format of messages to the cache, which does not know it. The cache holds its lock while it calls
// these functions, so they must be quick. Their results may depend only on the value.
type Format struct {
	// WorkflowOf returns the name of a message's workflow.
	WorkflowOf func(value []byte) []byte
	// TurnOf returns the turn of a message, or false if it is never due.
	TurnOf func(value []byte) (Turn, bool)
}

// Store has the agendas of one named cache.
type Store interface {
	// Due yields the value and the age of each message of the workflow that is due, in the order of their turns. The
	// caller's loop runs without a lock, and a value is valid only in its iteration.
	//
	// The first call for a workflow looks at all entries in flight. Later ones look only at the messages that are due.
	Due(workflow string) iter.Seq2[[]byte, time.Duration]
}
