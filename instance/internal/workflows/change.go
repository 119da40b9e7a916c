package workflows

import (
	"context"
	"errors"
	"fmt"

	"github.com/interlok-ha/interlok-ha/instance/internal/messages/kinds"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/apierror"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
	"github.com/interlok-ha/interlok-ha/internal/workflow/runs"
)

// Retry resumes a run.
func (k Runs) Retry(ctx context.Context, m *kinds.Entry, of admin.MessageRef) (kinds.RetryNotes, error) {
	name, h, _ := runs.HeaderOf(&m.Envelope)
	before, _, _ := k.Engine.Read(name)
	notes := kinds.RetryNotes{LostTurn: hasLostTurn(&h), CancelledChild: k.Engine.CancelledChild(before)}

	err := k.retryRun(ctx, name, h.State, of.Now)
	_, events, _ := k.Engine.Read(name) // Retry has reported a journal that cannot be read
	notes.KeepsCancel = err == nil && runs.KeepsCancel(events)
	return notes, err
}

// retryRun retries a run that is in the given state. If the retry is refused because the run is still running, the
// error suggests the flag --now.
func (k Runs) retryRun(ctx context.Context, name flowapi.Run, state string, now bool) error {
	if now {
		return k.Engine.RetryNow(ctx, name)
	}

	err := k.Engine.Retry(ctx, name)
	refusal, ok := errors.AsType[*admin.Error](err)
	lacksRemedy := ok && refusal.Kind == admin.KindRefused && refusal.Mend == ""
	if lacksRemedy && state == admin.MessageRunning {
		refusal.Mend = k.Target.Sprintf("to end a pause between tries, use %s",
			shell.Interlok("messages retry --now ID"))
	}
	return err
}

// Cancel ends a run. A forwarded cancel is refused for a run with compensations, unless of.Once is set.
func (k Runs) Cancel(ctx context.Context, m *kinds.Entry, of admin.MessageRef, isForwarded bool) error {
	name, header, _ := runs.HeaderOf(&m.Envelope)
	switch {
	case !of.Once && isForwarded:
		return k.Engine.CancelForSlave(ctx, name)
	case !of.Once:
		return k.Engine.Cancel(ctx, name)
	case header.Cancelling && header.State == admin.MessageGivenUp:
		return apierror.New(admin.KindRefused,
			fmt.Sprintf("the run %.200q was cancelled already, and is given up in a compensation", m.ID),
			k.Target.Sprintf("retry it to finish its compensations, or end it without them: %s",
				shell.Interlok("messages cancel ID")))
	}

	answer, err := k.Engine.CancelOnce(ctx, name)
	if err == nil && !answer.Cancelled {
		err = apierror.New(admin.KindRefused, fmt.Sprintf("the run %.200q has ended already", m.ID), "")
	}
	return err
}
