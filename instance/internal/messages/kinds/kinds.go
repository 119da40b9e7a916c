// Package kinds defines what package messages requires of each kind of entry: a delivery, a reported message, or the
// run of a durable workflow. Package messages implements the first two, and package workflows the last.
package kinds

import (
	"context"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// Kind describes, searches and changes the entries of one [record.Kind].
type Kind interface {
	// State returns one of [admin.MessageStates]. It has to be quick, because a filter calls it for every entry.
	State(m *Entry) string
	// Describe completes a row of a list, which already has the facts that all kinds share.
	Describe(m *Entry, d *admin.Message)
	// Show adds the timeline and the advice to the result of Describe.
	Show(m *Entry, d *admin.MessageDetail) error
	// ReadTimes adds the stored times of an entry to t. Callers use [Entry.Times]. They change only with the entry,
	// apart from the tries that are running or interrupted.
	ReadTimes(m *Entry, t *Times)

	// Search returns a matcher that looks for a text in the idempotency keys and the earlier errors of an entry. It
	// never searches results.
	Search(text string) Matcher
	// Repeated returns the names of the steps that may have had their effect twice.
	Repeated(m *Entry) []string
	// MayRepeat is a quick test that is true for each entry with repeated steps.
	MayRepeat(m *Entry) bool

	// Retry and Cancel are called only on the master, and wait for the commit. isForwarded says that the request came
	// through a slave.
	Retry(ctx context.Context, m *Entry, of admin.MessageRef) (RetryNotes, error)
	Cancel(ctx context.Context, m *Entry, of admin.MessageRef, isForwarded bool) error
}

// Matcher reports whether an entry matches a search. lacksErrors says that it does not match, but that some of its
// errors are not stored.
type Matcher func(m *Entry) (isFound, lacksErrors bool)

// RetryNotes has the fields of an [admin.Message] that only the answer to a retry sets.
type RetryNotes struct {
	KeepsCancel, LostTurn       bool
	CancelledChild, FailedInner string
}

// Runs is the kind [record.Run], together with the facts that only runs have.
type Runs interface {
	Kind

	// IsReadable is false for a damaged run, which is then shown and changed like a reported message.
	IsReadable(m *Entry) bool
	// Phase returns [admin.Message].Phase, which is empty for an entry of another kind.
	Phase(m *Entry) string
	// NeedsOrder reports whether the entry is a run that has an order key, and is not done.
	NeedsOrder(m *Entry) bool
	// MatchOrderKey returns a test for the runs with this order key.
	MatchOrderKey(key string) func(m *Entry) bool
	// OwnerOfStep returns the key of the run that would own a step with this idempotency key, or "".
	OwnerOfStep(idempotencyKey string) string
	// DescribeWorkflow adds the schedule to the summary of a workflow, and a count of 0 for each state and phase.
	DescribeWorkflow(w *admin.WorkflowSummary)
}
