package admin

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
