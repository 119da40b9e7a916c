// Package unitwork is the extension for systemd units. It runs the units as the master's service, lets a handover wait
// for the jobs of their timers, and words the findings about both. Start reading at [Work].
package unitwork

import (
	"context"
	"errors"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/rs/zerolog"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/instance/internal/async"
	"github.com/interlok-ha/interlok-ha/instance/internal/work"
	"github.com/interlok-ha/interlok-ha/internal/advice/finding"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/host/boottime"
	"github.com/interlok-ha/interlok-ha/internal/service/units"
	"github.com/interlok-ha/interlok-ha/internal/service/workload"
)

const (
	// minStopTime is the least time that units get to stop after the keeper has killed their processes.
	minStopTime = 10 * time.Second
	// unmountPause is the time between two attempts to unmount a file system that is in use.
	unmountPause = time.Second
	// lastJobTime is how long the job of a timer may still run once the units have to stop.
	lastJobTime = time.Second
)

// Config holds what the units need from their instance.
type Config struct {
	Settings *config.Settings
	Target   shell.Target          // the cluster on which advised commands act
	Install  *finding.Installation // where advised settings are changed
	Log      zerolog.Logger

	Driver units.Driver    // nil unless the service consists of units
	Cgroup workload.Cgroup // the control group in which the units run

	Tell          func(election.Input) // passes an input to the election
	Record        func(what string)    // adds an event to the history
	InMaintenance func() bool          // reports whether the cluster is in maintenance
	LastWorked    func() time.Time     // returns when the service last worked before this term, or zero
	// IsUnusable reports whether clients cannot use the service for a reason other than the state of its units.
	IsUnusable func() bool
}

// command is what the units need of the [work.Command] that runs their gate.
type command interface {
	Post(func()) <-chan struct{}
	ActiveProcess() work.Process
	CountRestart(worksOn bool) (isTooOften bool)
	AwaitsRestart() (result string, waits bool)
}

// Work runs systemd units as the work of a [work.Command]. COMMAND is then a small process, the gate: no unit can start
// unless the gate runs. The keeper ends the units' processes as it ends those of any COMMAND, and Work does everything
// that needs systemd.
//
// An instance without units has a Work too, because it still reports the jobs that an earlier run has cut off, and
// passes on what its peers report.
type Work struct {
	cfg     Config
	command command // nil unless the service consists of units
	jobs    *Jobs

	// stopHolding ends the wait of HoldStop, and is nil if there is none. Only the queue of command uses it.
	stopHolding func()

	calls   async.Queue  // runs all calls of Config.Driver, one at a time
	pending atomic.Int32 // number of functions that are queued or running in calls

	state   atomic.Pointer[unitState] // nil outside a term
	failure atomic.Pointer[string]    // why the units are not stopped or cannot start, or nil

	awaitsJobs atomic.Bool // whether a planned stop waits for the jobs of timers
	crashLoop  atomic.Bool // whether a unit has failed too often in this run
	inTerm     atomic.Bool // whether this instance will start the units again if they end
	// wasStoppedByHand is true if `systemctl stop` has ended the last run.
	wasStoppedByHand atomic.Bool

	epoch        uint64                         // epoch of the last run; only the functions in calls use it
	acknowledged atomic.Pointer[[]units.Advice] // the advice that an operator has seen, or nil
}

// New reads what the state directory says about the jobs of timers. It starts nothing.
func New(cfg Config) *Work { return &Work{cfg: cfg, jobs: OpenJobs(cfg.Settings.StateDir, cfg.Record)} }

// Attach implements [work.Units].
func (u *Work) Attach(c *work.Command) { u.command = c }

// unitState is the common state of the units, with a sentence about their problem if they have one.
type unitState struct {
	units.State
	why string
}

// post queues a function that calls systemd, and counts it as pending until it has returned.
func (u *Work) post(f func()) {
	u.pending.Add(1)
	u.calls.Post(func() {
		defer u.pending.Add(-1)
		f()
	})
}

// Busy reports whether the units are running or being stopped. Processes in their cgroup must not be killed then,
// because they may belong to an ExecStop=.
func (u *Work) Busy() bool { return u.pending.Load() > 0 }

// Maintain stops the units that are active outside a term, for example a file system that was mounted by hand.
func (u *Work) Maintain() {
	if !u.Busy() {
		u.post(func() { _ = u.stopLeftovers() }) // the error is reported as a problem
	}
}

// EndTerm informs the driver of the units that this master's term has ended. The next stop then includes the systemd
// timers, which stay active if the units are only restarted within a term.
func (u *Work) EndTerm() {
	if u.inTerm.Swap(false) {
		u.post(u.cfg.Driver.EndTerm)
	}
}

// stopLeftovers stops the units that are still active after the keeper's kill. If that fails, this instance does not
// become master until a later call has succeeded.
func (u *Work) stopLeftovers() error {
	s := u.cfg.Settings
	patience := max(s.Workload.StopTimeout, minStopTime)
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()

	err := u.cfg.Driver.Stop(ctx, units.Leftovers)
	if err == nil {
		u.failure.Store(nil)
		return nil
	}
	u.failure.Store(new(err.Error()))

	pause := 3 * max(time.Second, s.Every()) // Command.Maintain renews this pause before it ends.
	if ctx.Err() != nil {
		pause += patience
	}
	u.cfg.Tell(election.Handover{NoClaimFor: pause, Reason: err.Error(), Cause: election.CauseWorkload})
	return err
}

// RefineState returns the state of the work for the API, given that of COMMAND. COMMAND is only a helper, so the state
// of the units counts while COMMAND runs, and while a stop waits for the jobs of timers.
func (u *Work) RefineState(state string) string {
	if state != "running" && !u.awaitsJobs.Load() {
		return state
	}
	if s := u.state.Load(); s != nil {
		return s.Public()
	}
	return string(units.Starting)
}

// Launch starts a keeper by calling start. The keeper's COMMAND is the gate, a small process without which no unit can
// start. Launch adapts cfg to that, and returns a unitRun that also runs the units.
func (u *Work) Launch(cfg workload.Config, start func(workload.Config) (work.Process, error)) (work.Process, error) {
	// The gate process runs the binary of this process, even if an upgrade has replaced its file.
	cfg.Command = append([]string{"/proc/self/exe"}, cfg.Command[1:]...)
	// The gate ignores this signal, and stays open until the units have stopped.
	cfg.StopSignal = "USR1"
	cfg.StopMain = true
	cfg.Cleanup = u.cfg.Driver.Cleanup()

	keeper, err := start(cfg)
	if err != nil {
		return nil, err
	}

	r := &unitRun{Process: keeper, Work: u, done: make(chan struct{})}
	r.finish = sync.OnceFunc(func() { close(r.done) })
	r.untilExit, r.noteExit = context.WithCancel(context.Background())
	r.untilUnitsStop, r.beginUnitsStop = context.WithCancel(r.untilExit)
	r.untilHurry, r.hurry = context.WithCancel(r.untilExit)
	r.untilStopRequest, r.requestStop = context.WithCancel(r.untilUnitsStop)

	go func() {
		<-keeper.Done()
		r.noteExit()

		// Once Begin was called, the method run finishes, after it has stopped the units.
		if !r.begun.Load() {
			r.finish()
		}
	}()
	return r, nil
}

// unitRun is one run of the systemd units. It wraps the keeper of the gate, the process without which no unit can
// start. It is done only when the units are stopped.
type unitRun struct {
	work.Process
	*Work

	// Each context is followed by the function that ends it.
	untilExit        context.Context // ends when the keeper exits
	noteExit         func()
	untilUnitsStop   context.Context // ends when the units have to stop
	beginUnitsStop   func()
	untilHurry       context.Context // ends when there is no time for a planned stop
	hurry            func()
	untilStopRequest context.Context // ends when a stop is requested, which may still wait for jobs
	requestStop      func()

	jobTimeUsed   atomic.Int64 // jobTimeUsed is how much of the job timeout has passed, in nanoseconds.
	hasLoggedJobs atomic.Bool  // The log has named the jobs for which the present stop waits.

	begun      atomic.Bool                     // whether Begin was called
	lastWorked time.Time                       // when the service last worked before this term, or zero
	outcome    atomic.Pointer[workload.Result] // set if the units have failed or ended by themselves
	done       chan struct{}
	finish     func() // closes done
}

// Begin orders the keeper to start the gate process, and runs the units in the background once that has happened.
func (r *unitRun) Begin(epoch uint64, until time.Duration) bool {
	r.begun.Store(true)
	r.crashLoop.Store(false)
	r.wasStoppedByHand.Store(false)
	r.inTerm.Store(true)
	r.lastWorked = r.cfg.LastWorked()

	r.post(func() {
		if epoch != r.epoch { // another master may have worked in between
			r.epoch = epoch
			r.cfg.Driver.EndTerm()
		}
		r.run()
	})

	return r.Process.Begin(epoch, until)
}

// Stop begins the stop of the units. grace is the time until they are killed. A planned stop first waits for the jobs
// of timers. If grace is less than the stop timeout, or hurry was called, the units are stopped at once.
func (r *unitRun) Stop(grace time.Duration) {
	if grace < r.cfg.Settings.Workload.StopTimeout || r.untilHurry.Err() != nil {
		r.hurry()
		defer r.beginUnitsStop()
	} else if r.begun.Load() {
		// Give the keeper the latest possible deadline. startStopTimeout brings it forward once the jobs have ended.
		grace += r.cfg.Settings.JobLimit() + r.acceptLimit()
	}

	r.Process.Stop(grace)
	r.requestStop()
}

func (r *unitRun) Done() <-chan struct{} { return r.done }

// Result returns the outcome of the units if they have failed or ended by themselves, and otherwise that of the keeper.
func (r *unitRun) Result() workload.Result {
	if outcome := r.outcome.Load(); outcome != nil {
		result := *outcome
		result.TimedOut = r.Process.Result().TimedOut
		return result
	}
	return r.Process.Result()
}

// LastEcho returns when the keeper last answered. After the keeper's exit it returns the present time, because the
// keeper would otherwise seem to hang while the units are being stopped.
func (r *unitRun) LastEcho() time.Duration {
	if r.untilExit.Err() != nil {
		return boottime.Now()
	}
	return r.Process.LastEcho()
}

// run runs the units and then stops them. Once the keeper has exited, it stops the units that are still active.
func (r *unitRun) run() {
	defer r.finish()
	if async.Poll(r.untilStopRequest, time.Millisecond, r.gateIsOpen) {
		var waiting sync.WaitGroup
		waiting.Go(r.stopUnitsAfterJobs)

		r.runUnits()
		r.beginUnitsStop()
		waiting.Wait()

		r.finishJobs()
		r.startStopTimeout()

		// In a hurry, skip mounts and oneshot units, because the kill that follows would interrupt their stop.
		scope := units.All
		if r.untilHurry.Err() != nil {
			scope = units.Processes
		}
		// systemd may not answer for a moment. If the stop keeps failing, stopLeftovers tries it again below.
		async.Poll(r.untilExit, 100*time.Millisecond, func() bool {
			return r.cfg.Driver.Stop(r.untilExit, scope) == nil || r.cfg.Cgroup.Empty()
		})
	}

	// End the gate process, and wait for the keeper to exit.
	r.Signal(syscall.SIGTERM)
	<-r.untilExit.Done()
	r.jobs.endRun()
	r.state.Store(&unitState{State: "stopping"})

	if r.cfg.Driver.Cleanup() == nil { // nothing is left that a successor would have to wait for
		r.state.Store(nil)
		r.finish()
	}

	// Retry while a file system is still mounted. Until this run is done, the instance neither resigns nor becomes a
	// slave. So a successor waits for this instance, or fences it.
	for errors.Is(r.stopLeftovers(), units.ErrMounted) {
		time.Sleep(unmountPause)
	}
	r.state.Store(nil)
}

// finishJobs prevents further jobs from starting, and records which jobs are cut off. The stop timeout of the units
// begins afterwards.
func (r *unitRun) finishJobs() {
	// If the term has ended, inform the driver now. The call that Work.EndTerm has queued would only follow this run.
	if !r.inTerm.Load() {
		r.cfg.Driver.EndTerm()
	}

	timeout := r.cfg.Settings.Workload.StopTimeout
	ctx, cancel := context.WithTimeout(r.untilHurry, min(timeout, lastJobTime))
	defer cancel()
	r.cfg.Driver.FinishJobs(ctx)
}

// acceptLimit returns how much longer a stop may take if systemd is slow to accept it. With a stop timeout of zero, the
// user has asked for an immediate kill.
func (r *unitRun) acceptLimit() time.Duration {
	if r.cfg.Settings.Workload.StopTimeout == 0 {
		return 0
	}
	return units.AcceptLimit
}

// startStopTimeout makes the keeper kill the units when the stop timeout is over. Time in which systemd has not
// accepted a request does not count, because the unit has had no signal yet.
//
// The keeper can bring a kill forward, but never postpones it. So it first gets the latest possible deadline, and is
// ordered to kill when the timeout has really passed. The earlier deadline of a lost lease stays in force.
func (r *unitRun) startStopTimeout() {
	timeout := r.cfg.Settings.Workload.StopTimeout
	r.Process.Stop(timeout + r.acceptLimit())

	began := time.Now()
	waited := r.cfg.Driver.Waited()
	isOver := func() bool { return time.Since(began) >= timeout+r.cfg.Driver.Waited()-waited }
	go func() {
		if async.Poll(r.untilExit, 10*time.Millisecond, isOver) {
			r.Process.Stop(0)
		}
	}()
}

// gateIsOpen reports whether the gate process runs and has created its file, so that the units can start.
func (r *unitRun) gateIsOpen() bool {
	select {
	case <-r.Started():
		_, err := os.Lstat(r.cfg.Cgroup.Gate)
		return err == nil
	default:
		return false
	}
}

// runUnits runs the units until they have to stop. If they fail or end before that, it records the outcome.
func (r *unitRun) runUnits() {
	err := r.cfg.Driver.Run(r.untilUnitsStop, units.Observer{
		Hold:    r.cfg.InMaintenance,
		Changed: func(state units.State, why string) { r.state.Store(&unitState{state, why}) },
		Crashed: r.unitCrashed,
		Jobs:    r.jobs.setRunning,
		Runs:    r.jobs,

		StoppedByHand: r.stoppedByHand,
		LastWorked:    r.lastWorked,
	})

	if r.untilUnitsStop.Err() != nil {
		r.state.Store(&unitState{State: "stopping"})
		return
	}

	outcome := workload.Result{Cause: workload.CauseExited, Err: err}
	if err != nil {
		outcome.Code = 1
	}
	r.outcome.Store(&outcome)
}

// unitCrashed is called when systemd restarts a unit that has failed. That counts towards the restart limit like a
// restart of COMMAND. Beyond the limit this master hands over, except during maintenance.
func (u *Work) unitCrashed(unit string) {
	u.command.Post(func() {
		u.cfg.Log.Warn().Str("unit", unit).Msg("The unit has failed; systemd starts it again")
		if !u.command.CountRestart(u.awaitsJobs.Load()) {
			return
		}

		u.crashLoop.Store(true)
		u.cfg.Log.Error().Str("unit", unit).Msg("The unit fails too often; giving mastership up")
		u.cfg.Tell(election.Handover{
			NoClaimFor: u.cfg.Settings.Workload.Window,
			Reason:     unit + " fails too often",
			Cause:      election.CauseWorkload,
		})
	})
}
