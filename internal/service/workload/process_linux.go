package workload

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/interlok-ha/interlok-ha/internal/host/boottime"
)

// These are the first two arguments of each helper process that this package starts from the running
// binary.
const (
	argv0 = "interlok-ha"
	verb  = "keeper"
)

// launch starts a keeper process for the program at path. It calls beforeStart just before that, so that the
// caller can queue the first message for the keeper.
func launch(cfg Config, reign Reign, path string, beforeStart func(*Process)) (_ *Process, err error) {
	p := &Process{
		cfg: cfg, term: reign, run: rand.Text(),
		started: make(chan struct{}), bounded: make(chan struct{}), done: make(chan struct{}),
	}
	defer func() {
		if err != nil {
			err = fmt.Errorf("cannot start keeper: %w", err)
		}
	}()
	self, err := p.pidfd()
	if err != nil {
		return nil, err
	}
	defer func() { _ = self.Close() }() // Close does nothing if self is nil
	var its *os.File
	if p.conn, its, err = socketPair(unix.SOCK_NONBLOCK); err != nil {
		return nil, err
	}
	defer func() { _ = its.Close() }()
	if self != nil {
		// Send the secret over the socket, because other processes can read the arguments and the
		// environment of a process.
		_, _ = p.conn.Write(slices.Concat(cfg.Obituary.Instance[:], cfg.Obituary.Secret[:])) // this does not block, because the send buffer is empty
	}
	beforeStart(p)
	p.lastEcho.Store(int64(boottime.Now()))
	if p.keeper, err = p.startKeeper(path, its, self); err != nil {
		_ = p.conn.Close()
		return nil, err
	}
	p.born = startOf(p.keeper.Pid)
	go p.watch()
	return p, nil
}

// startKeeper starts the keeper process, which talks to the instance through conn. The keeper runs in a new
// session. If the keeper dies, the instance finds the remaining processes by that session's id.
//
// The exception is an instance in the foreground of a terminal: COMMAND then joins the instance's process
// group, so that it can use the terminal.
func (p *Process) startKeeper(path string, conn, self *os.File) (*os.Process, error) {
	files := []*os.File{p.cfg.Stdin, p.cfg.Stdout, p.cfg.Stderr, conn}
	o := order{
		Instance: [8]byte(p.term.ID[:8]), Held: len(p.cfg.HoldFiles),
		Standby: p.cfg.Standby, path: path, argv: p.cfg.Command,
		Addresses: p.cfg.Addresses, Notify: slices.Clone(p.cfg.Notify), Cgroup: p.cfg.Cgroup,
		Stop: cmp.Or(unix.SignalNum("SIG"+strings.ToUpper(p.cfg.StopSignal)), unix.SIGTERM), StopMain: p.cfg.StopMain,
	}
	o.Cleanup = p.cfg.Cleanup
	if len(o.Notify) > 0 {
		o.Notify[0], _ = Config{Command: o.Notify}.resolve() // an absolute path, because the keeper process changes its working directory
	}
	if self != nil {
		o.Linger = p.cfg.Obituary.Linger
		files = append(files, p.cfg.Obituary.Listener, self, p.cfg.Obituary.Note.FileOr(self))
	}
	files = append(files, p.cfg.HoldFiles...)
	if !p.bare() {
		if activated(p.cfg.Env) {
			o.path = ownProgram
			o.argv = append([]string{argv0, verb, activation, path}, p.cfg.Command...)
		}
		for _, f := range inherited() {
			o.Files = append(o.Files, int(f.Fd()))
			files = append(files, f)
		}
		p.group = foregroundGroup(p.cfg.Stdin)
		if p.group < 0 {
			files[0] = nil
		}
		o.Group = max(p.group, 0)
	}
	return startChild(child{
		Path: cmp.Or(p.cfg.Executable, ownProgram), Dir: p.cfg.Dir, Session: o.Group == 0,
		Args: append([]string{argv0, verb}, o.args()...), Env: p.term.environ(p.cfg.Env, p.run),
	}, files...)
}

// Runs reports whether pid is COMMAND's own process or a descendant of it.
func (p *Process) Runs(pid int) bool {
	var table procTable
	for line, ok := table.read(pid); ok; line, ok = table.read(line.ppid) {
		if line.ppid == p.keeper.Pid {
			return true
		}
	}
	return false
}

// send sends one frame to the keeper process, and reports whether the socket had room for it.
func (p *Process) send(k kind, epoch uint64, at time.Duration) (sent bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.seq++
	var b [frameSize]byte
	frame{
		instance: [8]byte(p.term.ID[:8]), epoch: epoch, kind: k, seq: p.seq, value: uint64(max(at, 0)),
	}.put(&b)
	raw, err := p.conn.SyscallConn()
	if err != nil {
		return false
	}
	_ = raw.Write(func(fd uintptr) bool { // if the socket is closed, Write returns an error and sent stays false
		n, _ := unix.Write(int(fd), b[:])
		sent = n == frameSize
		return true // do not wait for room in the socket
	})
	return sent
}

// watch handles the reports of the keeper process until the keeper, COMMAND and all descendants are
// dead. It runs in the only goroutine of a Process.
func (p *Process) watch() {
	log := p.cfg.Log.With().Int("keeper", p.keeper.Pid).Logger()
	ended := p.listen()
	if ended && len(p.cfg.Cleanup) > 0 {
		_ = p.keeper.Kill() // this process is running, so the cleanup is its own job
	}
	state, _ := p.keeper.Wait() // the state is only for the log, because the keeper reports the result
	forget(p.keeper.Pid)
	if !ended {
		p.result = p.lost()
		switch {
		case p.waiting.Load(): // there is nothing to report, because COMMAND had not begun to work
		case p.result.Cause == CauseKeeperLost:
			log.Warn().Str("state", state.String()).Msg("The keeper process of the command has died; killing all processes that the command started")
		default:
			log.Warn().Msg("The keeper process of the command did not answer and was killed; killing all processes that the command started")
		}
		if !p.bare() { // a keeper without a COMMAND has no descendants that could be left
			sweeper := newSweeper(p.run, p.born)
			if p.group > 0 {
				sweeper.session = 0 // the descendants may be in the session of this process, and processes in this session are otherwise not killed
			}
			sweeper.sweep(func(left int) {
				log.Error().Int("processes", left).Msg("Some processes that the command started cannot be killed; trying again")
				p.unkillable.Store(true)
			})
			p.endCgroup()
			p.unkillable.Store(false)
		}
	}
	_ = p.conn.Close()
	if p.bare() || p.waiting.Load() {
		log.Debug().Stringer("result", p.result).Msg("Keeper ended")
	} else {
		log.Info().Stringer("result", p.result).Msg("Command ended")
	}
	close(p.done)
}

// cgroupPatience is how long the killed processes of a cgroup may take to exit before they count as unkillable.
const cgroupPatience = time.Second

// endCgroup kills the processes that another program runs for COMMAND, such as a container, and waits for their end.
func (p *Process) endCgroup() {
	began := time.Now()
	p.cfg.Cgroup.end(func() {
		if time.Since(began) >= cgroupPatience && !p.unkillable.Swap(true) {
			p.cfg.Log.Error().Str("cgroup", p.cfg.Cgroup.Dir).
				Msg("Some processes in the cgroup of the command cannot be killed; trying again")
		}
	})
}

// listen handles the reports of the keeper process. It returns true when the keeper has reported that
// COMMAND and all descendants are dead, and false if the socket closes before that.
func (p *Process) listen() bool {
	var startErr error
	var left []string
	bounded := sync.OnceFunc(func() { close(p.bounded) })
	for b := new([frameSize]byte); ; {
		if _, err := io.ReadFull(p.conn, b[:]); err != nil {
			return false
		}
		switch f := parseFrame(b); f.kind {
		case kindFeed:
			p.lastEcho.Store(int64(boottime.Now()))
			bounded()
		case kindStarted:
			p.pid.Store(int64(f.value))
			close(p.started)
			if p.bare() {
				p.cfg.Log.Debug().Int("keeper", p.keeper.Pid).Msg("Keeper started")
				continue
			}
			said := "Command started"
			if p.waiting.Load() {
				said = "Command started in standby"
			}
			// The arguments stay out of the log, because they may contain a password.
			p.cfg.Log.Info().Int64("pid", p.pid.Load()).Str("program", p.cfg.Command[0]).Msg(said)
		case kindFailed:
			startErr = startError(p.cfg.Command[0], syscall.Errno(f.value))
		case kindLeft:
			name := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, f.epoch), f.value)
			left = append(left, fmt.Sprintf("%s (pid %d)", bytes.TrimRight(name, "\x00"), f.seq))
		case kindEnded:
			if len(left) > 0 {
				p.cfg.Log.Warn().Strs("killed", left).Msg("The command ended and left other processes behind, which were killed. It must stay in the foreground, so look for an option like --foreground or --no-daemon")
			}
			p.result = outcome(f.value, startErr)
			return true
		}
	}
}

// outcome decodes the keeper's final message into a Result. startErr is non-nil if COMMAND failed to start.
func outcome(value uint64, startErr error) Result {
	if startErr != nil {
		return FailedStart(startErr)
	}
	r := Result{Cause: Cause(value &^ timedOutBit >> 32), Code: -1, TimedOut: value&timedOutBit != 0}
	if value&noStatus == noStatus {
		return r
	}
	switch status := unix.WaitStatus(value & noStatus); {
	case status.Exited():
		r.Code = status.ExitStatus()
	case status.Signaled():
		r.Signal = int(status.Signal())
		r.Code = 128 + r.Signal
	}
	return r
}

// lost builds the Result when the keeper process died without reporting one. COMMAND then counts as killed by
// SIGKILL, which the kernel sends it when the keeper dies.
func (p *Process) lost() Result {
	p.mu.Lock()
	defer p.mu.Unlock()
	r := Result{Cause: cmp.Or(p.asked, CauseKeeperLost), Code: -1}
	if p.pid.Load() != 0 {
		r.TimedOut = p.asked == CauseStopped
		r.Signal = int(unix.SIGKILL)
		r.Code = 128 + r.Signal
	}
	return r
}
