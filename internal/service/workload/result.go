package workload

import (
	"errors"
	"fmt"
	"io/fs"
)

// Cause is the reason why a run of COMMAND ended.
type Cause int

// These are the reasons why a run of COMMAND can end.
const (
	CauseExited     Cause = iota + 1 // COMMAND's own process ended by itself
	CauseNotStarted                  // COMMAND could not be started
	CauseKeeperLost                  // the keeper, the helper process that runs COMMAND, died first
	CauseStopped                     // the caller called [Process.Stop]
	CauseKilled                      // the caller called [Process.Kill]
	CauseExpired                     // COMMAND was killed because the caller did not call [Process.Feed] in time

	causeNodeGone // the instance has ended, so nobody receives the result
)

func (c Cause) String() string {
	words := [...]string{"running", "exited", "not started", "keeper lost", "stopped", "killed", "mastership not renewed in time", "node gone"}
	if c < 0 || int(c) >= len(words) { // the keeper sends the cause as a number
		return fmt.Sprintf("cause %d", int(c))
	}
	return words[c]
}

// Result describes how a run of COMMAND ended.
type Result struct {
	Cause  Cause
	Code   int   // exit code; 128 + Signal after a signal; -1 if unknown
	Signal int   // the signal that ended COMMAND's own process, or 0
	Err    error // why COMMAND could not be started, or what else is known about its failure; may be nil

	// TimedOut is true if processes were killed because they had outlived the grace period of [Process.Stop].
	TimedOut bool
}

// FailedStart converts an error of [Prepare] to a Result. The exit code is the one that shells use: 127 if the
// program does not exist, 126 if it cannot be run.
func FailedStart(err error) Result {
	code := 126
	if errors.Is(err, fs.ErrNotExist) {
		code = 127
	}
	return Result{Cause: CauseNotStarted, Code: code, Err: err}
}

// Failed reports whether COMMAND could not start, exited by itself with a non-zero code, or lost the helper
// process that runs it.
func (r Result) Failed() bool {
	switch r.Cause {
	case CauseExited:
		return r.Code != 0
	case CauseNotStarted, CauseKeeperLost:
		return true
	}
	return false
}

func (r Result) String() string {
	switch {
	case r.Err != nil:
		return fmt.Sprintf("%v: %v", r.Cause, r.Err)
	case r.Signal != 0:
		return fmt.Sprintf("%v, signal %d", r.Cause, r.Signal)
	case r.Code >= 0:
		return fmt.Sprintf("%v, code %d", r.Cause, r.Code)
	}
	return r.Cause.String()
}

// timedOutBit carries Result.TimedOut in the keeper's last report.
const timedOutBit = 1 << 63

// noStatus is the wait status that the helper process reports if it has no real one, for example because
// COMMAND never started.
const noStatus = 1<<32 - 1
