package instance

import (
	"cmp"
	"context"
	"os"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/instance/internal/async"
	"github.com/interlok-ha/interlok-ha/internal/smallfile"
	"github.com/interlok-ha/interlok-ha/workload"
)

// startTimeout is how long the helper process may take to start COMMAND.
const startTimeout = 5 * time.Second

// command runs the user's program, COMMAND. The keeper, a helper process, starts COMMAND and ends it when
// this instance may no longer work, even if this process hangs or dies.
type command struct {
	*runner
	tokenFile string // path of the file with the fencing token; empty if there is none
	launch    func(workload.Config, workload.Reign) (process, error)
	spare     *workload.Supervisor // decides when to replace a helper process that has ended before it could start COMMAND
	ready     atomic.Pointer[run]  // helper process that waits to start COMMAND when this instance becomes master, or nil
	proc      atomic.Pointer[run]  // helper process that runs COMMAND while this instance is master, or nil
	failing   atomic.Bool          // whether the helper process that should wait to start COMMAND has ended, or could not be started
	tokenLate atomic.Bool          // whether the token file still has to be written
	disk      async.Queue          // writes the token file in the background, because the disk may not answer

	// The fields below need no lock: only functions posted to runner.Queue use them, and these run one at a
	// time.
	writes   <-chan struct{} // closed when the last write of the token file has ended; nil before the first
	barred   bool            // whether this instance cannot become master, so that no helper process has to wait to start COMMAND
	pause    time.Duration   // time before which no new helper process is started in advance
	admit    func()          // accepts connections of clients again; nil if none are being refused
	apiToken string          // token with which COMMAND calls the API at Node.port
}

// process is the interface of *workload.Process, so that tests can substitute a fake.
type process interface {
	Begin(epoch uint64, until time.Duration) bool
	Feed(epoch uint64, until time.Duration) bool
	Stop(grace time.Duration)
	Signal(sig syscall.Signal)
	Kill()
	Bounded() <-chan struct{}
	Runs(pid int) bool
	Done() <-chan struct{}
	Result() workload.Result
	Pid() int
	Started() <-chan struct{}
	LastEcho() time.Duration
}

// run is the state of one helper process (a keeper), which runs COMMAND or is waiting to start it.
type run struct {
	process
	waits    atomic.Bool  // whether COMMAND has called interlok-ha wait
	works    atomic.Bool  // whether COMMAND may work; without warm standby this is always true
	silent   atomic.Int64 // when the helper process was found not to answer, on CLOCK_BOOTTIME; 0 if it answers
	reported atomic.Bool  // whether the log says already that the helper process does not answer
	replaced bool         // whether this process was stopped to start a new one in its place; only functions in the queue runner.Queue use it
}

func newCommand(n *Node, sup, spare *workload.Supervisor) *command {
	c := &command{spare: spare, barred: true} // start no helper process before the first call of command.look has found out whether one is needed
	c.launch = func(c workload.Config, r workload.Reign) (process, error) { return workload.Prepare(c, r) }
	c.runner = newRunner(n, sup, c)
	return c
}

func (*command) String() string { return "command" }

// Run passes the signals from Config.Forward on to COMMAND until ctx ends.
func (w *command) Run(ctx context.Context) error {
	w.Post(w.refuseClients)
	for {
		select {
		case sig := <-w.n.o.Forward:
			if p := w.present(); p != nil {
				p.Signal(sig.(syscall.Signal))
			}
		case <-ctx.Done():
			return nil
		}
	}
}

// refuseClients rejects connections to the sockets that systemd opened for COMMAND while this instance is a
// slave. Clients then fail fast and can try the master. With warm standby it does nothing, because COMMAND
// already runs on the slave and owns the sockets.
func (w *command) refuseClients() {
	if w.admit == nil && !w.wanted && w.n.s.Workload.Standby != config.StandbyWarm {
		w.admit = workload.RefuseClients(w.n.o.Environ)
	}
}

// present returns the current helper process, or nil. The helper may still be waiting to start COMMAND.
func (w *command) present() *run { return cmp.Or(w.ready.Load(), w.proc.Load()) }

// Guard passes a renewed lease to the keeper, the helper process that kills COMMAND when the lease expires.
// If the keeper has stopped answering, Guard kills COMMAND and hands mastership over.
func (w *command) Guard(g election.Guard) {
	w.runner.Guard(g)
	p := w.proc.Load()
	if p == nil || g.Until == 0 {
		return
	}
	p.Feed(g.Epoch, g.Until)
	if w.deaf(p, w.now()) && p.reported.CompareAndSwap(false, true) {
		w.n.o.Log.Error().Msg("The keeper does not answer; handing over, and killing the command that it supervises")
		p.Kill()
		w.n.giveUp("the keeper does not answer", election.CauseKeeper)
	}
}

// deaf reports whether the helper process p is unresponsive: it has not acknowledged a lease renewal in time.
func (w *command) deaf(p *run, now time.Duration) bool {
	patience := max(w.n.s.Down()*2/5, w.n.s.Every()*3/2) // half of the time by which a heartbeat extends the permission to work
	select {
	case <-p.Started():
	default: // wait longer for a helper process that is still starting: COMMAND does not run yet
		patience = max(patience, startTimeout)
	}
	if now-p.LastEcho() <= patience {
		p.silent.Store(0)
		return false
	}
	p.silent.CompareAndSwap(0, int64(now)) // react only if the silence lasts: if this process was frozen, an answer may have arrived that is not read yet
	return now-time.Duration(p.silent.Load()) >= w.n.s.Every()/2
}

// Epoch handles an increase of the master's epoch, which changes the fencing token. It restarts COMMAND with
// the new token. With failover.workload.on.epoch=keep, COMMAND keeps running and has to reread the token
// file.
func (w *command) Epoch(epoch uint64) {
	w.Post(func() {
		w.epoch = epoch
		p := w.proc.Load()
		restart := p != nil && p.works.Load() && w.wanted && w.n.s.Workload.OnEpoch != config.EpochKeep
		if restart {
			p.replaced = true
			w.n.ending.begin() // a workflow that fails from now on counts as interrupted
			w.set("stopping")  // must be set before COMMAND can read the new token
		}
		w.writeToken()
		if restart {
			p.Stop(w.n.s.Workload.StopTimeout)
		}
	})
}

func (w *command) end(planned bool) {
	grace := w.n.s.StopBudget()
	if planned {
		grace = w.n.s.Workload.StopTimeout
	}
	w.proc.Load().Stop(grace)
}

func (w *command) stopped() {
	w.refuseClients()
	w.n.workStopped()
}

// Abandon kills COMMAND and its helper process, and waits until they are dead. It returns false if that takes
// too long, because a process that hangs in the kernel cannot be killed.
func (w *command) Abandon() bool {
	if !w.leave() {
		return false
	}
	p := w.present()
	if p == nil {
		return true
	}
	if p == w.ready.Load() { // COMMAND still waits for mastership and does no harm, so give it time to end by itself
		p.Stop(w.n.s.Workload.StopTimeout)
		select {
		case <-p.Done():
		case <-w.n.o.Now:
		case <-time.After(w.n.s.Workload.StopTimeout):
		}
	}
	p.Kill()
	return async.Within(p.Done(), abandonPatience)
}

// Status returns the state of the command for the API.
func (w *command) Status() *admin.Workload {
	r := w.present()
	if r == nil {
		return w.status(w.n.o.Command, 0)
	}
	st := w.status(w.n.o.Command, r.Pid())
	switch {
	case r.works.Load() || st.State == "stopping":
	case r.waits.Load():
		st.State = "standby"
	default:
		st.State = "starting"
	}
	return st
}

// begin runs COMMAND for the present epoch. If no helper process was started in advance, begin starts one
// now.
func (w *command) begin() {
	if w.admit != nil {
		w.admit()
		w.admit = nil
	}
	w.writeToken()
	r := w.ready.Load()
	if r != nil && !r.Begin(w.epoch, w.guard.Load().Until) {
		r.Kill()
		r = nil
	}
	if r == nil {
		var err error
		if r, err = w.keeper(); err != nil {
			w.ready.Store(nil)
			w.n.o.Log.Error().Err(err).Msg("The command cannot be started")
			result := workload.FailedStart(err)
			w.ended(result, result.String(), nil)
			return
		}
		r.Begin(w.epoch, w.guard.Load().Until) // returns false if the helper process has died, which command.keeperExited then handles
	}
	if !r.works.Load() {
		w.n.health.Hold()
	}
	w.proc.Store(r)
	w.ready.Store(nil)
	if r.replaced { // this helper process was about to be replaced, so end it at once; command.keeperExited then starts a new one
		r.Kill()
	}
	if g := w.guard.Load(); g.Until > 0 {
		r.Feed(g.Epoch, g.Until) // the permission to work may have been extended since the call of Begin
	}
	w.n.feed.Publish(admin.EventWorkloadStarted, "", "")
}

// tokenPatience is how long the start of COMMAND waits for the fencing token to be written to its file.
const tokenPatience = time.Second

// writeToken writes the fencing token to the token file. After a failure it removes the outdated file, and
// the write is retried later. COMMAND can start without the file, because the token is also in its
// environment.
func (w *command) writeToken() {
	if w.tokenFile == "" {
		return
	}
	token, late := w.n.token(w.epoch), w.tokenLate.Swap(true)
	w.writes = w.disk.Post(func() {
		err := workload.WriteTokenFile(w.tokenFile, token)
		if w.tokenLate.Store(err != nil); err == nil {
			if late {
				w.n.o.Log.Info().Msg("Token file written")
			}
			return
		}
		if old, _, err := smallfile.Read(w.tokenFile); err != nil || string(old) != token+"\n" {
			_ = os.Remove(w.tokenFile)
		}
		if !late {
			w.n.o.Log.Error().Err(err).Msg("Token file not written; trying again")
		}
	})
	if !async.Within(w.writes, tokenPatience) && !late {
		w.n.o.Log.Error().Msg("Writing the token file takes too long, so the command starts without this file")
	}
}
