package instance

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/instance/internal/async"
	"github.com/interlok-ha/interlok-ha/mirror"
	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/workload"
)

// errHandedOver is the cause with which the context of Config.Work ends in a planned hand-over. If mastership
// was lost instead, the cause is cache.ErrNotMaster.
var errHandedOver = errors.New("node: mastership is handed over")

// library runs the function Config.Work while this instance is master.
type library struct {
	*runner
	keeper  *noWork // starts the helper process that reports the death of this process
	present atomic.Pointer[workCall]
}

func newLibrary(n *Node, sup *workload.Supervisor, keeper *noWork) *library {
	w := &library{keeper: keeper}
	w.runner = newRunner(n, sup, w)
	return w
}

func (*library) String() string { return "work" }

// workCall is one call of the function Config.Work.
type workCall struct {
	master *Master
	cancel context.CancelCauseFunc // ends the context of the function, and Master.Context
	drain  context.CancelCauseFunc // ends the context of the function only
	ends   chan bool               // receives true for a planned hand-over, and false when mastership is lost; each at most once
	done   chan struct{}           // closed when the function has returned

	// Read the fields below only after Config.Work and library.watch have both returned.
	err     error // error that the function returned
	expired bool  // whether the function was ended because the permission to work had expired
}

func (w *library) Open(epoch uint64) {
	w.keeper.Post(w.keeper.start)
	w.runner.Open(epoch)
}

func (w *library) Epoch(epoch uint64) {
	w.Post(func() {
		w.epoch = epoch
		if r := w.present.Load(); r != nil {
			r.master.epoch.Store(epoch)
		}
	})
}

func (w *library) end(planned bool) { w.present.Load().ends <- planned }

// stopped cleans up after Config.Work has returned. It also stops the helper process that reports crashes.
func (w *library) stopped() {
	w.keeper.Post(w.keeper.end)
	w.n.workStopped()
}

// Run blocks until ctx ends. It then stops the helper process that reports crashes.
func (w *library) Run(ctx context.Context) error { return w.keeper.Run(ctx) }

func (w *library) Abandon() bool {
	if !w.leave() {
		return false
	}
	r := w.present.Load()
	if r == nil {
		return true
	}
	r.cancel(errHandedOver)
	return async.Within(r.done, abandonPatience)
}

// begin calls Config.Work on a new goroutine.
func (w *library) begin() {
	term, cancel := context.WithCancelCause(context.Background())
	ctx, drain := context.WithCancelCause(term)
	r := &workCall{master: &Master{n: w.n, ctx: term}, cancel: cancel, drain: drain, ends: make(chan bool, 2), done: make(chan struct{})}
	r.master.epoch.Store(w.epoch)
	w.present.Store(r)
	w.n.feed.Publish(admin.EventWorkloadStarted, "", "")
	go func() {
		defer close(r.done)
		w.n.awaitTerm(ctx)
		r.master.inFlight = w.n.mirror.InFlight()
		r.err = w.n.o.Work(ctx, r.master)
	}()
	go func() {
		w.watch(r)
		cancel(nil)
		w.Post(func() {
			w.present.Store(nil)
			result, detail := workload.Result{Cause: workload.CauseExited}, "returned"
			if r.err != nil {
				result.Code, detail = 1, r.err.Error()
			}
			if r.expired {
				result, detail = workload.Result{Cause: workload.CauseExpired}, "mastership was not renewed in time"
			}
			w.ended(result, detail, r.err)
		})
	}()
}

// watch enforces the deadlines of one call of Config.Work, and returns when that call returns. It cancels the
// call's context when the lease expires, even if the election's goroutine hangs. If the call then does not
// return in time, watch aborts the process.
func (w *library) watch(r *workCall) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	why := "in time after the hand-over began, so this process ends: make it return when its context ends, or raise failover.workload.stop.timeout"
	// stopDeadline is the time by which Config.Work must return. It is 0 until a planned hand-over begins.
	// leaseEnd is the last known expiry of this instance's lease.
	var stopDeadline, leaseEnd time.Duration
	for lost := false; !lost; {
		at := now()
		until := w.guard.Load().Until
		if until > 0 {
			leaseEnd = until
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
			if lost = !planned; planned {
				stopDeadline = now() + w.n.s.Workload.StopTimeout
				w.n.ending.begin()
				r.drain(errHandedOver)
			}
		case <-timer.C:
		}
	}
	budget := time.Duration(0)
	if stopDeadline == 0 || now() < stopDeadline {
		budget, why = w.n.s.StopBudget(), "in time after mastership was lost, so this process ends: make it return when its context ends, or raise failover.workload.fence.timeout"
	}
	// Mark the start of the shutdown: messages that fail after it stay in flight for the next master. If the
	// lease has expired, use the expiry time, because Config.Work may have noticed the expiry first.
	w.n.ending.beginAt(time.Now().Add(min(0, leaseEnd-now())))
	r.cancel(cache.ErrNotMaster)
	if !async.Within(r.done, budget) {
		w.n.abort(fmt.Sprintf("the work of %s did not return %s", w.n.s.Name, why))
		<-r.done
	}
}

// Status reports whether Config.Work is running, and the result of its last call.
func (w *library) Status() *admin.Workload {
	pid := 0
	if w.present.Load() != nil {
		pid = os.Getpid()
	}
	return w.status([]string{}, pid)
}

// Master is passed to the work function when this instance becomes master. Its methods may be called from any
// goroutine, also after mastership has ended.
type Master struct {
	n        *Node
	ctx      context.Context
	epoch    atomic.Uint64
	inFlight []mirror.Message
}

// Token returns the fencing token, a string that sorts after the tokens of all earlier masters. Send it with
// each write, and have the database refuse a token smaller than one it has seen. Then a former master can no
// longer write. The token can grow while this instance is master, so call Token before each write.
//
// The token is empty if the cluster uses protocol 3.3 of the Java instances, which has no epochs.
func (m *Master) Token() string { return m.n.token(m.Epoch()) }

// Epoch returns the number of the present term as master, which is a part of Token. Each new term has a
// greater epoch.
func (m *Master) Epoch() uint64 { return m.epoch.Load() }

// Open reports whether this instance is master and may work right now. The answer can change at any time.
func (m *Master) Open() bool { return m.n.manager.Guard().Open() }

// Context returns a context for finishing work that has already started. Unlike the context that is passed to
// the work function, it stays valid during a planned hand-over. It ends when the hand-over times out,
// mastership is lost, or the work function returns.
func (m *Master) Context() context.Context { return m.ctx }

// InFlight returns the messages that an earlier master, or an earlier call of the work function, left
// unfinished. The oldest comes first. Finishing a message does not remove it from the list, so use
// [Master.Seen] to check whether it is done by now.
//
// The list can grow after a network split: when the other side's master rejoins the cluster, its unfinished
// messages are appended.
func (m *Master) InFlight() []mirror.Message {
	known := map[string]bool{}
	for _, msg := range m.inFlight {
		known[msg.ID] = true
	}
	came := slices.DeleteFunc(m.n.mirror.InFlight(), func(msg mirror.Message) bool { return !msg.Diverged || known[msg.ID] || m.n.mirror.Runs(msg.ID) })
	return slices.Concat(m.inFlight, came)
}

// Seen reports whether this instance or an earlier master has finished the message with this id successfully.
// It first flushes the profiler, so a message that has only just finished counts too. It can return false for
// an old message that the cache no longer has.
func (m *Master) Seen(id string) bool {
	ctx, cancel := context.WithTimeout(context.Background(), flushTime)
	defer cancel()
	_ = m.n.profiler.Flush(ctx) // fails if a plugin is slow; then the last events may be missing
	return m.n.mirror.Seen(id)
}

// Settle closes a message from InFlight without processing it again. Pass mirror.Done if the message turns
// out to be done already, or mirror.Failed to give it up.
func (m *Master) Settle(id string, s mirror.State) error { return m.n.mirror.Settle(id, s) }

// Cache returns the replicated cache with that name. The name must be declared in the settings, or be empty
// for the default cache, "FAILOVER_CACHE". The next master finds the entries that the work function writes
// there. Once mastership has ended, a write fails with cache.ErrNotMaster.
func (m *Master) Cache(name string) (*cache.Named, error) { return m.n.Cache(name) }

// Profiler returns the profiler, to which the work function reports the begin and end of each message.
func (m *Master) Profiler() *profiler.Profiler { return m.n.profiler }

// abortWait limits how long an abort waits for its error message to be written.
const abortWait = time.Second

// abort ends the process, because Config.Work has not returned in time, and nothing else can stop a
// goroutine. Outside of cmd no other function calls os.Exit.
func (n *Node) abort(why string) {
	if n.o.Abort == nil { // set the timer first, because writing to the log may block
		time.AfterFunc(abortWait, func() { os.Exit(exitWorkRemains) })
	}
	n.o.Log.Error().Str("why", why).Msg("Aborting")
	if n.o.Abort != nil {
		n.o.Abort(why)
		return
	}
	fmt.Fprintln(os.Stderr, "interlok-ha: "+why)
	os.Exit(exitWorkRemains)
}
