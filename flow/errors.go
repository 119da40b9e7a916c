package flow

import (
	"errors"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/failure"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// Errors that callers can test for with errors.Is.
var (
	// ErrNotMaster is returned by Start on an instance that is not master. It is the same as in package ha.
	ErrNotMaster = cachetypes.ErrNotMaster
	// ErrFull is returned by Start if the cache has no room for another run, or for one with that order key.
	ErrFull = cachetypes.ErrFull
	// ErrDiffers is returned by Start and Submit if the run exists with another input. That run is committed, and
	// nothing else was started.
	ErrDiffers = errors.New("the run exists with another input")

	// ErrFailed is returned by Wait for a run that has ended with a permanent error, or was cancelled.
	ErrFailed = errors.New("the run has failed")
	// ErrGivenUp is returned by Wait for a run that cannot go on without an operator.
	ErrGivenUp = errors.New("the run was given up")
	// ErrUnknown is returned by Wait for a run that was never started, or whose result is no longer kept.
	ErrUnknown = errors.New("the run is not known")

	// ErrCancelled is returned by the steps and waits of a cancelled run; see [ReturnCancelled].
	ErrCancelled = errors.New(codec.WordRun(record.RunCancelled))

	// ErrSuspended is returned by Step and Sleep when the workflow's function has to return, for example for a handover
	// or a long wait. No further step runs in this call, and what the function returns is ignored.
	ErrSuspended = errors.New("flow: the run is suspended; return this error from the workflow")
)

// Permanent marks an error that another try would not mend. A step that returns it is not retried, and a workflow that
// returns it has failed. Permanent returns nil for nil.
func Permanent(err error) error { return failure.Permanent(err) }

func isPermanent(err error) bool { return failure.IsPermanent(err) }

// storedError is an error of which only the text was stored.
type storedError = failure.Stored

// apiError is an error of the engine. Its text includes the remedy, and it matches the errors of this package.
type apiError struct{ cause *admin.Error }

func (e apiError) Error() string { return strings.TrimSuffix(e.cause.Detail+"; "+e.cause.Mend, "; ") }

func (e apiError) Unwrap() []error {
	sentinels := map[admin.Kind]error{
		admin.KindNotMaster: ErrNotMaster,
		admin.KindFull:      ErrFull,
		admin.KindUnknown:   ErrUnknown,
		admin.KindDiffers:   ErrDiffers,
	}
	if s := sentinels[e.cause.Kind]; s != nil {
		return []error{e.cause, s}
	}
	return []error{e.cause}
}

// wrapEngineError wraps an error of the engine, so that its text has the remedy, and errors.Is finds ErrNotMaster,
// ErrFull, ErrUnknown or ErrDiffers.
func wrapEngineError(err error) error {
	if e, ok := errors.AsType[*admin.Error](err); ok {
		return apiError{e}
	}
	return err
}
