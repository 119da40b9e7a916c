package flowapi

// AcceptAdvice ends the error text of a run that was given up only because the program's fingerprint has changed, so
// that a step may have been renamed or removed. If an operator retries such a run, Task.Code becomes [AnyCode], which
// accepts the new code. No other retry has that effect, because a renamed step would run twice.
const AcceptAdvice = "; if no step was renamed or removed, retry the run, which accepts the present code"

// AnyCode is a Task.Code that fits every program.
const AnyCode = "*"

// A program ends the error of an OpGiveUp with one of these texts to offer that a retry switches off a check for the
// rest of the run. After PositionAdvice, a retry sets Task.ByPosition. After SleepAdvice, it sets Task.AnySleep.
const (
	PositionAdvice = "retry the run, which accepts replay by position"
	SleepAdvice    = "retry the run, which accepts the sleep"
)
