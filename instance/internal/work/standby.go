package work

import (
	"context"
	"strings"
	"sync/atomic"
	"time"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/instance/internal/async"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminserver"
	"github.com/interlok-ha/interlok-ha/internal/admin/apierror"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
	"github.com/interlok-ha/interlok-ha/internal/service/workload"
)

// Maintain does the periodic upkeep of COMMAND. While this instance is eligible to become master, Maintain also keeps a
// helper process ready to start COMMAND.
func (w *Command) Maintain(why announce.Reasons) {
	w.Post(func() {
		// While COMMAND is not meant to run here, end any processes in its cgroup and any of its units that run all the
		// same.
		if !w.running && w.cfg.Settings.Workload.Standby != config.StandbyWarm && !w.units.Busy() {
			if w.cfg.Cgroup.End() {
				w.cfg.Log.Warn().Str("cgroup", w.cfg.Cgroup.Dir).
					Msg("Killed processes that ran in the command's cgroup, " +
						"because the command may run only on the master")
			}
			w.units.Maintain()
		}

		w.cannotBeMaster = why.Has(announce.ReasonWitness | announce.ReasonMirror | announce.ReasonDrained)
		if w.cannotBeMaster {
			w.stopStandbyKeeper()
		} else {
			w.startStandbyKeeper()
		}

		w.lookForProgram()

		// Retry a failed write of the token file. A slave does so too, because it is not ready until the write
		// succeeds.
		if w.tokenLate.Load() && (w.tokenWritten == nil || async.Within(w.tokenWritten, 0)) {
			w.writeToken()
		}
	})
}

// programSearch is the periodic check that the program is still there. It runs in the background, because a
// directory on a network disk may not answer.
type programSearch struct {
	find    func() error
	missing atomic.Bool // whether the last search has failed, or is taking too long

	// Only functions in runner.Queue use the fields below.
	queue async.Queue
	done  <-chan struct{} // closed when the last search has ended; nil before the first
	began time.Duration
}

// lookForProgram checks whether the program that a keeper waits to start has been removed, or is no longer executable.
// A search that takes longer than startTimeout counts as failed. No check is made for systemd units, or with warm
// standby, where the program runs already.
func (w *Command) lookForProgram() {
	s := &w.program
	cold := w.standbyRun.Load() != nil && w.cfg.Settings.Workload.Standby != config.StandbyWarm
	switch {
	case !cold || w.cfg.Units != nil:
		s.missing.Store(false)
	case s.done == nil || async.Within(s.done, 0):
		s.began = w.now()
		s.done = s.queue.Post(func() { s.missing.Store(s.find() != nil) })
	case w.now()-s.began > startTimeout:
		s.missing.Store(true)
	}
}

// Idle reports whether the master's COMMAND has not called interlok-ha wait yet. If COMMAND works and has no
// process in its cgroup, Idle returns the path of that cgroup.
func (w *Command) Idle() (waitNotCalled bool, emptyCgroup string) {
	r := w.activeRun.Load()
	if r == nil || !r.mayWork.Load() {
		return r != nil, ""
	}

	if cgroup := w.cfg.Cgroup; cgroup.Dir != "" && cgroup.Gate == "" && cgroup.Empty() {
		return false, cgroup.Dir
	}
	return false, ""
}

// startStandbyKeeper starts a helper process in advance, so that COMMAND starts at once when this instance becomes
// master. With failover.workload.standby=warm that process starts COMMAND now, and COMMAND waits for
// mastership.
func (w *Command) startStandbyKeeper() {
	hasKeeper := w.standbyRun.Load() != nil || w.shouldRun || w.running
	needsNone := w.cannotBeMaster || w.leaving.Load()
	if hasKeeper || needsNone || w.now() < w.noKeeperUntil {
		return
	}

	r, err := w.launchKeeper()
	// The error is not logged, because there is another attempt when this instance becomes master, and a failure of
	// that one is logged.
	if err != nil {
		w.noKeeperUntil = w.now() + w.standbySupervisor.Next(w.now(), workload.FailedStart(err)).After
		w.standbyFailed.Store(true)
		return
	}

	w.standbyRun.Store(r)
	if r.mayWork.Load() { // with warm standby, COMMAND may still fail until it has called interlok-ha wait
		w.standbyFailed.Store(false)
	}
}

// stopStandbyKeeper stops the helper process that is waiting to start COMMAND. The periodic check (Command.Maintain)
// starts a new one if needed.
func (w *Command) stopStandbyKeeper() {
	if r := w.standbyRun.Load(); r != nil {
		r.replaced = true
		r.Stop(w.cfg.Settings.Workload.StopTimeout)
	}
}

// launchKeeper starts and returns a keeper: the helper process that runs COMMAND. The keeper starts COMMAND when
// its Begin method is called, or at once with failover.workload.standby=warm.
func (w *Command) launchKeeper() (*run, error) {
	cfg, started := w.cfg.keeperConfig()
	defer started()

	warm := w.cfg.Settings.Workload.Standby == config.StandbyWarm
	w.cfg.Port.Renew()
	term := w.termOf(0)
	if warm { // COMMAND gets the token later, from interlok-ha wait
		term.Token = ""
	}

	cfg.Command = w.cfg.Command
	cfg.Env = w.cfg.Environ
	cfg.Cgroup = w.cfg.Cgroup
	cfg.Standby = warm
	cfg.Stdin = w.cfg.Stdin
	cfg.Stdout = w.cfg.Stdout
	cfg.StopSignal = string(w.cfg.Settings.Workload.StopSignal)
	cfg.StopMain = w.cfg.Settings.Workload.StopMode == config.StopMixed

	p, err := w.units.Launch(cfg, func(cfg workload.Config) (Process, error) { return w.launch(cfg, term) })
	if err != nil {
		return nil, err
	}

	r := &run{Process: p}
	r.mayWork.Store(!warm)
	go func() {
		<-p.Done()
		w.Post(func() { w.keeperExited(r) })
	}()
	return r, nil
}

// termOf describes a term of mastership (epoch, fencing token and so on) for COMMAND's environment variables.
// Pass epoch 0 on a slave.
func (w *Command) termOf(epoch uint64) workload.Reign {
	r := w.cfg.Term(epoch)
	r.Token = w.cfg.Token(epoch) // with the epoch 0 it is a placeholder, which the keeper completes
	return r
}

// keeperExited handles the exit of a helper process. If the process was active, this counts as the end of
// COMMAND. If it was on standby, it is replaced after a pause.
func (w *Command) keeperExited(r *run) {
	result := w.resultOf(r)
	switch r {
	case w.activeRun.Load():
		w.activeRun.Store(nil)
		// Replace the token of the API's port for COMMAND, so that any remaining processes of this run cannot use the
		// API.
		w.cfg.Port.Renew()
		w.reportKill(r)

		hasStarted := r.mayWork.Load() && r.declaration().State != admin.DeclaredStarting
		switch {
		case r.replaced:
			result.Cause = workload.CauseStopped
		case !hasStarted && result.Cause == workload.CauseExited:
			// Exit code 0 counts as a failure too, because COMMAND never began to work.
			result.Code = max(result.Code, 1)
		}

		w.ended(result, result.String(), nil)
	case w.standbyRun.Load():
		w.standbyRun.Store(nil)
		d := w.standbySupervisor.Next(w.now(), result)
		w.noKeeperUntil = w.now() + d.After
		if d.Action == workload.ActionRestart {
			w.standbyFailed.Store(true)
			w.cfg.Log.Warn().Stringer("result", result).Stringer("after", d.After).
				Msg("The standby process for the command has exited; restarting it")
		}
	}
}

// Wait implements `interlok-ha wait`. It blocks until COMMAND may work, and returns the variables to add to
// COMMAND's environment. pid is the calling process, which must be COMMAND or one of its descendants. If w is
// nil, Wait refuses.
func (w *Command) Wait(ctx context.Context, pid int) (map[string]string, error) {
	var r *run
	if w != nil {
		r = w.runOf(pid)
	}
	if r == nil {
		return nil, apierror.New(admin.KindRefused,
			"only the command of this instance, and the processes that it starts, can wait for mastership",
			w.cfg.Target.Sprintf("call it in COMMAND: %s",
				shell.Interlok("run --set failover.workload.standby=warm -- COMMAND")))
	}

	r.calledWait.Store(true)
	w.standbyFailed.Store(false)

	ended := apierror.New(admin.KindRefused, "the command is being ended", "")
	select {
	case <-r.Bounded():
	case <-r.Done():
		return nil, ended
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	// Check again that this instance is master, because it may have lost mastership during the wait above.
	var env map[string]string
	decided := w.Post(func() {
		current := r == w.activeRun.Load() && w.shouldRun && !r.replaced
		if !current || !w.guard.Load().Open(w.now()) {
			return
		}

		if !r.mayWork.Swap(true) {
			w.cfg.Health.Work(true)
			w.cfg.Log.Info().Msg("The command works")
		}

		env = map[string]string{}
		for _, kv := range w.termOf(w.epoch).Environ() {
			k, v, _ := strings.Cut(kv, "=")
			env[k] = v
		}
	})

	select {
	case <-decided:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if env == nil {
		return nil, ended
	}
	return env, nil
}

// runOf returns the helper process that is an ancestor of the process pid, or nil if there is none.
func (w *Command) runOf(pid int) *run {
	if r := w.recordedRunOf(pid); r != nil {
		return r
	}
	// COMMAND may call before its keeper is stored in w.standbyRun or w.activeRun. Keepers are launched and stored by
	// functions in the queue, so wait for those and look again.
	<-w.Post(func() {})
	return w.recordedRunOf(pid)
}

// recordedRunOf is like runOf, but does not wait for a helper process that is just being launched.
func (w *Command) recordedRunOf(pid int) *run {
	for _, r := range []*run{w.standbyRun.Load(), w.activeRun.Load()} {
		if r != nil && (pid == adminserver.CommandPID || r.Runs(pid)) {
			return r
		}
	}
	return nil
}

// ReplaceKeeper replaces the keeper that waits to start COMMAND, because the listener that it has inherited is
// outdated.
func (w *Command) ReplaceKeeper() { w.Post(w.stopStandbyKeeper) }

// StandbyFails reports whether the keeper that should wait to start COMMAND has ended or could not be started,
// or whether the program is missing.
func (w *Command) StandbyFails() bool { return w.standbyFailed.Load() || w.program.missing.Load() }
