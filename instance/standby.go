package instance

import (
	"context"
	"strings"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/instance/internal/apierror"
	"github.com/interlok-ha/interlok-ha/instance/internal/async"
	"github.com/interlok-ha/interlok-ha/workload"
)

// look does the periodic upkeep of COMMAND. While this instance is
// eligible to become master, look also keeps a helper process ready to start COMMAND.
func (w *command) look(why heartbeat.Reasons) {
	w.Post(func() {
		if !w.running && w.n.s.Workload.Standby != config.StandbyWarm && w.n.o.Cgroup.End() {
			w.n.o.Log.Warn().Str("cgroup", w.n.o.Cgroup.Dir).Msg("Killed processes that ran in the command's cgroup, because the command may run only on the master")
		}
		w.barred = why.Has(heartbeat.ReasonWitness | heartbeat.ReasonMirror | heartbeat.ReasonDrained)
		if w.barred {
			w.retire()
		} else {
			w.prepare()
		}
		if w.tokenLate.Load() && (w.writes == nil || async.Within(w.writes, 0)) { // on a slave too, which is not ready until the file can be written
			w.writeToken()
		}
	})
}

// idle reports whether the master's COMMAND has not called interlok-ha wait yet. If COMMAND works and has no
// process in its cgroup, idle returns the path of that cgroup.
func (w *command) idle() (waitNotCalled bool, emptyCgroup string) {
	r := w.proc.Load()
	if r == nil || !r.works.Load() {
		return r != nil, ""
	}
	if cgroup := w.n.o.Cgroup; cgroup.Dir != "" && cgroup.Gate == "" && cgroup.Empty() {
		return false, cgroup.Dir
	}
	return false, ""
}

// prepare starts a helper process in advance, so that COMMAND starts at once when this instance becomes
// master. With failover.workload.standby=warm that process starts COMMAND now, and COMMAND waits for
// mastership.
func (w *command) prepare() {
	if w.ready.Load() != nil || w.wanted || w.running || w.barred || w.left.Load() || w.now() < w.pause {
		return
	}
	r, err := w.keeper()
	if err != nil { // not logged, because there is another attempt when this instance becomes master, and its failure is logged
		w.pause = w.now() + w.spare.Next(w.now(), workload.FailedStart(err)).After
		w.failing.Store(true)
		return
	}
	if w.ready.Store(r); r.works.Load() { // with warm standby, COMMAND may still fail until it has called interlok-ha wait
		w.failing.Store(false)
	}
}

// retire stops the helper process that is waiting to start COMMAND. The periodic check (command.look) starts
// a new one if needed.
func (w *command) retire() {
	if r := w.ready.Load(); r != nil {
		r.replaced = true
		r.Stop(w.n.s.Workload.StopTimeout)
	}
}

// keeper starts and returns a keeper: the helper process that runs COMMAND. The keeper starts COMMAND when
// its Begin method is called, or at once with failover.workload.standby=warm.
func (w *command) keeper() (*run, error) {
	n := w.n
	cfg, started := n.keeperConfig()
	defer started()
	warm := n.s.Workload.Standby == config.StandbyWarm
	w.apiToken = n.port.Renew()
	term := w.termOf(0)
	if warm { // COMMAND gets the token later, from interlok-ha wait
		term.Token = ""
	}
	cfg.Command, cfg.Env, cfg.Cgroup, cfg.Standby = n.o.Command, n.o.Environ, n.o.Cgroup, warm
	cfg.Stdin, cfg.Stdout = stdFile(n.o.Stdin), stdFile(n.o.Stdout)
	cfg.StopSignal, cfg.StopMain = string(n.s.Workload.StopSignal), n.s.Workload.StopMode == config.StopMixed
	p, err := w.launch(cfg, term)
	if err != nil {
		return nil, err
	}
	r := &run{process: p}
	r.works.Store(!warm)
	go func() {
		<-p.Done()
		w.Post(func() { w.keeperExited(r) })
	}()
	return r, nil
}

// termOf describes a term of mastership (epoch, fencing token and so on) for COMMAND's environment variables.
// Pass epoch 0 on a slave.
func (w *command) termOf(epoch uint64) workload.Reign {
	n := w.n
	return workload.Reign{
		Token: n.token(epoch), Epoch: epoch, Cluster: n.s.Cluster, Instance: n.s.Name, ID: n.id,
		Socket: n.o.SocketPath, TokenFile: w.tokenFile, URL: n.port.URL(), APIToken: w.apiToken,
	}
}

// keeperExited handles the exit of a helper process. If the process was active, this counts as the end of
// COMMAND. If it was on standby, it is replaced after a pause.
func (w *command) keeperExited(r *run) {
	result := r.Result()
	switch r {
	case w.proc.Load():
		w.proc.Store(nil)
		w.apiToken = w.n.port.Renew() // the old token is no longer valid, so remaining processes of COMMAND cannot use the API
		switch {
		case r.replaced:
			result.Cause = workload.CauseStopped
		case !r.works.Load() && result.Cause == workload.CauseExited:
			result.Code = max(result.Code, 1) // exit code 0 counts as a failure too, because COMMAND never began to work
		}
		w.ended(result, result.String(), nil)
	case w.ready.Load():
		w.ready.Store(nil)
		d := w.spare.Next(w.now(), result)
		w.pause = w.now() + d.After
		if d.Action == workload.ActionRestart {
			w.failing.Store(true)
			w.n.o.Log.Warn().Stringer("result", result).Stringer("after", d.After).Msg("The standby process for the command has exited; restarting it")
		}
	}
}

// Wait implements `interlok-ha wait`. It blocks until COMMAND may work, and returns the variables to add to
// COMMAND's environment. pid is the calling process, which must be COMMAND or one of its descendants.
func (o orders) Wait(ctx context.Context, pid int) (map[string]string, error) {
	w, _ := o.work.(*command)
	var r *run
	if w != nil {
		r = w.runOf(pid)
	}
	if r == nil {
		return nil, apierror.New(admin.KindRefused, "only the command of this instance, and the processes that it starts, can wait for mastership", "call it in COMMAND: interlok-ha run --set failover.workload.standby=warm -- COMMAND")
	}
	r.waits.Store(true)
	w.failing.Store(false)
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
		if r != w.proc.Load() || !w.wanted || r.replaced || !w.guard.Load().Open(w.now()) {
			return
		}
		if !r.works.Swap(true) {
			w.n.health.Work(true)
			w.n.o.Log.Info().Msg("The command works")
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
func (w *command) runOf(pid int) *run {
	for _, r := range []*run{w.ready.Load(), w.proc.Load()} {
		if r != nil && (pid == admin.CommandPID || r.Runs(pid)) {
			return r
		}
	}
	return nil
}
