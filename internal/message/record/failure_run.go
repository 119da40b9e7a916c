package record

// RunReason is like [Reason] for the error of a durable workflow's run, or of one of its steps.
type RunReason uint8

// These are the reasons of runs.
const (
	// RunsOwnError is any error of the program.
	RunsOwnError RunReason = iota
	// RunCancelled is the error that a step of a cancelled run receives.
	RunCancelled
	// LostResult says that the run's code needs the result of a step that could not be stored. After an operator's
	// retry, that step may run again.
	LostResult
	// ChangedCode says that only the program's fingerprint has changed, so that a step may have been renamed or
	// removed. A retry accepts the new code. No other retry does, because a renamed step would run twice.
	ChangedCode
	// ChangedPosition says that a retry lets the rest of the run be replayed by position.
	ChangedPosition
	// ChangedSleep says that a retry accepts any sleep in the rest of the run.
	ChangedSleep
)
