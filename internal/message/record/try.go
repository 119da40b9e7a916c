package record

import "cmp"

// This file defines how an attempt or a try has ended, and how long it took. The profile, the lists and the description
// of a message all use it, also for the runs of durable workflows.

// Try is an attempt of a message, or one try of a step.
type Try struct {
	// Step is empty for an attempt. Each end of a run counts as an attempt, which has begun with the run's start.
	Step string
	// EndedMs is in milliseconds since 1970. TookUs is 0 if the duration is not stored.
	EndedMs, TookUs int64
	Ending          Ending
	// IsUnsettled says that a step was interrupted, and that its message has neither gone on nor failed since.
	IsUnsettled bool
}

// Ending says how a [Try] has ended.
type Ending uint8

// These are the endings.
const (
	TrySucceeded Ending = iota
	TryFailed
	// TryInterrupted is a failure without a reported outcome. An attempt lasts until its program dies or its master's
	// term ends, and a step until its attempt ends.
	TryInterrupted
	// TryRetried is the failure of a run that has gone on afterwards.
	TryRetried
	// TryRunning has not ended. It has its time so far.
	TryRunning
)

// HasFailed reports whether the try has ended without success.
func (e Ending) HasFailed() bool { return e != TrySucceeded && e != TryRunning }

// Try converts an attempt whose start and end are known. It lasts at least as long as its steps, because a program may
// have reported all of them at the end.
func (a *Attempt) Try(timings []Timing, isDone bool) Try {
	try := Try{EndedMs: a.Ended, TookUs: max(1, (a.Ended-a.Began)*1000)}
	var first *Timing
	for i := range timings {
		if s := &timings[i]; s.Attempt == a.Number {
			first = cmp.Or(first, s)
			try.TookUs = max(try.TookUs, s.Began+s.Took-first.Began)
		}
	}

	if a.Error != "" {
		try.Ending = TryFailed
	} else if !isDone {
		try.Ending = TryInterrupted
	}
	return try
}

// Try converts the timing of a step that has ended, or that [Trace.CutOff] has ended.
func (t *Timing) Try() Try {
	try := Try{Step: t.Name, EndedMs: (t.Began + t.Took) / 1000, TookUs: t.Took}
	if t.Outcome == "" {
		try.Ending = TryInterrupted
	} else if t.Outcome != Completed {
		try.Ending = TryFailed
	}
	return try
}

// CutOff lets the steps of an attempt that have no outcome last until the end of that attempt, if that is known.
func (t *Trace) CutOff(a *Attempt) {
	for i := range t.Timings {
		if s := &t.Timings[i]; s.Attempt == a.Number && s.Outcome == "" && a.Ended != 0 {
			s.Took = max(1, a.Ended*1000-s.Began)
		}
	}
}

// CutOffAll is like CutOff for each attempt of a story.
func (t *Trace) CutOffAll(s *Story) {
	for i := range s.Attempts {
		t.CutOff(&s.Attempts[i])
	}
}
