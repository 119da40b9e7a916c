package work

import (
	"cmp"
	"errors"
	"sync/atomic"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/instance/internal/async"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/host/boottime"
	"github.com/interlok-ha/interlok-ha/internal/service/workload"
)

// runner runs the user's command or function while this instance is master (from Open to Stop) and its lease
// is valid. All its actions go through one queue, so they never overlap.
type runner struct {
	async.Queue
	cfg        *Config
	supervisor *workload.Supervisor
	now        func() time.Duration
	task       task

	guard    atomic.Pointer[election.Guard]
	state    atomic.Value // holds a string, the value for admin.Workload.State
	restarts atomic.Int64
	exit     atomic.Pointer[admin.Exit]
	isClean  atomic.Bool // whether that exit was without an error
	leaving  atomic.Bool // whether this instance is leaving the cluster, so that no work may start any more

	// The fields below need no lock, because only the queue's functions use them, one at a time.
	shouldRun   bool // whether the command or function should run: true after Open, false after Stop
	awaitsLease bool // whether a start waits for the next renewal of the permission to work
	running     bool
	began       time.Duration // when the command or function was last started
	epoch       uint64
	timer       *time.Timer // starts the command or function again after a pause
}

// task is the kind of work that a runner runs: a command or a function.
type task interface {
	// begin starts the command or function, and arranges for runner.ended to be called when it exits.
	begin()
	// end ends the command or function. In a planned handover it gets time to finish what it is doing.
	end(planned bool)
	// stopped is called once runner.Stop has taken effect and the command or function is no longer running.
	stopped()
	// String returns the name of the task in log messages: command or work.
	String() string
}

func newRunner(cfg *Config, sup *workload.Supervisor, t task) *runner {
	return &runner{cfg: cfg, supervisor: sup, now: boottime.Now, task: t}
}

// Open starts the command or function in the background, because this instance has become master.
func (r *runner) Open(epoch uint64) {
	r.Post(func() {
		r.shouldRun = true
		r.epoch = epoch
		r.start()
	})
}

// Guard stores the permission to work. If a start has waited for a renewal of that permission, Guard starts the work.
func (r *runner) Guard(g election.Guard) {
	if was := r.guard.Swap(&g); was != nil && g.Until > was.Until {
		r.Post(func() {
			if r.awaitsLease {
				r.start()
			}
		})
	}
}

// Stop ends the command or function in the background. Config.Stopped is called once it no longer runs.
func (r *runner) Stop(planned bool) {
	r.Post(func() {
		// Ending.Begin marks the start of the shutdown. The instance has called it already, but a restart of the
		// command or function may have called Ending.Finish since.
		r.cfg.Ending.Begin()
		r.shouldRun = false
		if r.timer != nil {
			r.timer.Stop()
		}

		if !r.running {
			r.setState("stopped")
			r.task.stopped()
			return
		}

		r.setState("stopping")
		r.task.end(planned)
	})
}

// forbidStarts prevents all future starts of the command or function, and waits for a start that is in progress. It
// returns false if that wait times out.
func (r *runner) forbidStarts() bool {
	r.leaving.Store(true)
	return async.Within(r.Post(func() {}), abandonTimeout)
}

func (r *runner) setState(state string) { r.state.Store(state) }

// start starts the user's command or function, unless it is running or no longer wanted. If the lease has
// expired, the start waits for the next renewal.
func (r *runner) start() {
	if !r.shouldRun || r.running || r.leaving.Load() {
		return
	}

	if r.cfg.AwaitAddresses != nil {
		r.cfg.AwaitAddresses()
	}
	r.awaitsLease = !r.guard.Load().Open(r.now())
	if r.awaitsLease {
		return
	}

	r.running = true
	r.began = r.now()
	r.setState("running")
	r.cfg.Health.Work(true)
	r.task.begin()
}

// ExitReporter is work that can exit, which is a command or a function.
type ExitReporter interface {
	// ExitedCleanly reports whether the last exit was without an error.
	ExitedCleanly() bool
}

var _, _ ExitReporter = (*Command)(nil), (*function)(nil)

// ExitedCleanly implements [ExitReporter].
func (r *runner) ExitedCleanly() bool { return r.isClean.Load() }

// ended handles the exit of the command or function. The restart policy decides what follows: a restart, a
// handover, or the shutdown of this instance. In the last case, the instance returns workErr if it is not nil.
func (r *runner) ended(result workload.Result, detail string, workErr error) {
	r.running = false
	r.setState("stopped")
	hasCodeZero := result.Err == nil && result.Signal == 0 && result.Code == 0
	r.isClean.Store(hasCodeZero && result.Cause != workload.CauseExpired)
	r.exit.Store(&admin.Exit{Time: admin.Time{Time: time.Now()}, Result: detail})

	r.cfg.Health.Work(false)
	r.cfg.Exited()
	r.cfg.Publish(admin.EventWorkloadExited, "", detail)

	if !r.shouldRun {
		r.task.stopped()
		return
	}

	switch d := r.decideAfterExit(result); d.Action {
	case workload.ActionRestart:
		r.cfg.Log.Warn().Str("result", detail).Stringer("after", d.After).
			Msgf("The %v ended; starting it again", r.task)
		r.restarts.Add(1)
		r.setState("waiting")
		r.timer = time.AfterFunc(d.After, func() { r.Post(r.start) })
	case workload.ActionResign:
		what := "fails too often"
		reason := "the " + r.task.String() + " fails too often"
		if errors.Is(result.Err, errStartFailed) {
			what = "has failed to start"
			reason = result.Err.Error()
		} else if r.cfg.Units != nil && result.Err != nil { // the error names the unit
			reason = result.Err.Error()
		}

		r.cfg.Log.Error().Str("result", detail).Msgf("The %v %s; giving mastership up", r.task, what)
		r.cfg.Tell(election.Handover{
			NoClaimFor: d.NoClaimFor,
			Reason:     reason,
			Cause:      election.CauseWorkload,
		})
	case workload.ActionGoodbye:
		r.cfg.Log.Info().Str("result", detail).Msgf("The %v has ended; leaving the cluster", r.task)
		// Report a failure as the cause of this term's end. Otherwise it would pass for a planned stop, and neither the
		// failback nor the problem "flapping" would count it.
		if r.hasFailed(result) {
			r.cfg.Tell(election.Stop{Cause: election.CauseWorkload})
		}
		r.cfg.Quit(d.Code, workErr)
	case workload.ActionNone:
		r.restartStopped(result)
	}
}

// hasFailed reports whether an exit is a failure of the service. That includes a command that exits with 0 within
// failover.workload.restart.window, as a start script does that puts its daemon into the background.
func (r *runner) hasFailed(result workload.Result) bool {
	return result.Failed() || (len(r.cfg.Command) > 0 && r.now()-r.began < r.cfg.Settings.Workload.Window)
}

// restartStopped restarts a command or function that this instance stopped, because the fencing token changed
// or the lease expired. Before the restart, it stores the last run's progress reports in the cache.
func (r *runner) restartStopped(result workload.Result) {
	switch result.Cause {
	case workload.CauseKilled: // the caller of Kill decides what happens next
		return
	case workload.CauseExpired:
		r.cfg.Log.Warn().
			Msgf("The %v ended because mastership was not renewed in time; "+
				"it starts again if mastership is renewed", r.task)
	}

	go func() {
		r.cfg.Flush()
		r.Post(func() {
			if r.shouldRun && !r.running {
				r.cfg.Ending.Finish()
				r.start()
			}
		})
	}()
}

// status returns the state of the command or function for the API.
func (r *runner) status(command []string, pid int) *admin.Workload {
	state, _ := r.state.Load().(string)
	return &admin.Workload{
		Command:  command,
		State:    cmp.Or(state, "stopped"),
		PID:      pid,
		Restarts: int(r.restarts.Load()),
		LastExit: r.exit.Load(),
	}
}
