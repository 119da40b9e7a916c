package admin

import "time"

// DefaultProfileTime is how far a profile reaches back unless the request chooses another time.
const DefaultProfileTime = 24 * time.Hour

// Profile says how often the workflows and their steps have run, and how long they took, on all masters together.
type Profile struct {
	// Instance is the name of the present master. It is empty if there is none.
	Instance string `json:"instance"`
	// Since is when the first interval of the series begins. That is the interval which contains the requested time,
	// or the first later one in which something has run.
	Since Time `json:"since"`
	// Until is the time of the answer, which lies in the last interval of the series.
	Until Time `json:"until"`
	// IntervalMs is the length of each interval. It is a minute if the figures lie within the last three hours, and
	// otherwise an hour.
	IntervalMs int64 `json:"intervalMs"`
	// Terms says who was master between Since and Until, the oldest first.
	Terms []Term `json:"terms"`
	// Lost is always 0, because the figures do not pass through the queue of the plugins.
	Lost uint64 `json:"lost"`
	// Steps has a row for each workflow, followed by the rows of its steps. Both are sorted by total time, the
	// greatest first.
	Steps []ProfileRow `json:"steps"`
}

// ProfileRow has the figures of a workflow, or of one step in it. Times are in microseconds.
type ProfileRow struct {
	Workflow string `json:"workflow"`
	// Step is empty in the workflow's own row. Beyond a limit, further steps and workflows count as "(other)".
	Step string `json:"step"`
	Kind string `json:"kind"`
	// Runs is how often the step or workflow has ended.
	Runs uint64 `json:"runs"`
	// Failures is how many of those runs did not succeed.
	Failures uint64 `json:"failures"`
	// Duplicates is how often the message or the effect was skipped, because it had already ended. These are no runs.
	Duplicates uint64 `json:"duplicates"`
	// PerMinute is the mean number of runs in a minute.
	PerMinute float64 `json:"perMinute"`
	// Open is how many runs are in progress.
	Open int `json:"open"`
	// TotalUs is the sum of the durations of all runs.
	TotalUs int64 `json:"totalUs"`
	// P50Us is the median of the durations. It is nil if no run was timed.
	P50Us *int64 `json:"p50Us"`
	// P99Us is the 99th percentile of the durations. It is nil if no run was timed.
	P99Us *int64 `json:"p99Us"`
	// MaxUs is the longest of all durations. It is nil if no run was timed.
	MaxUs *int64 `json:"maxUs"`
	// Share is the row's time divided by its workflow's time, or 0 if the latter is 0. Both are TotalUs plus the time
	// that the open runs have taken so far. The shares of nested and parallel steps can add up to more than 1.
	Share float64 `json:"share"`
	// Series has the figures of each interval.
	Series ProfileSeries `json:"series,omitzero"`
}

// ProfileSeries has the figures of a row over time. All lists of a profile have the same length, and element i is for
// the interval that begins at [Profile].Since plus i times IntervalMs. A run counts in the interval in which it ends.
type ProfileSeries struct {
	Runs       []uint64 `json:"runs"`
	Failures   []uint64 `json:"failures"`
	Duplicates []uint64 `json:"duplicates"`
	// P50Us and P99Us are 0 for an interval in which no run was timed.
	P50Us []int64 `json:"p50Us"`
	P99Us []int64 `json:"p99Us"`
}
