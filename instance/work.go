package instance

import (
	"cmp"
	"context"
	"errors"
	"math"
	"os"
	"path/filepath"
	"time"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/failover"
	"github.com/interlok-ha/interlok-ha/instance/internal/async"
	"github.com/interlok-ha/interlok-ha/workload"
)

// work is what runs on the master. Three types implement it: [command] runs a program, [library] calls a Go
// function, and [noWork] is used if neither is configured.
type work interface {
	failover.Work
	Run(ctx context.Context) error
	// Abandon is the last resort at shutdown: it kills the command or cancels the function, and waits for it
	// to end. It returns false if the wait times out.
	Abandon() bool
	// Status returns the state of the command or function for the API, or nil if neither is configured.
	Status() *admin.Workload
}

// abandonPatience is how long Abandon waits for the end of the command or function.
const abandonPatience = 5 * time.Second

// openWork prepares the command or function that runs on the master. It starts nothing yet.
func (n *Node) openWork() error {
	if n.o.Keeper || len(n.o.Command) > 0 {
		if err := workload.ForkElsewhere(); err != nil {
			n.o.Log.Warn().Err(err).Msg("Cannot use a helper process to launch commands; launching them directly, so a hanging disk can delay heartbeats")
		}
	}
	none := &noWork{n: n}
	if n.work = none; len(n.o.Command) == 0 && n.o.Work == nil {
		return nil
	}
	n.o.Cgroup.End() // kills processes that are left from an earlier run, whose helper process died before it could end them
	w := n.s.Workload
	policy := workload.Policy{Restart: workload.Restart(w.Restart), Delay: w.RestartDelay, Limit: w.RestartLimit, Window: w.Window}
	sup, err := workload.NewSupervisor(policy)
	if err != nil {
		return err
	}
	if n.o.Work != nil {
		n.work = newLibrary(n, sup, none)
		return nil
	}
	policy.Restart, policy.Delay, policy.Limit = workload.RestartAlways, max(w.RestartDelay, time.Second), math.MaxInt
	spare, err := workload.NewSupervisor(policy)
	c := newCommand(n, sup, spare)
	port, portErr := admin.ListenCommand()
	if n.port = port; portErr != nil {
		n.o.Log.Warn().Err(portErr).Msg("Cannot open a loopback port for the API; the command has to use the Unix socket")
	}
	if n.work = c; !n.positions() {
		c.tokenFile = filepath.Join(n.s.StateDir, "token")
	}
	return cmp.Or(err, workload.BecomeSubreaper())
}

// noWork stands in when no command or function is configured. On the master it still runs a helper process,
// which notifies the peers at once if this process dies.
type noWork struct {
	async.Queue
	n      *Node
	keeper *workload.Process // helper process, or nil if none runs; only functions in the queue use it
}

func (*noWork) Guard(election.Guard)    {}
func (*noWork) Epoch(uint64)            {}
func (*noWork) Abandon() bool           { return true }
func (*noWork) Status() *admin.Workload { return nil }

func (w *noWork) Open(uint64) {
	w.n.health.Work(true)
	w.Post(w.start)
}

func (w *noWork) Stop(bool) {
	w.n.health.Work(false)
	w.Post(w.end)
	w.n.workStopped()
}

// Run blocks until ctx ends, and then kills the helper process.
func (w *noWork) Run(ctx context.Context) error {
	<-ctx.Done()
	<-w.Post(w.end)
	return nil
}

// end kills the helper process and waits for its exit. The next term as master starts a new one.
func (w *noWork) end() {
	if w.keeper != nil {
		w.keeper.Kill()
		<-w.keeper.Done()
		w.keeper = nil
	}
}

func (w *noWork) start() {
	n := w.n
	if !n.o.Keeper {
		return
	}
	cfg, started := n.keeperConfig()
	defer started()
	if cfg.Obituary == nil {
		return
	}
	var err error
	w.keeper, err = workload.StartBare(cfg, workload.Reign{ID: n.id})
	if err != nil && !errors.Is(err, workload.ErrUnsupported) {
		n.o.Log.Warn().Err(err).Msg("Cannot start the helper process that reports crashes; peers will detect a crash of this instance only by missing heartbeats")
	}
}

// keeperConfig returns the configuration of the keeper, the helper process that cleans up and notifies the
// peers if this process dies. Call the second result once the keeper is launched: it closes this process's
// copy of the keeper's socket.
func (n *Node) keeperConfig() (cfg workload.Config, started func()) {
	// The helper process inherits the lock on the state directory. So if this instance is killed, its
	// replacement cannot start until the old COMMAND is dead.
	cfg = workload.Config{
		HoldFiles: []*os.File{n.store.Lock()}, Stderr: stdFile(n.o.Stderr), Log: n.o.Log,
		Addresses: n.s.Network.Addresses, Notify: n.notification(notice{role: "stopped"}),
	}
	// Protocol 3.3 has no way to notify the peers of a crash.
	if !n.o.Keeper || n.positions() {
		return cfg, func() {}
	}
	f, err := n.cache.ListenerFile()
	if err != nil {
		n.o.Log.Warn().Err(err).Msg("Cannot set up crash reporting; peers will detect a crash of this instance only by missing heartbeats")
		return cfg, func() {}
	}
	cfg.Obituary = &workload.Obituary{Listener: f, Instance: n.id, Secret: n.secret, Linger: n.s.Down()}
	return cfg, func() { _ = f.Close() }
}

// openHealth prepares the health check, if failover.health.command is set.
func (n *Node) openHealth() (err error) {
	h := n.s.Health
	if len(h.Command) == 0 {
		return nil
	}
	n.health, err = workload.NewHealth(workload.HealthConfig{
		Command: h.Command, Env: n.environ(),
		Interval: h.Interval, Timeout: h.Timeout, Start: h.Start, Failures: h.Failures, Log: n.o.Log,
		OnChange: func(v workload.Verdict) {
			if !v.Healthy {
				n.o.Log.Warn().AnErr("reason", v.Reason).Msg("The health check fails")
			}
			_ = n.manager.Tell(election.Health{OK: v.Healthy})
		},
	})
	return err
}
