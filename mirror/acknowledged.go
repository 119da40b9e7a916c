package mirror

import (
	"context"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/ledger"
)

// An operator may acknowledge thousands of ended deliveries at once. A write to each would let them outlast younger
// done ids, and filters by age would select them again. So one note for each workflow stands for all ended deliveries
// that were written before it.
//
// A note has the form of the engine's records, which every release hides from lists and maps. It names its workflow, so
// it is evicted after the older records of that workflow.

var _ ledger.Acknowledger = (*records)(nil)

// acknowledgedPrefix and the name of a workflow are the id of a note.
const acknowledgedPrefix = PartPrefix + "acknowledged/"

func isAcknowledgement(msg *Message) bool {
	return msg.Flow() && strings.HasPrefix(msg.ID, acknowledgedPrefix)
}

// AcknowledgeEnded implements [ledger.Acknowledger].
func (s *records) AcknowledgeEnded(workflow string) error {
	note := Message{
		ID:       acknowledgedPrefix + workflow,
		Workflow: workflow,
		State:    Done,
		Updated:  time.Now().UnixMilli(),
		Payload:  []byte(FlowMark + "1}"),
	}
	value, err := note.MarshalBinary()
	if err != nil {
		return err
	}

	_, err = s.mirror.named.Write(context.Background(), note.ID, value, false)
	return err
}

// IsAcknowledged implements [ledger.Acknowledger].
func (s *records) IsAcknowledged(workflow string, written uint64) bool {
	note, exists := s.mirror.named.Message(acknowledgedPrefix + workflow)
	return exists && written < note.N
}

// applyAcknowledgement copies to r what a note says about its entry e, so that this outlasts the next write of r.
func (s *records) applyAcknowledgement(r *ledger.Record, e *cache.Entry) {
	if !e.InFlight && r.NeedsCheck() {
		r.Acknowledged = s.IsAcknowledged(r.Workflow, e.N)
	}
}
