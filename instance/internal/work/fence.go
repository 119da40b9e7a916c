package work

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/instance/internal/async"
	"github.com/interlok-ha/interlok-ha/instance/internal/roles"
	"github.com/interlok-ha/interlok-ha/workload"
)

// fenceTimeout is how long failover.fence.command may take. A server's management board needs up to a minute
// to switch the machine off and on.
const fenceTimeout = 2 * time.Minute

// FenceConfig has what a Fence needs of its instance.
type FenceConfig struct {
	Settings *config.Settings
	Environ  []string
	Health   *workload.Health // may be nil
	View     func() (election.View, error)
	Epoch    func() uint64                          // returns the present epoch
	Unfenced func(ctx context.Context) []admin.Term // returns the terms whose master may still work
	Fenced   func()                                 // records that all of them are fenced
	Record   func(what string)                      // adds a fence to the history
	Log      zerolog.Logger
}

// NewFence returns a Fence that does not wait for anything yet.
func NewFence(cfg FenceConfig) *Fence { return &Fence{cfg: cfg} }

// Failure returns why the last run of failover.fence.command failed, or "".
func (f *Fence) Failure() string {
	if why := f.failed.Load(); why != nil {
		return *why
	}
	return ""
}

// Fence runs failover.fence.command on a new master, to make sure that earlier masters have stopped working.
// The new master starts its work only after the command has succeeded. The masters to fence are looked up in
// the cluster's history, so none is missed after a restart or a hand-over.
type Fence struct {
	cfg    FenceConfig
	failed atomic.Pointer[string] // why the last run of failover.fence.command failed, or nil

	mu     sync.Mutex // guards the fields below
	cancel func()     // stops waiting for failover.fence.command; nil if this master does not wait for it

	awaited []awaited // the earlier masters of the present wait, or of the last one
}

// Open fences all earlier masters in the background, and then calls the work callback. If fencing is not
// configured, it calls the callback at once.
func (f *Fence) Open(epoch uint64, work func(epoch uint64)) {
	if len(f.cfg.Settings.Fence) == 0 || f.cfg.Settings.Election.Quorum == 0 {
		work(epoch)
		return
	}
	f.cfg.Health.Work(true) // run the health check during the wait too; at first its failures do not count
	ctx, cancel := context.WithCancel(context.Background())
	f.mu.Lock()
	f.cancel = cancel
	f.mu.Unlock()
	go func() {
		defer cancel()
		f.fenceAll(ctx, f.cfg.Unfenced(ctx))
		if _, err := f.cfg.View(); err != nil { // this instance has ended without a hand-over
			f.Close()
		}
		f.mu.Lock()
		defer f.mu.Unlock()
		if ctx.Err() == nil {
			f.cancel = nil
			f.cfg.Fenced()
			work(f.cfg.Epoch()) // the epoch may have grown since Open was called
		}
	}()
}

// Waiting reports whether this master is still waiting for an earlier master to be fenced.
func (f *Fence) Waiting() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.cancel != nil
}

// Close cancels any fencing that is in progress. It is called when this instance is no longer master.
func (f *Fence) Close() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.cancel != nil {
		f.cancel()
		f.cancel = nil
	}
}

// mayWork reports whether the work of an instance in this state may still be running.
func mayWork(s heartbeat.State) bool { return roles.IsMaster(s) || s == heartbeat.StateStopping }

// run fences the master of an earlier term, and retries until that succeeds or ctx ends. It stops early if
// that instance is back as a slave, because fencing is then unnecessary.
func (f *Fence) run(ctx context.Context, old admin.Term) {
	log := f.cfg.Log.With().Str("master", old.Instance).Logger()
	defer f.failed.Store(nil)
	async.Poll(ctx, time.Second, func() bool {
		v, err := f.cfg.View()
		lease := f.cfg.Settings.Down()
		s := findSuspect(old, liveInstances(v, f.cfg.Settings.Name, lease), lease)
		if err != nil || ctx.Err() != nil || s.back {
			return true
		}
		if s.refusal != "" {
			why := s.refusal + ": make sure that the old machine is off, and run interlok-ha fence confirm " +
				old.Instance
			if f.Failure() != why {
				f.failed.Store(&why)
				log.Error().Str("reason", why).
					Msg("Cannot fence the previous master, so this master does not start its work")
			}
			return false
		}
		log.Info().Str("address", old.Address).Msg("Fencing the previous master")
		command := append(slices.Clone(f.cfg.Settings.Fence), old.Instance, old.Address)
		if err = workload.Notify(ctx, fenceTimeout, command, f.cfg.Environ); err == nil {
			log.Info().Msg("The previous master is fenced")
			f.cfg.Record("fence of " + old.Instance + " by failover.fence.command")
		} else if ctx.Err() == nil {
			f.failed.Store(new(err.Error()))
			log.Error().Err(err).
				Msg("The previous master could not be fenced, so this master does not start its work yet; trying again")
		}
		return err == nil
	})
}
