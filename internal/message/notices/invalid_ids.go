package notices

import (
	"maps"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

const (
	// invalidIDLifetime is for how long the last invalid id of a workflow is reported.
	invalidIDLifetime = time.Hour
	// maxInvalidIDs limits the workflows for which an invalid id is reported.
	maxInvalidIDs = 100
)

// InvalidID describes the last id that Deliver has rejected in a workflow.
type InvalidID struct {
	Workflow, Error string
	At              time.Time
}

// noteInvalidID keeps a rejected id. The caller holds b.mu.
func (b *Board) noteInvalidID(n *call.InvalidID) {
	if b.invalidIDs == nil {
		b.invalidIDs = map[string]InvalidID{}
	}
	delete(b.invalidIDs, n.Workflow)
	if len(b.invalidIDs) < maxInvalidIDs {
		cause := record.Cut(n.Error, call.MaxError)
		b.invalidIDs[n.Workflow] = InvalidID{Workflow: n.Workflow, Error: cause, At: time.Now()}
	}
}

// InvalidIDs returns the ids that were rejected lately, sorted by workflow.
func (b *Board) InvalidIDs() []InvalidID {
	b.mu.Lock()
	defer b.mu.Unlock()

	maps.DeleteFunc(b.invalidIDs, func(_ string, id InvalidID) bool { return time.Since(id.At) >= invalidIDLifetime })

	var ids []InvalidID
	for _, workflow := range slices.Sorted(maps.Keys(b.invalidIDs)) {
		ids = append(ids, b.invalidIDs[workflow])
	}
	return ids
}
