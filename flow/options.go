package flow

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

// Option is a setting of a workflow, for [Define].
type Option interface{ applyTo(*flowapi.Workflow) error }

type option func(*flowapi.Workflow) error

func (o option) applyTo(w *flowapi.Workflow) error { return o(w) }

// StepOption is a setting of a [Step]. Passed to [Define], it is the default for all steps of the workflow, and for
// errors of its own function.
type StepOption func(*flowapi.Retry) error

func (o StepOption) applyTo(w *flowapi.Workflow) error { return o(&w.Retry) }

func checkPositive[T int | time.Duration](option string, v T) error {
	if v <= 0 {
		return fmt.Errorf("the option %s must be greater than 0, and is %v", option, v)
	}
	return nil
}

// Attempts sets how often a step may fail before its run is given up. The default is 20.
func Attempts(n int) StepOption {
	return func(r *flowapi.Retry) error {
		r.Attempts = n
		return checkPositive("Attempts", n)
	}
}

// Backoff sets the pause after the first failure of a step. It doubles with each further one, up to five minutes. The
// default is one second. If several runs fail at the same time, a random delay keeps them from all trying again at the
// same time. This delay is added to the third pause and to all later ones. It is at most half of the pause, and at most
// a minute.
func Backoff(first time.Duration) StepOption {
	return func(r *flowapi.Retry) error {
		r.BackoffMs = max(1, first.Milliseconds())
		return checkPositive("Backoff", first)
	}
}

// Timeout ends the context of each try of a step after d. The error that the step then returns counts like any other.
func Timeout(d time.Duration) StepOption {
	return func(r *flowapi.Retry) error {
		r.Policy.TimeoutMs = max(1, d.Milliseconds())
		return checkPositive("Timeout", d)
	}
}

// ReturnExhausted makes [Step] return the error of the last try as a permanent one, so that the run is not given up.
func ReturnExhausted() StepOption {
	return func(r *flowapi.Retry) error {
		r.Policy.RaiseExhausted = true
		return nil
	}
}

// ReturnCancelled lets a cancelled run undo its work. Steps in progress complete, and the next step or wait of each
// branch returns [ErrCancelled]. After that only a [Compensation] may follow. A second cancel ends the run at once.
func ReturnCancelled() Option {
	return option(func(w *flowapi.Workflow) error {
		w.Policy.RaiseCancelled = true
		return nil
	})
}

// Compensation marks a step that runs even if its run is being cancelled; see [ReturnCancelled].
func Compensation() StepOption {
	return func(r *flowapi.Retry) error {
		r.Policy.Compensation = true
		return nil
	}
}

// Concurrency sets how many runs of a workflow are in progress at once. The default is 64. A run that sleeps, or waits
// to try a step again, does not count.
func Concurrency(n int) Option {
	return option(func(w *flowapi.Workflow) error {
		w.Concurrency = n
		return checkPositive("Concurrency", n)
	})
}

// Schedule starts the workflow once for each due time of a cron expression, such as "30 2 * * *", in a time zone,
// such as "Europe/Berlin". With six fields the first one is the second. The workflow's input must be a time.Time. It
// is the due time, which is also the run's id, in RFC 3339 and UTC.
func Schedule(cron, zone string) Option {
	return option(func(w *flowapi.Workflow) error {
		if w.Cron != "" || slices.Contains([]string{cron, zone}, "") {
			return errors.New("a workflow has one schedule at most, with a cron expression and a time zone")
		}
		w.Cron = cron
		w.Zone = zone
		return nil
	})
}

// SkipMissed keeps a [Schedule] from starting the runs that were due while no master ran the program. A due time is
// left out once it is a minute old, or the next one has come.
func SkipMissed() Option {
	return option(func(w *flowapi.Workflow) error {
		w.SkipMissed = true
		return nil
	})
}
