package runs

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/archive"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

// When the cache evicts a finished run, the archive keeps its key, its state and the digest of its input, so that a
// repeated start begins nothing. Package mirror decides what remains of a run. A child is not archived, because only
// its parent starts it.

// findArchived returns the archive's item for an evicted run, and the state in which that run has ended. The state is
// "" if the archive does not have the run.
func (s store) findArchived(key string) (_ archive.Item, state string) {
	for _, item := range s.archive.Find(key) {
		var h Header
		rest, _ := codec.Decode(item.Outcome) // The outcome of anything but a run has no header.
		if json.Unmarshal(rest.Payload, &h) == nil {
			return item, h.State
		}
	}
	return archive.Item{}, ""
}

// archivedState returns the state in which an evicted run has ended, or "" if the archive does not have the run.
func (s store) archivedState(key string) string {
	_, state := s.findArchived(key)
	return state
}

// checkSameArchivedInput returns an error if the start n asks for a comparison, and has another input than the archived
// run. It accepts any input if that run was stored without a digest.
func checkSameArchivedInput(item archive.Item, n flowapi.Run) error {
	key := keyOf(n)
	hasDigest := item.Hash != archive.HashOf(key, "")
	if !n.Compare || !hasDigest || item.Hash == archive.HashOf(key, digestInput(n.Input)) {
		return nil
	}
	return differsError(n)
}

// archivedRunError returns the API error for a run that only the archive has.
func archivedRunError(key, state string) error {
	why := fmt.Sprintf("the run %q has ended with the state %s, and was evicted, so its result is gone", key, state)
	return &admin.Error{Kind: admin.KindUnknown, Detail: why, State: state}
}

// unknownRunError returns the API error for a run that the cache does not have.
func (s store) unknownRunError(key string) error {
	if state := s.archivedState(key); state != "" {
		return archivedRunError(key, state)
	}
	return &admin.Error{
		Kind:   admin.KindUnknown,
		Detail: fmt.Sprintf("the run %q is not known: it was never started, or has ended and is forgotten", key),
	}
}

// archivedOutcome returns the answer to a wait for a run that only the archive has. A run that is done causes an error,
// because the caller would mistake the missing result for an empty one.
func archivedOutcome(key, state string) (flowapi.Outcome, error) {
	if state == flowapi.Done {
		return flowapi.Outcome{}, archivedRunError(key, state)
	}

	why := fmt.Sprintf("it has ended with the state %s, and was evicted, so its error is gone", state)
	return flowapi.Outcome{State: state, Error: why}, nil
}

// CheckNotArchived returns an error that says how a run has ended, if the archive has one with this id or key. An empty
// workflow stands for all workflows.
func (e *Engine) CheckNotArchived(workflow, id string) error {
	for _, w := range e.store.archive.Status() {
		if workflow != "" && workflow != w.Workflow {
			continue
		}

		prefix := keyOf(flowapi.Run{Workflow: w.Workflow})
		key := prefix + strings.TrimPrefix(id, prefix)
		if state := e.store.archivedState(key); state != "" {
			return archivedRunError(key, state)
		}
	}
	return nil
}
