package mirror

import (
	"fmt"
	"time"
)

// Settle marks a message as Done or Failed without processing it. Use it for a message that the
// previous master left in flight. It returns an error if a workflow is processing the message
// here. It does not wait for slaves.
func (m *Mirror) Settle(id string, s State) error {
	if s != Done && s != Failed {
		return fmt.Errorf("mirror: cannot mark message %.64q as finished: "+
			"the new state must be \"done\" or \"failed\", not %v", id, s)
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	return m.settle(id, s)
}

// settle carries out Settle. The caller holds m.mu.
func (m *Mirror) settle(id string, s State) error {
	now := time.Now().UnixMilli()
	if m.ledger.Holds(id) {
		return fmt.Errorf("mirror: cannot mark message %.64q as finished: "+
			"a workflow on this instance is still processing it", id)
	}

	msg, ok := m.Get(id)
	if !ok {
		msg = Message{ID: id, Started: now}
	}
	if msg.Flow() {
		return ErrFlow
	}

	m.ledger.EndParcels(id, msg.Parcels, s == Done)
	msg.State = s
	msg.Updated = now
	if s == Done {
		msg.Error = ""
		msg.Steps = nil
		msg.Parcels = nil
		msg.doubtOf = ""
	}

	msg.stranded = false
	_, err := m.put(&msg)
	if err != nil {
		return fmt.Errorf("mirror: cannot mark message %.64q as finished: %w", id, err)
	}
	return nil
}
