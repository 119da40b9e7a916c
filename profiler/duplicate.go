package profiler

import "fmt"

// DuplicateError is the error of a workflow that has refused a message which is being processed, or which [Once]
// has found done.
type DuplicateError struct {
	ID   string
	Done bool // whether the message is done; if not, it is being processed
}

// Error returns a text with the id of the message and whether it is done.
func (e *DuplicateError) Error() string {
	state := "under way"
	if e.Done {
		state = "done"
	}
	return fmt.Sprintf("the message %.64q is %s", e.ID, state)
}

// Settle returns what a message handler should return for this duplicate. If the message was already
// processed, that is nil, so that the sender stops delivering it. If it is still being processed, that is the
// DuplicateError itself, so that the sender can retry.
func (e *DuplicateError) Settle() error {
	if e.Done {
		return nil
	}
	return e
}
