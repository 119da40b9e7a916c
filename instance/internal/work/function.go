package work

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"sync/atomic"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/instance/internal/async"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/service/workload"
)

// errHandedOver is the cause with which the context of Config.Function ends in a planned handover. If mastership
// was lost instead, the cause is cache.ErrNotMaster.
var errHandedOver = errors.New("node: mastership is handed over")

// function runs the function Config.Function while this instance is master.
type function struct {
	*runner
	keeper         *noWork // starts the helper process that reports the death of this process
	endEarlyKeeper func()  // ends the keeper of package earlykeeper; nil if none runs; used only in the keeper's queue
	currentCall    atomic.Pointer[workCall]
}

func newFunction(cfg *Config, sup *workload.Supervisor, keeper *noWork) *function {
	w := &function{keeper: keeper}
	w.runner = newRunner(cfg, sup, w)
	return w
}

func (*function) String() string { return "work" }

// workCall is one call of the function Config.Function.
type workCall struct {
	term   *Term
	cancel context.CancelCauseFunc // ends the context of the function, and Term.Context
	drain  context.CancelCauseFunc // ends the context of the function only
	ends   chan bool               // receives true for a handover and false for a loss, each at most once
	done   chan struct{}           // closed when the function has returned

	// Read the fields below only after Config.Function and function.watch have both returned.
	err     error // error that the function returned
	expired bool  // whether the function was ended because the permission to work had expired
}

// lingers reports whether a planned handover waits for this call even after the stop timeout; see [Term.Linger].
func (r *workCall) lingers() bool { return r.term != nil && r.term.lingers.Load() }

func (w *function) Open(epoch uint64) {
	w.keeper.Post(func() { w.startKeeper(epoch) })
	w.runner.Open(epoch)
}

func (w *function) Guard(g election.Guard) {
	// The keeper needs the lease only to remove the floating addresses when it expires.
	if len(w.cfg.Settings.Network.Addresses) > 0 {
		w.keeper.Guard(g)
	}
	w.runner.Guard(g)
}

func (w *function) Epoch(epoch uint64) {
	w.Post(func() {
		w.epoch = epoch
		if r := w.currentCall.Load(); r != nil {
			r.term.epoch.Store(epoch)
		}
	})
}

func (w *function) end(planned bool) { w.currentCall.Load().ends <- planned }

// stopped cleans up after Config.Function has returned. It also stops the helper process that reports crashes.
func (w *function) stopped() {
	w.keeper.Post(w.endKeeper)
	w.cfg.Stopped()
}

// Run blocks until ctx ends. It then stops the helper process that reports crashes.
func (w *function) Run(ctx context.Context) error {
	<-ctx.Done()
	<-w.keeper.Post(w.endKeeper)
	return nil
}

// startKeeper starts the helper process that reports a crash of this process to the peers. There are two kinds. The one
// of package earlykeeper is preferred, because it does not initialise the user's packages. But it can neither remove
// floating addresses nor run failover.notify.command, so the full keeper is used if either is configured.
func (w *function) startKeeper(epoch uint64) {
	if s := w.cfg.Settings; len(s.Network.Addresses) > 0 || len(s.Notify) > 0 {
		w.keeper.start(epoch)
		return
	}

	if !w.cfg.Keeper || w.cfg.Listener == nil || w.endEarlyKeeper != nil {
		return
	}

	var err error
	if w.endEarlyKeeper, err = startEarlyKeeper(w.cfg); err != nil {
		w.cfg.Log.Warn().Err(err).
			Msg("Cannot start the helper process that reports crashes; " +
				"peers will detect a crash of this instance only by missing heartbeats")
	}
}

// endKeeper ends the helper process that reports crashes, whichever of the two kinds runs.
func (w *function) endKeeper() {
	w.keeper.end()
	if w.endEarlyKeeper != nil {
		w.endEarlyKeeper()
		w.endEarlyKeeper = nil
	}
}

func (w *function) Abandon() bool {
	if !w.forbidStarts() {
		return false
	}

	r := w.currentCall.Load()
	if r == nil {
		return true
	}

	r.cancel(errHandedOver)
	return async.Within(r.done, abandonTimeout)
}

// begin calls Config.Function on a new goroutine.
func (w *function) begin() {
	term, cancel := context.WithCancelCause(context.Background())
	ctx, drain := context.WithCancelCause(context.WithValue(term, ledger.HandoverKey{}, errHandedOver))
	r := &workCall{
		term:   &Term{ctx: term},
		cancel: cancel,
		drain:  drain,
		ends:   make(chan bool, 2),
		done:   make(chan struct{}),
	}
	r.term.epoch.Store(w.epoch)

	w.currentCall.Store(r)
	w.cfg.Publish(admin.EventWorkloadStarted, "", "")

	go func() {
		defer close(r.done)
		r.err = w.cfg.Function(ctx, r.term)
	}()

	go func() {
		w.watch(r)
		cancel(nil)
		w.Post(func() {
			w.currentCall.Store(nil)

			result := workload.Result{Cause: workload.CauseExited}
			detail := "returned"
			if r.err != nil {
				result.Code = 1
				detail = r.err.Error()
			}
			if r.expired {
				result = workload.Result{Cause: workload.CauseExpired}
				detail = "mastership was not renewed in time"
			}

			w.ended(result, detail, r.err)
		})
	}()
}

// watch enforces the deadlines of one call of Config.Function, and returns when that call returns. It cancels the
// call's context when the lease expires, even if the election's goroutine hangs. If the call then does not
// return in time, watch aborts the process.
func (w *function) watch(r *workCall) {
	timer := time.NewTimer(0)
	defer timer.Stop()

	why := "in time after the hand-over began, so this process ends: make it return when its context ends, " +
		"or raise failover.workload.stop.timeout"

	// stopDeadline is the time by which Config.Function must return. It is 0 until a planned handover begins.
	// leaseEnd is the last known expiry of this instance's lease.
	var stopDeadline, leaseEnd time.Duration
	for lost := false; !lost; {
		at := w.now()
		until := w.guard.Load().Until
		if until > 0 {
			leaseEnd = until
		}

		// A function that has called Term.Linger may run beyond the stop timeout, so only its contexts end.
		if stopDeadline > 0 && at >= stopDeadline && r.lingers() {
			stopDeadline = math.MaxInt64
			r.cancel(errHandedOver)
			w.cfg.TimedOut("cancelled", w.cfg.Settings.Workload.StopTimeout)
			w.cfg.Log.Warn().Msg("The hand-over has waited for failover.workload.stop.timeout; " +
				"the contexts of all jobs end now, and the hand-over goes on when the jobs have returned")
		}

		if stopDeadline > 0 {
			until = min(until, stopDeadline)
		}
		if at >= until {
			r.expired = stopDeadline == 0
			break
		}

		timer.Reset(until - at)
		select {
		case <-r.done:
			return
		case planned := <-r.ends:
			lost = !planned
			if planned {
				stopDeadline = w.now() + w.cfg.Settings.Workload.StopTimeout
				w.cfg.Ending.Begin()
				r.drain(errHandedOver)
			}
		case <-timer.C:
		}
	}

	// The function has to return now. After a loss of mastership it gets a short time for that, and after the stop
	// timeout none.
	budget := time.Duration(0)
	timedOut := stopDeadline > 0 && w.now() >= stopDeadline
	if !timedOut {
		budget = w.cfg.Settings.StopBudget()
		why = "in time after mastership was lost, so this process ends: make it return when its context ends, " +
			"or raise failover.workload.fence.timeout"
		if budget == w.cfg.Settings.Down()/5 {
			why += "; that counts only up to a fifth of the lease, so raise failover.delay first"
		}
	}

	// Mark the start of the shutdown: messages that fail after it stay in flight for the next master. If the
	// lease has expired, use the expiry time, because Config.Function may have noticed the expiry first.
	w.cfg.Ending.beginAt(time.Now().Add(min(0, leaseEnd-w.now())))
	r.cancel(cache.ErrNotMaster)

	if !async.Within(r.done, budget) {
		if timedOut {
			w.cfg.TimedOut("killed", w.cfg.Settings.Workload.StopTimeout)
		}
		w.cfg.Abort(fmt.Sprintf("the work of %s did not return %s", w.cfg.Settings.Name, why))
		<-r.done
	}
}

// Status reports whether Config.Function is running, and the result of its last call.
func (w *function) Status() *admin.Workload {
	r := w.currentCall.Load()
	if r == nil {
		return w.status([]string{}, 0)
	}

	s := w.status([]string{}, os.Getpid())
	if r.term != nil && r.term.stopping.Load() {
		s.State = "stopping"
	}
	return s
}

// AwaitsSteps implements [StepWaiter]. It returns true for a call that has used [Term.Linger], until the call declares
// that it is stopping, or the stop timeout ends the context of its term.
func (w *function) AwaitsSteps() bool {
	r := w.currentCall.Load()
	if r == nil || !r.lingers() {
		return false
	}
	return r.term.ctx.Err() == nil && !r.term.stopping.Load()
}

// Term is passed to each call of Config.Function.
type Term struct {
	ctx      context.Context
	epoch    atomic.Uint64
	lingers  atomic.Bool
	stopping atomic.Bool
}

// Stopping makes the status report that this call no longer works.
func (t *Term) Stopping() { t.stopping.Store(true) }

// Linger makes a planned handover wait for this call for as long as this instance is master, even after the stop
// timeout.
func (t *Term) Linger() { t.lingers.Store(true) }

// Context returns a context that, unlike that of the function, stays valid during a planned handover.
func (t *Term) Context() context.Context { return t.ctx }

// Epoch returns the present epoch. It can grow during a call.
func (t *Term) Epoch() uint64 { return t.epoch.Load() }
