package work

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/apierror"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/service/workload"
)

// errStartFailed is wrapped by the result's error if COMMAND has declared a failed start.
var errStartFailed = errors.New("the service has failed to start")

// Declare records the state that COMMAND declares through the API, such as starting or stopping. pid is the calling
// process. If w is nil, Declare refuses. Each declaration of a stop postpones the kill of COMMAND by stopRenewal, and a
// declared failure makes this instance stop COMMAND.
func (w *Command) Declare(pid int, d admin.Declaration) error {
	var r *run
	if w != nil {
		r = w.runOf(pid)
	}
	if r == nil {
		return apierror.New(admin.KindRefused,
			"only the command of this instance, and the processes that it starts, can declare its state",
			w.cfg.Target.Sprintf("send the request from COMMAND: %s", shell.Interlok("run -- COMMAND")))
	}

	if d.State == admin.DeclaredStopping {
		r.stopsUntil.Store(int64(w.now() + stopRenewal))
	}

	<-w.Post(func() {
		if r.declaration().State == admin.DeclaredFailed { // a failure is final
			return
		}

		if d.State == admin.DeclaredFailed {
			d.Reason = cmp.Or(d.Reason, "it has given no reason")
			// COMMAND gets some time to exit by itself, with its own exit code.
			time.AfterFunc(stopRenewal, func() { w.stop(r) })
		}

		r.declared.Store(&d)
	})
	return nil
}

// declaration returns the last declaration of COMMAND, which is empty if it has made none.
func (r *run) declaration() admin.Declaration {
	return *cmp.Or(r.declared.Load(), &admin.Declaration{})
}

// declaredState returns the state for the API of a COMMAND that runs and may work, according to what COMMAND has
// declared.
func (r *run) declaredState() string {
	switch r.declaration().State {
	case admin.DeclaredStarting:
		return "starting"
	case admin.DeclaredFailed, admin.DeclaredStopping:
		return "stopping"
	}
	return "running"
}

// resultOf returns how a run has ended, taking its last declaration into account. It adds a failed start to the
// history, unless the previous run failed in the same way.
func (w *Command) resultOf(r *run) workload.Result {
	result := r.Result()
	d := r.declaration()
	w.hasDeclared.Store(d.State != "")
	if d.State != admin.DeclaredFailed {
		w.startFailure.Store(nil)
		return result
	}

	err := fmt.Errorf("%w: %s", errStartFailed, d.Reason)
	if before := w.startFailure.Swap(new(err.Error())); before == nil || *before != err.Error() {
		w.cfg.Record(err.Error())
	}
	return workload.Result{Cause: workload.CauseExited, Code: max(result.Code, 1), Err: err}
}

// StartFailure returns a sentence about the last run of COMMAND if that declared a failed start, and otherwise "".
func (w *Command) StartFailure() string { return *cmp.Or(w.startFailure.Load(), new("")) }
