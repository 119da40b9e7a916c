package mirror

import (
	"slices"

	"github.com/interlok-ha/interlok-ha/internal/ledger"
)

// Completed reports whether the named workflow has completed the message with this id. A workflow made with
// profiler.Once calls it. Like [Mirror.Seen], it returns false once the message has been evicted.
func (m *Mirror) Completed(workflow, id string) bool {
	msg := m.completionRecord(workflow, id)
	return msg.completedBy(workflow)
}

// completionRecord returns the stored message that says whether the workflow has completed the id. A delivery is stored
// under a second cache key if another workflow had used the id first.
func (m *Mirror) completionRecord(workflow, id string) Message {
	msg, ok := m.Get(id)
	if ok && !msg.completedBy(workflow) {
		if second, _ := m.Get(ledger.SecondKey(workflow, id)); second.State == Done && second.Workflow == workflow {
			return second
		}
	}
	return msg
}

// completedBy reports whether the workflow has completed the message. A message that is done and names no workflow, as
// Mirror.Settle can leave it, counts for every workflow.
func (m *Message) completedBy(workflow string) bool {
	settled := m.State == Done && m.Workflow == ""
	return settled || slices.Contains(m.doneBy(), truncateName(workflow))
}
