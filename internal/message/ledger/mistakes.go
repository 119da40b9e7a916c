package ledger

import (
	"maps"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// This file notices two mistakes of a program that keep a message from ever being done: its HTTP handler writes no
// status, or its id is invalid. They are only reported, and change no delivery.

// OpInvalid says that Deliver has rejected an id in Call.Workflow, for the reason in Call.Error.
const OpInvalid Op = "invalid"

const (
	// invalidIDLifetime is for how long the last invalid id of a workflow is reported.
	invalidIDLifetime = time.Hour
	// maxInvalidIDs limits the workflows for which an invalid id is reported.
	maxInvalidIDs = 100
)

// InvalidID describes the last id that Deliver has rejected in a workflow. It is neither stored nor replicated.
type InvalidID struct {
	Workflow, Error string
	At              time.Time
}

// noteInvalidID carries out OpInvalid.
func (l *Ledger) noteInvalidID(c *Call) {
	l.store.Lock()
	defer l.store.Unlock()

	if l.invalidIDs == nil {
		l.invalidIDs = map[string]InvalidID{}
	}
	delete(l.invalidIDs, c.Workflow)
	if len(l.invalidIDs) < maxInvalidIDs {
		l.invalidIDs[c.Workflow] = InvalidID{Workflow: c.Workflow, Error: record.Cut(c.Error, MaxError), At: time.Now()}
	}
}

// InvalidIDs returns the ids that were rejected lately, sorted by workflow.
func (l *Ledger) InvalidIDs() []InvalidID {
	l.store.Lock()
	defer l.store.Unlock()

	maps.DeleteFunc(l.invalidIDs, func(_ string, id InvalidID) bool { return time.Since(id.At) >= invalidIDLifetime })

	var ids []InvalidID
	for _, workflow := range slices.Sorted(maps.Keys(l.invalidIDs)) {
		ids = append(ids, l.invalidIDs[workflow])
	}
	return ids
}

// ForgetInvalidIDs empties the list of [Ledger.InvalidIDs].
func (l *Ledger) ForgetInvalidIDs() {
	l.store.Lock()
	defer l.store.Unlock()
	clear(l.invalidIDs)
}
