package admin

// The phases of a run that has the state [MessageRunning].
const (
	PhaseWorking  = "working"  // an attempt is in progress
	PhaseQueued   = "queued"   // it waits for a slot, or for a program that defines its workflow
	PhaseSleeping = "sleeping" // it waits for the end of a sleep
	PhaseRetrying = "retrying" // a step or the function has failed, and waits for its next try
	PhaseWaiting  = "waiting"  // it waits for a signal or a child
)

// MaxRunID limits the bytes of a run's id, and of an order key.
const MaxRunID = 700

// RunStates returns all states of a run.
func RunStates() []string {
	return []string{MessageRunning, MessageGivenUp, MessageDone, MessageFailed, MessageCancelled}
}

// Phases returns all phases of a run.
func Phases() []string {
	return []string{PhaseWorking, PhaseQueued, PhaseSleeping, PhaseRetrying, PhaseWaiting}
}

// CheckPhase returns an error if a text is neither empty nor a phase.
func CheckPhase(phase string) error { return CheckWord("phase", phase, Phases()) }

// CheckOrderKey returns an error if a run cannot have this order key.
func CheckOrderKey(key string) error { return CheckText("the order key", key, MaxRunID) }

// WorkflowList has the workflows that an instance knows, in the order of their names.
type WorkflowList struct {
	Workflows []WorkflowSummary `json:"workflows"`
	AgeMs     int64             `json:"ageMs"` // time since the runs were counted
	MessageSource
}

// WorkflowSummary has the numbers of a workflow's runs, and its schedule.
type WorkflowSummary struct {
	Name string `json:"name"`
	// Counts has the number of stored runs in each state and in each phase. The phases add up to "running". The
	// messages of the hooks count as "in-flight", "done", "failed" or "cancelled".
	Counts  map[string]int `json:"counts"`
	Cron    string         `json:"cron,omitempty"`
	Zone    string         `json:"zone,omitempty"`
	NextDue *Time          `json:"nextDue,omitempty"`
	// ScheduleWarning says why Cron probably has another meaning than was intended.
	ScheduleWarning string `json:"scheduleWarning,omitempty"`
	// NoProgram says that no program defines the workflow now. Only the master sets it.
	NoProgram bool `json:"noProgram,omitempty"`
}
