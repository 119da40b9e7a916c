package flowapi

// AcceptAdvice ends the reason of an OpGiveUp if the run would have gone on had the program's fingerprint been the
// same. After a retry of such a run, Task.Code is [AnyCode]. No other retry has that effect, because a renamed step
// would run twice.
const AcceptAdvice = "; if no step was renamed or removed, retry the run, which accepts the present code"

// AnyCode is a Task.Code that fits every program.
const AnyCode = "*"

// If the reason of an OpGiveUp ends with one of these, a retry sets Task.ByPosition or Task.AnySleep for good.
const (
	PositionAdvice = "retry the run, which accepts replay by position"
	SleepAdvice    = "retry the run, which accepts the sleep"
)
