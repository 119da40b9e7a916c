package workload

import (
	"errors"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/host/boottime"
)

// keeperTimeout is how long the keeper process may take to carry out a request to stop or kill COMMAND. After
// that the instance kills the keeper, COMMAND and all descendants itself.
const keeperTimeout = 200 * time.Millisecond

// anyEpoch marks a message to the keeper process, such as "stop", that applies whatever the current epoch is.
const anyEpoch = 1<<64 - 1

// Process is one run of COMMAND under a keeper, the helper process that ends COMMAND in time. All
// methods may be called from any goroutine, at any time, and do not block.
type Process struct {
	cfg    Config
	term   Reign
	keeper *os.Process
	run    string   // run is the random value of INTERLOK_HA_RUN, which marks the processes of this run.
	group  int      // group is the result of foregroundGroup: the terminal's process group, or 0 or -1.
	born   uint64   // born is when the keeper started, in clock ticks since boot. Its processes are younger.
	conn   *os.File // conn is the socket to the keeper process.

	started  chan struct{}
	bounded  chan struct{} // bounded is closed once the keeper has received the first lease.
	done     chan struct{}
	pid      atomic.Int64
	lastEcho atomic.Int64 // lastEcho is when the keeper last acknowledged a Feed, on CLOCK_BOOTTIME.
	waiting  atomic.Bool  // waiting is true after Prepare, until Begin is called.
	result   Result       // result says how the run ended. It is valid once done is closed.

	// unkillable is true while processes of COMMAND still exist seconds after they were killed.
	unkillable atomic.Bool

	mu  sync.Mutex // mu guards the fields below.
	seq uint64     // seq is the sequence number of the last frame to the keeper.
	// asked is CauseStopped or CauseKilled once Stop or Kill was called, and otherwise 0. It becomes the cause in the
	// Result if the keeper process dies without a report.
	asked Cause
}

// Prepare starts a keeper, the helper process that runs COMMAND after [Process.Begin]. It can be called before this
// instance becomes master, so that Begin is fast. If [Config.Standby] is set, COMMAND itself also starts now. To
// discard a prepared Process, call Kill.
//
// Prepare returns as soon as the keeper runs. It fails if the program is missing or not executable. Later errors are
// reported in the [Result], once [Process.Done] is closed.
func Prepare(cfg Config, term Reign) (*Process, error) {
	path, err := cfg.resolve()
	if err != nil {
		return nil, err
	}
	return launch(cfg, term, path, func(p *Process) { p.waiting.Store(true) })
}

// Begin starts COMMAND after [Prepare]. COMMAND may run until the given deadline, a CLOCK_BOOTTIME time.
// Begin returns false if the Process was prepared for another epoch or its keeper process is unreachable;
// prepare another one in that case.
func (p *Process) Begin(epoch uint64, deadline time.Duration) bool {
	p.lastEcho.Store(int64(boottime.Now()))
	if p.term.Epoch > 0 && epoch != p.term.Epoch {
		return false
	}
	p.waiting.Store(false)
	return p.Feed(epoch, deadline)
}

// StartBare starts a keeper process that runs no COMMAND. It notifies the peers if this instance dies, and removes the
// floating addresses. It requires Config.Obituary or Config.Addresses, and ignores Config.Command. [Process.Started] is
// closed once the keeper runs, and [Process.Pid] stays 0.
//
// [Process.Feed] need not be called. If it is, the keeper removes the addresses each time the lease expires.
func StartBare(cfg Config, term Reign) (*Process, error) {
	if cfg.Obituary == nil && len(cfg.Addresses) == 0 {
		return nil, errors.New("cannot start keeper: the Config has neither a Command nor an Obituary")
	}
	cfg.Command = nil
	return launch(cfg, term, "", func(*Process) {})
}

// bare reports whether p was created by StartBare, and so runs no COMMAND.
func (p *Process) bare() bool { return p.cfg.Command == nil }

// Feed extends COMMAND's lease to the given deadline, a CLOCK_BOOTTIME time. It returns false if the message
// could not be sent to the keeper process.
//
// A call with an older epoch is ignored. A call with a newer epoch may also shorten the lease.
func (p *Process) Feed(epoch uint64, deadline time.Duration) bool {
	return (!p.bare() || len(p.cfg.Addresses) > 0) && p.send(kindFeed, epoch, deadline)
}

// Stop sends [Config.StopSignal] to COMMAND and its descendants, and kills those that outlive the grace
// period. It does not block, and the caller must keep calling Feed until COMMAND has ended. If Stop is called
// again, the earliest deadline wins.
func (p *Process) Stop(grace time.Duration) {
	grace = max(grace, 0)
	p.killAfter(CauseStopped, grace+keeperTimeout)
	p.send(kindStop, anyEpoch, boottime.Now()+grace)
}

// Kill kills COMMAND and its descendants. It returns at once. If the keeper process does not answer, for
// example because it is frozen, this process kills the keeper, COMMAND and the descendants itself.
func (p *Process) Kill() {
	wait := keeperTimeout
	if !p.send(kindKill, anyEpoch, 0) {
		wait = 0
	}
	p.killAfter(CauseKilled, wait)
}

// killAfter kills the keeper process unless the keeper exits within d. It also records the cause, for the
// Result of a keeper that dies without reporting one.
func (p *Process) killAfter(cause Cause, d time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.asked = max(p.asked, cause)

	// When the keeper is dead, the method watch kills COMMAND and its descendants. If the keeper has already ended,
	// Kill does nothing.
	time.AfterFunc(d, func() { _ = p.keeper.Kill() })
}

// Signal sends a signal to COMMAND's own process.
func (p *Process) Signal(sig syscall.Signal) { p.send(kindSignal, anyEpoch, time.Duration(sig)) }

// Started returns a channel that is closed once COMMAND runs. If COMMAND cannot be started, only the
// channel of Done is closed.
func (p *Process) Started() <-chan struct{} { return p.started }

// Bounded returns a channel that is closed once the keeper process has received the first lease. From then on
// the keeper kills COMMAND when the lease expires.
func (p *Process) Bounded() <-chan struct{} { return p.bounded }

// Pid returns the process id of COMMAND, or 0 before COMMAND has started.
func (p *Process) Pid() int { return int(p.pid.Load()) }

// Done returns a channel that is closed once COMMAND, all its descendants and the keeper process have
// ended. By then the keeper has closed the [Config.HoldFiles] too.
func (p *Process) Done() <-chan struct{} { return p.done }

// Unkillable reports whether processes of COMMAND still exist about two seconds after they were killed. Such processes
// are usually blocked in the kernel, waiting for a file system. The instance calls this method for its status.
func (p *Process) Unkillable() bool { return p.unkillable.Load() }

// Result returns how the run of COMMAND ended. It is valid once the channel of Done is closed.
func (p *Process) Result() Result {
	select {
	case <-p.done:
		return p.result
	default:
		return Result{Code: -1}
	}
}

// LastEcho returns the CLOCK_BOOTTIME time at which the keeper process last acknowledged a [Process.Feed].
// Before the first acknowledgement, it is the time of the call to Start, Prepare or Begin.
//
// If the time is more than half a lease ago, the keeper is unresponsive. The caller must then stop renewing
// the lease, call Kill, and give up the master role.
func (p *Process) LastEcho() time.Duration { return time.Duration(p.lastEcho.Load()) }
