// Package units defines how an instance controls units of systemd. The implementation belongs to the program
// interlok-ha, so that a Go program that embeds an instance links no library for D-Bus.
package units

import (
	"context"
	"errors"
	"slices"
	"time"
)

// Driver starts, follows and stops the units of one instance. Calls of Run, FinishJobs, Stop and EndTerm must not
// overlap.
//
// Stop covers every unit that is prepared for the instance, even one that its settings do not list.
type Driver interface {
	// Run starts the units and follows them. It returns an error when one has failed, and nil when all have
	// ended or ctx ends. It leaves the units as they are. The gate must be open: see workload.Cgroup.
	Run(ctx context.Context, o Observer) error

	// FinishJobs keeps the timers from starting jobs, and waits until their running jobs have ended, or ctx ends. It
	// goes on calling Observer.Jobs of the last Run. Unless the term has ended, the timers stay active, also through
	// Stop, and the next Run starts the jobs that have fallen due meanwhile.
	FinishJobs(ctx context.Context)

	// EndTerm ends the term that Run has begun. From now on another machine may run the jobs. It does not block.
	EndTerm()

	// Stop stops units in the reverse order of their start, and waits for that until ctx ends. It returns an
	// error as long as one is active, or the stop of one has failed and nobody has reset it. With
	// Leftovers it also returns one while the units could not be started.
	Stop(ctx context.Context, scope Scope) error

	// Waited returns the total time for which the driver has waited for systemd to accept its requests, including a
	// pending one. It does not block.
	Waited() time.Duration

	// Problems returns each way in which the units could work on two machines. It does not block.
	Problems() []Problem

	// Advice returns what an operator should know about timers and their jobs. It does not block.
	Advice() []Advice

	// JobUnits returns the units that only timers start: their jobs, and what those pull in. It does not block.
	JobUnits() []string

	// Members returns the real names of the listed units, which may be aliases, and of their parts. It does not block.
	Members() []string

	// Removed returns the listed units that Run leaves out since `unit remove`. It does not block.
	Removed() []string

	// Cleanup returns a command that stops the units, or nil if a kill leaves nothing of them behind.
	Cleanup() []string
}

// Problem is something that is wrong with the units.
type Problem struct {
	// Text is the whole problem in one sentence.
	Text string
	// SetupCause is set only if the text ends by advising `unit setup`. It is the text without that advice.
	SetupCause string
}

// ProblemsOf returns a problem for each sentence.
func ProblemsOf(texts ...string) (all []Problem) {
	for _, text := range texts {
		all = append(all, Problem{Text: text})
	}
	return all
}

// HasProblem reports whether one of the problems has this text.
func HasProblem(all []Problem, text string) bool {
	return slices.ContainsFunc(all, func(p Problem) bool { return p.Text == text })
}

// AcceptLimit is the most time by which a planned stop is extended while systemd has not accepted its requests. It is
// longer than the 15 s for which polkit can stall.
const AcceptLimit = 20 * time.Second

// Runs remembers when the jobs of timers have run. Its methods do not block.
type Runs interface {
	// RecordRun records a run that has ended on this machine.
	RecordRun(job string, began time.Time)
	// LastRun returns when the last known run began, on any machine, or zero.
	LastRun(job string) time.Time
}

// Observer receives what [Driver.Run] sees. Its functions must not block.
type Observer struct {
	// Hold reports whether units that have failed or ended are left to the operator, as in maintenance.
	Hold func() bool
	// Changed receives each new state. why is a sentence about what is wrong, and never empty for Down.
	Changed func(state State, why string)
	// Crashed is called when a unit has failed and systemd starts it again.
	Crashed func(unit string)
	// StoppedByHand is called before Run returns because somebody has stopped the unit. It may be nil.
	StoppedByHand func(unit string)
	// Jobs receives the services that timers have started and that have not ended by themselves, whenever that list
	// changes. So the last list of a run has the jobs that were cut off. Jobs may be nil.
	Jobs func(units []string)
	// Runs may be nil. Then only the runs that systemd remembers are known.
	Runs Runs
	// LastWorked is when the service last worked before this term, on any machine. It is zero if that is unknown.
	LastWorked time.Time
}

// Advice is a sentence about a unit, such as a timer or its job.
type Advice struct {
	Kind AdviceKind
	Unit string
	// Fact says what has happened, without the remedy.
	Fact string
	// Job is the service that an operator may have to start, or empty.
	Job string
}

// AdviceKind says what an Advice is about.
type AdviceKind int

// These are the kinds of advice.
const (
	JobFailed     AdviceKind = iota // the last run of a job has failed
	JobSkipped                      // a job fell due while the master changed
	TimerDiffers                    // a timer does not behave as it would outside the cluster
	SystemdSlow                     // systemd was slow to accept a request
	StoppedByHand                   // the stop of a unit has ended a term
)

// State says whether the units work.
type State string

// These are the states of the units.
const (
	Starting State = "starting"
	Running  State = "running"
	Down     State = "waiting"
	// DownForJob means that the daemon has ended while a job runs, which may start it again. A planned stop waits for
	// that job.
	DownForJob State = "waiting for a job"
)

// Public returns the value for admin.Workload.State.
func (s State) Public() string {
	if s == DownForJob {
		return string(Down)
	}
	return string(s)
}

// Scope selects the units that [Driver.Stop] stops.
type Scope int

const (
	// Processes is like All, but skips mounts, targets, and oneshot units that have exited. Use it shortly before a
	// kill, because the kill would interrupt an unmount or the ExecStop= of a oneshot unit.
	Processes Scope = iota
	// All selects all units and their pending starts.
	All
	// Leftovers selects the units that are still active after a kill.
	Leftovers
)

// ErrMounted is wrapped by the error of [Driver.Stop] if a file system may still be mounted.
var ErrMounted = errors.New("a file system may still be mounted")
