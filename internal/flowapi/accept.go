package flowapi

// AcceptAdvice is appended to the error of an OpGiveUp if the run was given up only because the program's fingerprint
// has changed. After a retry of such a run, Task.Code is [AnyCode]. No other retry has that effect, because a renamed
// step would run twice.
const AcceptAdvice = "; if no step was renamed or removed, retry the run, which accepts the present code"

// AnyCode is a Task.Code that fits every program.
const AnyCode = "*"

// If the error of an OpGiveUp ends with PositionAdvice, a retry sets Task.ByPosition for the rest of the run.
// SleepAdvice does the same for Task.AnySleep.
const (
	PositionAdvice = "retry the run, which accepts replay by position"
	SleepAdvice    = "retry the run, which accepts the sleep"
)
