package ledger

import (
	"slices"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// Some programs repeat an id on purpose, and for others a repeated id is a duplicate. So a workflow may publish only if
// its program has declared which it is.

// maxUndeclared limits the workflows that the status names, because a program may use a new name for each message.
const maxUndeclared = 100

// undeclaredText is the stored error of a message whose program has ignored the refusal of a producer.
const undeclaredText = "a producer was refused, because the workflow does not declare what a repeated id means"

// noteDeclaration keeps the declaration of a workflow that begins. An attempt that replaces another one of the same
// workflow also has the declaration of that one. replaced may be nil.
func (l *Ledger) noteDeclaration(r, replaced *reservation, c *call.BeginReport) {
	inherits := replaced != nil && replaced.Workflow == c.Workflow && !replaced.report.isUndeclared
	r.report.isUndeclared = c.Undeclared && !inherits
	if !r.report.isUndeclared {
		l.setUndeclared(record.WithoutName(l.UndeclaredWorkflows(), c.Workflow))
	}
}

// refusesProducer reports whether a producer must not run for lack of a declaration. It is too late to refuse one that
// has begun without asking, and that one has to be recorded. The status names the workflow in either case.
func (l *Ledger) refusesProducer(r *reservation, c *call.Publish) bool {
	if !r.report.isUndeclared {
		return false
	}
	l.setUndeclared(record.WithName(l.UndeclaredWorkflows(), r.Workflow, maxUndeclared))

	if !c.Begun {
		r.report.wasRefused = true
		r.report.mustFail = true
	}
	return !c.Begun
}

// UndeclaredWorkflows returns the workflows that have tried to publish without a declaration, and have not begun with
// one since. It takes no lock, so that the status never waits for the store. The result must not be changed.
func (l *Ledger) UndeclaredWorkflows() []string {
	workflows, _ := l.undeclared.Load().([]string)
	return workflows
}

// setUndeclared replaces the list of those workflows. The caller holds the store's lock.
func (l *Ledger) setUndeclared(workflows []string) {
	if !slices.Equal(workflows, l.UndeclaredWorkflows()) {
		l.undeclared.Store(workflows)
	}
}

// ForgetUndeclared empties the result of [Ledger.UndeclaredWorkflows], for an operator who acknowledges it.
func (l *Ledger) ForgetUndeclared() {
	l.store.Lock()
	defer l.store.Unlock()
	l.setUndeclared(nil)
}
