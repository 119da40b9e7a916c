package admin

import (
	"slices"
	"time"
)

// DefaultProfileTime is how far a profile reaches back unless the request chooses another time.
const DefaultProfileTime = 24 * time.Hour

// ProfileOther is the name under which further workflows and steps are summed.
const ProfileOther = "(other)"

// These kinds of a [ProfileRow] have the time of a workflow that belongs to none of its steps.
const (
	// ProfileNoStep is the time in which no step ran, and no sleep or wait.
	ProfileNoStep = "no-step"
	// ProfileWaiting is the time that durable runs have slept, or have waited for their turn, a retry, a signal or a
	// child.
	ProfileWaiting = "waiting"
)

// Profile says how often the workflows and their steps have run, and how long they took, on all masters together.
type Profile struct {
	// Instance is the name of the present master. It is empty if there is none.
	Instance string `json:"instance"`
	// Since is when the first interval of the series begins. That is the interval which contains the requested time,
	// unless the cluster has first started later, or the figures do not reach back so far.
	Since Time `json:"since"`
	// Until is the time of the answer, which lies in the last interval of the series.
	Until Time `json:"until"`
	// IntervalMs is the length of each interval. It is a minute if the series lies within the last three hours, and
	// otherwise an hour.
	IntervalMs int64 `json:"intervalMs"`
	// Terms says who was master between Since and Until, the oldest first.
	Terms []Term `json:"terms"`
	// Lost is always 0, because the figures do not pass through the queue of the plugins.
	Lost uint64 `json:"lost"`
	// Steps has a row for each workflow, followed by the rows of its steps. Both are sorted by total time, the
	// greatest first.
	Steps []ProfileRow `json:"steps"`
	// Remainders has the time of each workflow that belongs to no step, in rows of the kinds "no-step" and "waiting".
	Remainders []ProfileRow `json:"remainders,omitempty"`
}

// Rows returns all rows in the order of a table, in which the remainders of a workflow follow its steps.
func (p *Profile) Rows() []ProfileRow {
	places := map[string]int{}
	for i, r := range p.Steps {
		places[r.Workflow] = i
	}

	all := slices.Concat(p.Steps, p.Remainders)
	slices.SortStableFunc(all, func(a, b ProfileRow) int { return places[a.Workflow] - places[b.Workflow] })
	return all
}

// ProfileRow has the figures of a workflow, or of one step in it. Times are in microseconds.
type ProfileRow struct {
	Workflow string `json:"workflow"`
	// Step is empty in the workflow's own row. Beyond a limit, further steps and workflows count as "(other)".
	Step string `json:"step"`
	// Kind is "workflow", the kind of a step, "no-step" for the time in which no step ran, or "waiting" for the sleeps
	// and waits of durable runs. For the last two, Step is only a label.
	Kind string `json:"kind"`
	// Runs is the number of attempts that have ended. A durable run counts once for each of its ends.
	Runs uint64 `json:"runs"`
	// Failures is how many of those attempts did not succeed.
	Failures uint64 `json:"failures"`
	// Interrupted is how many of the failures had no outcome, because their program, term or attempt ended first.
	Interrupted uint64 `json:"interrupted,omitempty"`
	// Duplicates is how often the message or the effect was skipped, because it had already ended. It is no attempt.
	Duplicates uint64 `json:"duplicates"`
	// PerMinute is the mean number of attempts in a minute.
	PerMinute float64 `json:"perMinute"`
	// Open is how many attempts are in progress, or how many durable runs have not ended.
	Open int `json:"open"`
	// TotalUs is the sum of the durations of all runs.
	TotalUs int64 `json:"totalUs"`
	// P50Us is the median of the durations. It is nil if no run was timed.
	P50Us *int64 `json:"p50Us"`
	// P99Us is the 99th percentile of the durations. It is nil if no run was timed.
	P99Us *int64 `json:"p99Us"`
	// MaxUs is the longest of all durations. It is nil if no run was timed.
	MaxUs *int64 `json:"maxUs"`
	// SlowestID is the id of the message, or the key of the run, that has taken MaxUs. It is empty if it is unknown.
	SlowestID string `json:"slowestId,omitempty"`
	// Share is the row's time divided by its workflow's time, or 0 if the latter is 0. Both are TotalUs plus the time
	// that the open runs have taken so far. The shares of nested and parallel steps can add up to more than 1.
	Share float64 `json:"share"`
	// Series has the figures of each interval.
	Series ProfileSeries `json:"series,omitzero"`
}

// IsRemainder reports whether a row has time of its workflow that belongs to no step.
func (r *ProfileRow) IsRemainder() bool { return r.Kind == ProfileNoStep || r.Kind == ProfileWaiting }

// ProfileSeries has the figures of a row over time. All lists of a profile have the same length, and element i is for
// the interval that begins at [Profile].Since plus i times IntervalMs. A run counts in the interval in which it ends.
type ProfileSeries struct {
	Runs       []uint64 `json:"runs"`
	Failures   []uint64 `json:"failures"`
	Duplicates []uint64 `json:"duplicates"`
	// Interrupted is missing if no run was interrupted.
	Interrupted []uint64 `json:"interrupted,omitempty"`
	// P50Us, P99Us and MaxUs are 0 for an interval in which no run was timed.
	P50Us []int64 `json:"p50Us"`
	P99Us []int64 `json:"p99Us"`
	MaxUs []int64 `json:"maxUs"`
	// SlowestIDs has what [ProfileRow].SlowestID is for each interval. It is missing if no id is known.
	SlowestIDs []string `json:"slowestIds,omitempty"`
}
