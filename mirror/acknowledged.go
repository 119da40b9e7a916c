package mirror

import (
	"context"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// An operator may acknowledge thousands of ended deliveries at once. Rewriting each of them would make the cache keep
// them longer than newer done messages, and filters by age would select them again. So one extra entry for each
// workflow, called a note, acknowledges all ended deliveries that were written before it.
//
// A note has the form of the records of package flow, which every release hides from lists and maps. It names its
// workflow, so it is evicted after the older records of that workflow.

// AcknowledgeEnded implements [ledger.Acknowledger]. It writes one entry that acknowledges all deliveries of the
// workflow that have ended so far.
func (s *ledgerStore) AcknowledgeEnded(workflow string) error {
	note := codec.Acknowledgement(workflow, time.Now())
	value, err := note.MarshalBinary()
	if err != nil {
		return err
	}

	_, err = s.mirror.amender.Write(context.Background(), note.ID, value, false)
	return err
}

// IsAcknowledged implements [ledger.Acknowledger]. It reports whether an operator has acknowledged the workflow's ended
// deliveries after a message was last written. written is the number of that write in the cache's log.
func (s *ledgerStore) IsAcknowledged(workflow string, written uint64) bool {
	note, exists := s.mirror.named.Message(codec.AcknowledgementKey(workflow))
	return exists && written < note.N
}

// applyAcknowledgement sets r.Acknowledged if an operator has acknowledged the workflow's deliveries since the entry e
// was written. The acknowledgement then outlasts the next write of r.
func (s *ledgerStore) applyAcknowledgement(r *record.Record, e *cache.Entry) {
	if !e.InFlight && r.NeedsCheck() {
		r.Acknowledged = s.IsAcknowledged(r.Workflow, e.N)
	}
}
