package profiler

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/interlok-ha/interlok-ha/internal/message/failure"
)

// This file keeps the permanent error of one message or effect from ending another.

// ownError returns err, but without the mark of [Permanent] if the error may belong to other work. When one message or
// effect in an errgroup fails permanently, the group cancels the context of the others with that error as the cause.
// Packages such as net/http then return the cause as their own error, and would make the others fail for good too. So
// ownError removes the mark whenever the cause of ctx is permanent.
func ownError(ctx context.Context, err error) error {
	if IsPermanent(err) && IsPermanent(context.Cause(ctx)) {
		return fmt.Errorf("%w by the failure of other work: %s", context.Canceled, textOf(err))
	}
	return err
}

// subtask is an effect of an attempt, or a message that its handler delivers.
type subtask struct {
	name, id  string
	isMessage bool
}

// failedSubtasks has the errors of an attempt's subtasks that need a retry. The attempt's mutex guards it.
type failedSubtasks struct{ errs map[subtask]error }

// note records that a subtask needs a retry because of err.
func (f *failedSubtasks) note(p subtask, err error) {
	if f.errs == nil {
		f.errs = map[subtask]error{}
	}
	f.errs[p] = err
}

func (f *failedSubtasks) forget(p subtask) { delete(f.errs, p) }

func (f *failedSubtasks) isEmpty() bool { return len(f.errs) == 0 }

func (f *failedSubtasks) list() []error { return slices.Collect(maps.Values(f.errs)) }

// noteSubtask records whether an effect or an inner call of Deliver needs a retry. The call was made with ctx, and has
// returned err. It needs a retry if err is an ordinary error, unless the handler itself has cancelled ctx. A handler
// that cancels its other work after a permanent error does so in each delivery, so a retry would not help.
func (a *attempt) noteSubtask(ctx context.Context, p subtask, err error) {
	needsTry := err != nil && !IsPermanent(err) && !a.cancelledByHandler(ctx)

	a.mu.Lock()
	defer a.mu.Unlock()
	if needsTry {
		a.failed.note(p, err)
	} else {
		a.failed.forget(p)
	}
}

// unlessSubtaskFailed returns err, but without the mark of [Permanent] if err is joined with the error of an effect or
// an inner delivery that needs a retry. That retry would otherwise never happen.
func (a *attempt) unlessSubtaskFailed(err error) error {
	if !IsPermanent(err) {
		return err
	}

	a.mu.Lock()
	failed := a.failed.list()
	a.mu.Unlock()

	for _, other := range failed {
		if failure.WrapsUnmarked(err, other) {
			return fmt.Errorf("%w, so this failure is not final: %s", other, textOf(err))
		}
	}
	return err
}
