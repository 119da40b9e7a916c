package instance

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/instance/internal/async"
	"github.com/interlok-ha/interlok-ha/workload"
)

// runner runs the user's command or function while this instance is master (from Open to Stop) and its lease
// is valid. All its actions go through one queue, so they never overlap.
type runner struct {
	async.Queue
	n    *Node
	sup  *workload.Supervisor
	now  func() time.Duration
	task task

	guard    atomic.Pointer[election.Guard]
	state    atomic.Value // string with the value for admin.Workload.State
	restarts atomic.Int64
	exit     atomic.Pointer[admin.Exit]
	left     atomic.Bool // whether this instance is leaving the cluster, so that no work may start any more

	// The fields below need no lock, because only the queue's functions use them, one at a time.
	wanted  bool // whether the command or function should run: true after Open, false after Stop
	late    bool // whether a start was put off because the permission to work had expired; the next renewal starts it
	running bool
	epoch   uint64
	timer   *time.Timer // starts the command or function again after a pause
}

// task is the kind of work that a runner runs: a command or a function.
type task interface {
	// begin starts the command or function, and arranges for runner.ended to be called when it exits.
	begin()
	// end ends the command or function. In a planned hand-over it gets time to finish what it is doing.
	end(planned bool)
	// stopped is called once runner.Stop has taken effect and the command or function is no longer running.
	stopped()
	// String returns the name of the task in log messages: command or work.
	String() string
}

func newRunner(n *Node, sup *workload.Supervisor, t task) *runner {
	return &runner{n: n, sup: sup, now: now, task: t}
}

func (r *runner) Open(epoch uint64) {
	r.Post(func() {
		r.n.floating.Wait()
		r.wanted, r.epoch = true, epoch
		r.start()
	})
}

func (r *runner) Guard(g election.Guard) {
	if was := r.guard.Swap(&g); was != nil && g.Until > was.Until {
		r.Post(func() {
			if r.late {
				r.start()
			}
		})
	}
}

func (r *runner) Stop(planned bool) {
	r.Post(func() {
		r.n.ending.begin() // replicated.Stop has called this already, but since then a restart of the command or function may have called ending.finish
		r.wanted = false
		if r.timer != nil {
			r.timer.Stop()
		}
		if !r.running {
			r.set("stopped")
			r.task.stopped()
			return
		}
		r.set("stopping")
		r.task.end(planned)
	})
}

// leave prevents all future starts of the command or function, and waits for a start that is in progress. It
// returns false if that wait times out.
func (r *runner) leave() bool {
	r.left.Store(true)
	return async.Within(r.Post(func() {}), abandonPatience)
}

func (r *runner) set(state string) { r.state.Store(state) }

// start starts the user's command or function, unless it is running or no longer wanted. If the lease has
// expired, the start waits for the next renewal.
func (r *runner) start() {
	if !r.wanted || r.running || r.left.Load() {
		return
	}
	if r.late = !r.guard.Load().Open(r.now()); r.late {
		return
	}
	r.running = true
	r.set("running")
	r.n.health.Work(true)
	r.task.begin()
}

// ended handles the exit of the command or function. The restart policy decides what follows: a restart, a
// hand-over, or the shutdown of this instance. In the last case, Node.Run returns workErr if it is not nil.
func (r *runner) ended(result workload.Result, detail string, workErr error) {
	n := r.n
	r.running = false
	r.set("stopped")
	r.exit.Store(&admin.Exit{Time: admin.Time{Time: time.Now()}, Result: detail})
	n.health.Work(false)
	n.mirror.Ended()
	n.feed.Publish(admin.EventWorkloadExited, "", detail)
	if !r.wanted {
		r.task.stopped()
		return
	}
	switch d := r.sup.Next(r.now(), result); d.Action {
	case workload.ActionRestart:
		n.o.Log.Warn().Str("result", detail).Stringer("after", d.After).Msgf("The %v ended; starting it again", r.task)
		r.restarts.Add(1)
		r.set("waiting")
		r.timer = time.AfterFunc(d.After, func() { r.Post(r.start) })
	case workload.ActionResign:
		n.o.Log.Error().Str("result", detail).Msgf("The %v fails too often; giving mastership up", r.task)
		_ = n.manager.Tell(election.Handover{NoClaimFor: d.NoClaimFor, Reason: "the " + r.task.String() + " fails too often", Cause: election.CauseWorkload})
	case workload.ActionGoodbye:
		n.o.Log.Info().Str("result", detail).Msgf("The %v has ended; leaving the cluster", r.task)
		n.quit(cmp.Or(workErr, error(&ExitError{Code: d.Code})))
	case workload.ActionNone:
		r.restartStopped(result)
	}
}

// restartStopped restarts a command or function that this instance stopped, because the fencing token changed
// or the lease expired. Before the restart, it stores the last run's progress reports in the cache.
func (r *runner) restartStopped(result workload.Result) {
	switch result.Cause {
	case workload.CauseKilled: // the caller of Kill decides what happens next
		return
	case workload.CauseExpired:
		r.n.o.Log.Warn().Msgf("The %v ended because mastership was not renewed in time; it starts again if mastership is renewed", r.task)
	}
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), flushTime)
		defer cancel()
		r.n.flushHooks(ctx)
		r.Post(func() {
			if r.wanted && !r.running {
				r.n.ending.finish()
				r.start()
			}
		})
	}()
}

// status returns the state of the command or function for the API.
func (r *runner) status(command []string, pid int) *admin.Workload {
	state, _ := r.state.Load().(string)
	return &admin.Workload{Command: command, State: cmp.Or(state, "stopped"), PID: pid, Restarts: int(r.restarts.Load()), LastExit: r.exit.Load()}
}

// ending is the time span of the last shutdown of the command or function. A message that fails within this
// span was probably interrupted by the shutdown, so it stays in flight for the next master.
type ending struct {
	mu           sync.Mutex // guards the fields below
	since, until time.Time  // when the last hand-over or loss of mastership began, and when its work had ended; zero if that has not happened yet
}

// begin records that the shutdown of the command or function starts now.
func (e *ending) begin() { e.beginAt(time.Now()) }

// beginAt records when the shutdown of the command or function began. Of several calls during one shutdown,
// the earliest time counts.
func (e *ending) beginAt(at time.Time) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.since.IsZero() || !e.until.IsZero() || at.Before(e.since) {
		e.since, e.until = at, time.Time{}
	}
}

// finish records that the shutdown of the command or function is complete. Call it before the next start.
func (e *ending) finish() {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.until.IsZero() {
		e.until = time.Now()
	}
}

// contains reports whether the given time falls within the last shutdown of the command or function.
func (e *ending) contains(at time.Time) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return !e.since.IsZero() && !at.Before(e.since) && (e.until.IsZero() || !at.After(e.until))
}

// flushTime limits the wait for the last hook events of a finished command or function to reach the cache.
const flushTime = 100 * time.Millisecond

// workStopped cleans up in the background after the command or function has ended. When that is done, it
// notifies the election, so that the hand-over can continue.
func (n *Node) workStopped() {
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), flushTime)
		defer cancel()
		async.Within(new(async.Queue).Post(n.steps.Forget), flushTime) // do not wait longer for steps.Forget, because a slow plugin can block it
		n.flushHooks(ctx)
		n.floating.Release()
		n.manager.WorkStopped()
	}()
}

// flushHooks waits until all hook events are in the cache, or ctx ends.
func (n *Node) flushHooks(ctx context.Context) {
	if err := n.profiler.Flush(ctx); err != nil {
		n.o.Log.Warn().Err(err).Msg("Cannot flush the last hook events to the cache; some finished messages may still be listed as in flight")
	}
}
