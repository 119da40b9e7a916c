package mirror

import (
	"errors"
	"fmt"

	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
)

// This file ends the messages that no workflow is processing.

var (
	// ErrCancelled is the error with which [Mirror.Cancel] ends a message.
	ErrCancelled = delivery.ErrCancelled
	// ErrRuns says that a message cannot be cancelled, because a workflow is processing it.
	ErrRuns = errors.New("mirror: a workflow is processing the message")
	// ErrFlow is the error for a change to a run of package flow by the hooks.
	ErrFlow = ledger.ErrRun
)

// Settle marks a message as Done or Failed without processing it. Use it for a message that the
// previous master left in flight. It returns an error if a workflow is processing the message
// here. It does not wait for slaves.
func (m *Mirror) Settle(id string, s State) error {
	var err error
	if s == Done || s == Failed {
		err = m.ledger.Settle(id, s == Done)
	} else {
		err = fmt.Errorf(`the new state must be "done" or "failed", not %v`, s)
	}

	if errors.Is(err, ledger.ErrBusy) {
		err = errors.New("a workflow on this instance is still processing it")
	}
	if err != nil {
		return fmt.Errorf("mirror: cannot mark message %.64q as finished: %w", id, err)
	}
	return nil
}

// Cancel ends a message in flight that no workflow is processing, as failed. It keeps what is known of its publishes,
// does nothing to a message that has ended, and does not wait for slaves.
func (m *Mirror) Cancel(id string) error {
	err := m.ledger.CancelIdle(id)
	if errors.Is(err, ledger.ErrBusy) {
		return ErrRuns
	}
	return err
}
