// Package flowapi is the protocol between the engine of workflows, which is a part of each instance, and the programs
// that define them. Package flow calls an [Engine] directly or over the socket, and the Python package sends the same
// types as JSON. docs/reference/workflows.md describes it for other languages.
//
// The engine decides everything: what runs when, what is retried, and what is given up. A program only calls its
// functions, and reports their results.
package flowapi

import (
	"context"
	"encoding/json"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// MaxValue is the greatest size of an input or a result as JSON, in bytes.
const MaxValue = 256 << 10

// MaxError is the greatest size of an error's text, in bytes. A longer one is cut.
const MaxError = 4 << 10

// MaxBranches is the greatest number of branches in one call of Map or All. The digests of that many items still fit
// into the result of a step.
const MaxBranches = 10_000

// Engine stores the runs of workflows, and passes them to programs. It is safe for concurrent use.
type Engine interface {
	// Start returns once the run is committed. It does nothing else if the run exists.
	Start(ctx context.Context, r Run) error
	// Send returns once the signal is committed. It works on every instance.
	Send(ctx context.Context, s Signal) error
	// Wait returns the state of a run, once it has ended or ctx has.
	Wait(ctx context.Context, r Run) (Outcome, error)
	// Work calls send for each task, until ctx or the term ends. The attempts that have not ended by then count as
	// interrupted. It may be called before the term begins.
	Work(ctx context.Context, w Work, send func(Task) error) error
	// Report records the progress of an attempt, and returns once that is committed. It can be repeated.
	Report(ctx context.Context, r Report) (Answer, error)
}

// Run names a run of a workflow. Only Start reads the input.
type Run struct {
	Workflow string          `json:"workflow"`
	ID       string          `json:"id"`
	Input    json.RawMessage `json:"input,omitempty"`
	// Form is "given", "typed" or "objects" if Python reads the input by its annotation. The default is "given".
	Form string `json:"form,omitempty"`
	// Forward lets an instance that is not master forward the start to the master.
	Forward bool `json:"forward,omitempty"`
	// Child says that the id is the idempotency key of a step. That step's run receives the end of this run as a
	// signal, whose name is the last part of the key.
	Child bool `json:"child,omitempty"`
	// OrderKey makes the run wait until the earlier runs of its workflow with that key have ended.
	OrderKey string `json:"orderKey,omitempty"`
	// Compare requests an error of the kind [admin.KindDiffers] if the run exists with another input. It has no effect
	// on a child. On a route it is [CompareHeader].
	Compare bool `json:"-"`
}

// A start with the header CompareHeader and the value CompareInput sets Run.Compare.
const (
	CompareHeader = "Interlok-Compare"
	CompareInput  = "input"
)

// Signal is an event for a run. Of the signals with the same name and key, only the first counts.
type Signal struct {
	Workflow string          `json:"workflow"`
	ID       string          `json:"id"`
	Name     string          `json:"name"`
	Key      string          `json:"key"`
	Value    json.RawMessage `json:"value,omitempty"`
	Form     string          `json:"form,omitempty"` // the form of the value, as in a Run
}

// The states of a run.
const (
	Running   = admin.MessageRunning   // it has not ended; it may be waiting for its turn, or for a time
	Done      = admin.MessageDone      // its function has returned a result
	Failed    = admin.MessageFailed    // its function has returned a permanent error
	GivenUp   = admin.MessageGivenUp   // it cannot go on until somebody retries it
	Cancelled = admin.MessageCancelled // somebody has ended it
)

// Outcome is the state of a run or a step, with its result or error.
type Outcome struct {
	State  string          `json:"state"`
	Result json.RawMessage `json:"result,omitempty"`
	Error  string          `json:"error,omitempty"`
	Signal string          `json:"signal,omitempty"` // the signal that has ended a sleep, as NAME#n
	// Repeat says that the step's result could not be stored, and that the step runs again if the code needs it.
	Repeat bool `json:"repeat,omitempty"`
	Call
}

// Call describes the call of a step. The engine only stores it, so that a program can compare it with a later call.
type Call struct {
	Function string `json:"function,omitempty"`
	Digest   string `json:"digest,omitempty"`  // the digest of the arguments
	Item     string `json:"item,omitempty"`    // identifies an argument that comes from a list in the run's data
	Process  string `json:"process,omitempty"` // identifies the process that has made the call
	Varies   bool   `json:"varies,omitempty"`  // the arguments of this step do not identify its calls
	Form     string `json:"form,omitempty"`    // the form of the result, which is plain JSON without one
}

// Work lists the workflows that a program defines.
type Work struct {
	Workflows []Workflow `json:"workflows"`
	// WantsGivenUp requests the tasks of the type TaskGivenUp. On a route it is [TasksHeader].
	WantsGivenUp bool `json:"-"`
}

// TasksHeader is the header by which a program requests a further type of task.
const TasksHeader = "Interlok-Tasks"

// Workflow has the settings of a workflow. A zero stands for the default.
type Workflow struct {
	Name        string `json:"name"`
	Concurrency int    `json:"concurrency,omitempty"`
	Retry
	// Cron and Zone are the schedule. Each run of it has its due time as id and as input.
	Cron string `json:"cron,omitempty"`
	Zone string `json:"zone,omitempty"`
	// SkipMissed leaves out a due time once it is a minute old, or the next one has come.
	SkipMissed bool `json:"skipMissed,omitempty"`
	// Ordered says that each run should have an order key, so that the engine can count those without one. A request
	// may also say that with [OrderedHeader].
	Ordered bool `json:"ordered,omitempty"`
}

// Retry says how often a step is tried, and how long the first pause between two tries is.
type Retry struct {
	Attempts  int   `json:"attempts,omitempty"`
	BackoffMs int64 `json:"backoffMs,omitempty"`
	// Policy is for the options of package flow, which sends it as a part of each [Report].
	Policy Policy `json:"-"`
}

// Policy says how time, failure and a cancel affect a step.
type Policy struct {
	// TimeoutMs is how long a try may take. The program enforces it, and the engine reports a step that exceeds it.
	TimeoutMs int64 `json:"timeoutMs,omitempty"`
	// RaiseExhausted makes the error of the last try permanent, so that the run is not given up.
	RaiseExhausted bool `json:"raiseExhausted,omitempty"`
	// RaiseCancelled makes the run go on after a cancel. Its steps and waits then fail with [record.RunCancelled].
	RaiseCancelled bool `json:"raiseCancelled,omitempty"`
	// Compensation exempts the step from RaiseCancelled.
	Compensation bool `json:"compensation,omitempty"`
}

// The types of a Task.
const (
	TaskReady  = "ready"  // the first task: the workflows are accepted; its Attempt is for OpLeave
	TaskRun    = "run"    // call the function of a workflow
	TaskCancel = "cancel" // the run of this attempt was cancelled
	TaskWake   = "wake"   // repeat the report of a step that is parked
	TaskDrain  = "drain"  // a handover waits for the steps in progress, so none may wait for another run
	// TaskGivenUp says that the engine has given a run up, so that the program can log it. OpGiveUp causes none.
	TaskGivenUp = "given-up"
)

// Task is what the engine requests of a program.
type Task struct {
	Type     string          `json:"type"`
	Attempt  string          `json:"attempt,omitempty"` // identifies this call of the function in reports
	Workflow string          `json:"workflow,omitempty"`
	ID       string          `json:"id,omitempty"`
	Input    json.RawMessage `json:"input,omitempty"`
	Form     string          `json:"form,omitempty"` // the form of the input, which is plain JSON without one

	// Steps has the steps that are done, or have failed permanently. The n-th call of a step is NAME#n.
	Steps map[string]Outcome `json:"steps,omitempty"`
	// Timeouts describes those waits in Steps that have timed out, and that no later step of their branch has followed.
	// A program whose code has changed may withdraw these outcomes with Report.Reopens.
	Timeouts map[string]Wait `json:"timeouts,omitempty"`
	// Tried has the last call of each step that has begun and has no outcome. Such a step may already have used its
	// idempotency key.
	Tried map[string]Call `json:"tried,omitempty"`
	// Begun is the step that began last, such as a refund. It is set only after a permanent error.
	// Parallel steps wait until the function has reached it, because they may have been skipped for that error.
	Begun string `json:"begun,omitempty"`

	Step  string `json:"step,omitempty"`  // for TaskWake
	Error string `json:"error,omitempty"` // for TaskGivenUp

	// Code is the Report.Code of the program that last began a step of this run, if that is known.
	Code string `json:"code,omitempty"`
	// ByPosition says that the arguments of calls are not compared with the recorded ones.
	ByPosition bool `json:"byPosition,omitempty"`
	// AnySleep says that the program must not refuse a sleep for outlasting an enclosing deadline.
	AnySleep bool `json:"anySleep,omitempty"`
	// Replacements has the later signals that may replace one whose value does not fit; see [MisfitReason] and OpSkip.
	Replacements map[string][]Outcome `json:"replacements,omitempty"`
}

// The types of a Report. Without a step, OpComplete and OpFail are about the workflow's function, and end the attempt.
const (
	OpBegin    = "begin"    // a step is about to run
	OpComplete = "complete" // it has returned a result
	OpFail     = "fail"     // it has returned an error
	OpSleep    = "sleep"    // the run waits for Report.Ms, or for one of Report.Signals
	OpSkip     = "skip"     // a wait receives Report.Signals[1] in place of Signals[0], or else is given up with Error
	OpIdle     = "idle"     // like OpSuspend, because every branch is waiting
	OpSuspend  = "suspend"  // the function has returned early, and is to be called again; ends the attempt
	OpGiveUp   = "give-up"  // the code does not fit the run; ends the attempt
	OpLeave    = "leave"    // the program is stopping; only its attempts in progress go on
)

// Report is the progress of an attempt.
type Report struct {
	Attempt   string          `json:"attempt"`
	Op        string          `json:"op"`
	Step      string          `json:"step,omitempty"` // NAME#n
	Result    json.RawMessage `json:"result,omitempty"`
	Error     string          `json:"error,omitempty"`
	Permanent bool            `json:"permanent,omitempty"` // with OpBegin and OpSleep: a parallel step was skipped
	Ms        int64           `json:"ms,omitempty"`        // With OpFail, the next try waits at least this long.
	Signals   []string        `json:"signals,omitempty"`   // each as NAME#n
	Retry                     // for OpFail: overrides the settings of the workflow

	Code string `json:"code,omitempty"` // a fingerprint of the program
	Call
	Policy

	// Reopens names waits of Task.Timeouts whose outcomes no longer count, because the step of this OpBegin or OpSleep
	// now comes before them or replaces them.
	Reopens []string `json:"reopens,omitempty"`
}

// Answer is the answer to a Report.
type Answer struct {
	// Proceed is false if the function has to return without beginning another step, and then report OpSuspend.
	Proceed bool `json:"proceed"`
	// Key is the idempotency key of the step that may begin.
	Key string `json:"key,omitempty"`
	// Parked says that only this branch cannot proceed. It waits for TaskWake, until all branches are parked.
	Parked bool `json:"parked,omitempty"`
	// LingerMs is how long the attempt may still wait once all branches are parked. That spares the next attempt a long
	// replay.
	LingerMs int64 `json:"lingerMs,omitempty"`
	// Outcome is set if a signal has ended the sleep, or if the engine has made the step fail permanently.
	Outcome Outcome `json:"outcome,omitzero"`
}

// AnyCode is a Task.Code that fits every program.
const AnyCode = "*"
