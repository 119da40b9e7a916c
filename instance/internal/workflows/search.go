package workflows

import (
	"strings"
	"sync"

	"github.com/interlok-ha/interlok-ha/instance/internal/messages/kinds"
	"github.com/interlok-ha/interlok-ha/internal/workflow/runs"
)

// Search returns a matcher for the runs that own a step with the idempotency key text, or have text in an error.
func (k Runs) Search(text string) kinds.Matcher {
	owner := k.OwnerOfStep(text)
	blocks := sync.OnceValue(k.Entries.Blocks)
	text = strings.ToLower(text)
	hasText := func(stepError string) bool { return strings.Contains(strings.ToLower(stepError), text) }

	return func(m *kinds.Entry) (isFound, lacksErrors bool) {
		return strings.EqualFold(m.ID, owner) || runs.PeekJournal(&m.Envelope, blocks).HasError(hasText), false
	}
}

// OwnerOfStep returns the key of the run that is a part of a step's idempotency key, or "" for any other text.
func (Runs) OwnerOfStep(idempotencyKey string) string {
	if run, step := runs.SplitStepKey(idempotencyKey); strings.Contains(step, "#") {
		return run
	}
	return ""
}
