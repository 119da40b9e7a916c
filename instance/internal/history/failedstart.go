package history

import (
	"cmp"
	"fmt"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/instance/internal/peerinfo"
	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// This file records that the service has failed to start on this machine, until it has worked here.

// steadyTime is how long the service has to work without a restart before its start counts as successful. A program
// that fails at its start also runs for a moment.
const steadyTime = 10 * time.Second

// ownService is what this master has observed of its service in the present term.
type ownService struct {
	// restartsBefore is the work's number of restarts at the beginning of the term.
	restartsBefore int

	worksSince time.Time // The service has worked since this time. It is zero while the service does not work.
	restarts   int       // The work had this number of restarts at the last observation.
	hasWorked  bool      // The service has worked for a moment, so it has also passed its health check.
	wasSteady  bool      // The service has worked for steadyTime since its last restart.
}

// RecordOwnService notes whether the service works on this master. Call it once per Config.Interval.
func (h *History) RecordOwnService(works bool) {
	restarts := h.work().Restarts

	h.mu.Lock()
	defer h.mu.Unlock()

	s := &h.service
	if !works || restarts != s.restarts {
		s.wasSteady = s.wasSteady && restarts == s.restarts
		s.worksSince = time.Time{}
		s.restarts = restarts
		return
	}

	s.hasWorked = true
	s.worksSince = cmp.Or(s.worksSince, time.Now())
	if time.Since(s.worksSince) >= steadyTime {
		s.wasSteady = true
		h.setFailedStart(peerinfo.FailedStart{})
	}
}

// WorksFor returns how long the service has worked on this master without a restart, or 0 if it does not work.
func (h *History) WorksFor() time.Duration {
	restarts := h.work().Restarts

	h.mu.Lock()
	defer h.mu.Unlock()

	if h.service.worksSince.IsZero() || restarts != h.service.restarts {
		return 0
	}
	return time.Since(h.service.worksSince)
}

// judgeStart records whether the service had started, when the event e makes this master stop it.
func (h *History) judgeStart(e election.Event) {
	s := h.service
	h.service.worksSince = time.Time{}

	hasFailed := false
	switch e.Cause {
	case election.CauseHealth:
		hasFailed = !s.hasWorked
	case election.CauseWorkload:
		hasFailed = h.isFailedStart(s)
	default:
		// An operator who tests a repair may move the service back before steadyTime has passed.
		if !s.worksSince.IsZero() {
			h.setFailedStart(peerinfo.FailedStart{})
		}
	}

	if hasFailed {
		cause := fmt.Sprintf("%.300s", cmp.Or(h.recentExit(), e.Detail))
		h.setFailedStart(peerinfo.FailedStart{Time: time.Now(), Cause: cause})
	}
}

// isFailedStart reports whether the failure of the service s, which has ended this term, counts as a failed start.
func (h *History) isFailedStart(s ownService) bool {
	restarts := h.work().Restarts
	switch {
	case h.cfg.StoppedOnPurpose != nil && h.cfg.StoppedOnPurpose():
		return false
	case h.cfg.DeclaredFailure != nil && h.cfg.DeclaredFailure():
		// The service has declared its own failure, which ends the term at once. That counts as a failed start only if
		// the service had not worked for steadyTime since it was last started. Crashes before that last start do not
		// matter.
		return !s.wasSteady || restarts != s.restarts
	}

	// Any other failure is a failed start if the service has not worked for steadyTime, or was restarted in this term.
	// In the second case the restarts have not helped, because the master gives up only if the service keeps failing.
	return !s.wasSteady || restarts > s.restartsBefore
}

// recentExit returns how the service has ended just now, or "" if it has not.
func (h *History) recentExit() string {
	exit := h.work().LastExit
	if exit == nil || time.Since(exit.Time.Time) > h.cfg.Lease {
		return ""
	}
	return exit.Result
}

// work returns the state of the command or function, or the zero value if there is none.
func (h *History) work() admin.Workload {
	if h.cfg.Work == nil {
		return admin.Workload{}
	}
	return *cmp.Or(h.cfg.Work(), &admin.Workload{})
}

func (h *History) setFailedStart(failure peerinfo.FailedStart) {
	if h.Failure != failure {
		h.Failure = failure
		h.queueSave()
	}
}

// FailedStart returns the last failed start of the service on this machine. The result is zero if the service has
// worked here since, or if an operator has acknowledged the failure.
func (h *History) FailedStart() peerinfo.FailedStart {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.Failure
}
