package admin

// Profile says how long the master's workflows and their steps take. Its figures are reset with each term.
type Profile struct {
	// Instance is the name of the master, which has measured the figures.
	Instance string `json:"instance"`
	// Since is when the master's term began.
	Since Time `json:"since"`
	// Lost is the number of events that were dropped in this term, and that the figures may lack.
	Lost uint64 `json:"lost"`
	// Omitted is the number of rows at the end that a slave could not fetch, because they exceed 1 MiB.
	Omitted int `json:"omitted,omitempty"`
	// Steps has a row for each workflow, followed by the rows of its steps. Both are sorted by total time, the
	// greatest first.
	Steps []ProfileRow `json:"steps"`
}

// ProfileRow has the figures of a workflow, or of one step in it. Times are in microseconds.
type ProfileRow struct {
	Workflow string `json:"workflow"`
	// Step is empty in the workflow's own row. Beyond 1,000 rows, further steps and workflows count as "(other)".
	Step string `json:"step"`
	Kind string `json:"kind"`
	// Runs is how often the step or workflow has ended.
	Runs uint64 `json:"runs"`
	// Failures is how many of those runs did not succeed.
	Failures uint64 `json:"failures"`
	// Open is how many runs are in progress.
	Open int `json:"open"`
	// TotalUs is the sum of the durations of all runs.
	TotalUs int64 `json:"totalUs"`
	// P50Us is the median of the last 1,000 durations. It is nil if no run was timed.
	P50Us *int64 `json:"p50Us"`
	// P99Us is the 99th percentile of the last 1,000 durations. It is nil if no run was timed.
	P99Us *int64 `json:"p99Us"`
	// MaxUs is the longest of all durations. It is nil if no run was timed.
	MaxUs *int64 `json:"maxUs"`
	// Share is the row's time divided by its workflow's time, or 0 if the latter is 0. Both are TotalUs plus the time
	// that the open runs have taken so far. The shares of nested and parallel steps can add up to more than 1.
	Share float64 `json:"share"`
}
