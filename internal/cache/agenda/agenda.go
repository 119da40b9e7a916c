// Package agenda is the interface through which an instance finds the messages in flight that need work, without a walk
// through the cache. The agenda of a workflow has its messages in flight, in the order of their next attempts. The
// cache updates it with each change of an entry, whatever has caused that change.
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
	// Never says that the message does not become due by waiting. Rank orders such messages too.
	Never bool
}

// Store has the agendas of one named cache.
type Store interface {
	// Due yields the value and the age of each message of the workflow that is due, in the order of their turns. The
	// caller's loop runs without a lock, and a value is valid only in its iteration.
	//
	// The first call for a workflow looks at all entries in flight. Later ones look only at the messages that are due.
	Due(workflow string) iter.Seq2[[]byte, time.Duration]
	// All is like Due for all messages of the agenda, and begins with those that are never due. It may miss or repeat a
	// message that changes meanwhile.
	All(workflow string) iter.Seq2[[]byte, time.Duration]

	Blocks
}

// Blocks divides the entries in flight into blocks of up to 256, so that a reader can skip those that have not changed.
// It omits the entries of durable workflows.
type Blocks interface {
	// Versions returns a number for each block, which changes if one of its entries is written or removed, or gets a
	// diverged version. An entry that has come and gone need not change it. A block with the version 0 is empty.
	Versions() []uint64
	// Keys returns the keys of a block, and its version at that moment. isVisible is false if one of the entries has a
	// write that readers do not see yet, because its commit will not change the version.
	Keys(block int) (keys []string, version uint64, isVisible bool)
}
