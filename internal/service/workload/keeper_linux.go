package workload

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"runtime/debug"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/interlok-ha/interlok-ha/internal/host/boottime"
	"github.com/interlok-ha/interlok-ha/internal/service/vipholder"
)

// Numbers of the open files that the keeper process inherits from the instance, after standard input,
// output and error.
const (
	fdNodeConn = 3 // socket to the instance

	// The next three descriptors are passed only if the keeper has to announce the instance's death.
	fdListener = 4 // the instance's listening TCP socket
	fdNode     = 5 // pidfd of the instance's process
	fdNote     = 6 // Obituary.Note

	// After these come the instance's lock files (Config.HoldFiles), and then the files for COMMAND.
)

// keeper is the state of the keeper, the helper process that starts COMMAND and ends it in time. Only
// the main goroutine uses it.
type keeper struct {
	lease
	order   order
	environ []string

	pid    int             // process id of COMMAND; 0 before its start
	reaped bool            // whether COMMAND has ended and was reaped; from then on another process may have its id
	status unix.WaitStatus // exit status of COMMAND; valid once reaped
	stopAt time.Duration   // when the grace period of a planned stop ends, on CLOCK_BOOTTIME; 0 = no stop was requested
	cause  Cause           // why COMMAND has to end; 0 = it may go on
	errno  syscall.Errno   // why COMMAND could not be started

	timedOut bool // see Result.TimedOut
	released bool // see releaseAddresses
	warmedUp bool // see warmUp

	notifier *deathNotifier  // announces the death of the instance to its peers; nil without Config.Obituary
	sched    *unix.SchedAttr // the scheduling priority for COMMAND; nil = unknown

	timer int            // timerfd that fires when COMMAND has to end, on CLOCK_BOOTTIME
	poll  [4]unix.PollFd // readable when a frame arrives, the timer fires, COMMAND ends, or the instance ends
	buf   [frameSize]byte
	out   [frameSize]byte
	table procTable
}

// The helper processes of this package run the same binary. They do their work here, before main starts,
// so a program that uses this package needs no code for them.
func init() {
	if len(os.Args) > 2 && os.Args[0] == argv0 && os.Args[1] == verb {
		os.Exit(keeperMain(os.Args[2:], os.Environ()))
	}
}

// keeperMain is the main function of the keeper, the helper process that starts COMMAND and kills it when its
// lease expires. args are the arguments after "keeper", and environ is COMMAND's environment. It returns the
// keeper's exit status once COMMAND and all its descendants are dead.
func keeperMain(args, environ []string) int {
	// Lock the goroutine to its thread, because Linux ties the parent-death signal to threads: a child
	// receives it when the thread that forked it exits, and an exec from another thread clears the setting.
	runtime.LockOSThread()
	switch {
	case len(args) == 1 && args[0] == starterWord:
		return starterMain()
	case len(args) > 3 && (args[0] == activation || args[0] == childWord):
		return execProgram(args[0], args[1:], environ)
	}
	runtime.GOMAXPROCS(1)
	// The keeper process allocates no memory while it runs, so it needs no garbage collector. Without
	// the collector there are no pauses, even on an overloaded machine.
	debug.SetGCPercent(-1)
	debug.SetMemoryLimit(32 << 20)

	o, err := parseOrder(args)
	if err == nil {
		err = checkFiles(o)
	}
	k := &keeper{order: o, lease: lease{instance: o.Instance}, environ: environ}
	k.poll = [4]unix.PollFd{{Fd: fdNodeConn, Events: unix.POLLIN}, {Fd: -1}, {Fd: -1}, {Fd: -1}}
	ignored := make(chan os.Signal, 1)
	if err == nil && o.Linger > 0 {
		k.notifier = &deathNotifier{linger: o.Linger, held: o.Held, stopSignals: ignored}
		k.poll[3] = unix.PollFd{Fd: fdNode, Events: unix.POLLIN}
		err = k.notifier.inherit()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "interlok-ha:", err)
		return 2
	}
	// The keeper process ignores signals that ask it to end. If such a signal goes to the whole process group
	// or cgroup, the instance receives it too, and stops COMMAND in an orderly way.
	notifyAll(ignored)
	if err = k.harden(); err != nil {
		fmt.Fprintln(os.Stderr, "interlok-ha: keeper:", err)
		return 1 // the instance notices the end of the keeper process, and reports it
	}
	k.poll[1] = unix.PollFd{Fd: int32(k.timer), Events: unix.POLLIN}
	k.run()
	return 0
}

// checkFiles checks that the keeper process has inherited all its files and that the first one is a
// socket. It marks them close-on-exec, so that COMMAND does not inherit them.
func checkFiles(o order) error {
	for fd := fdNodeConn; fd < o.firstCommandFD()+len(o.Files); fd++ {
		var stat unix.Stat_t
		err := unix.Fstat(fd, &stat)
		isSocket := stat.Mode&unix.S_IFMT == unix.S_IFSOCK
		if err != nil || (fd == fdNodeConn && !isSocket) {
			return fmt.Errorf("keeper: file %d was not inherited: this process is started by interlok-ha run, not by hand", fd)
		}
		unix.CloseOnExec(fd)
	}
	return os.NewSyscallError("make the socket non-blocking", unix.SetNonblock(fdNodeConn, true))
}

// usualProcesses is the number of processes that the keeper can scan without allocating memory.
const usualProcesses = 4096

// harden sets up the keeper process so that it can kill COMMAND on time, even on an overloaded machine. If it
// returns an error, COMMAND must not be started. Locking memory and raising the priority are best effort.
func (k *keeper) harden() (err error) {
	if err := BecomeSubreaper(); err != nil {
		return err
	}
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return fmt.Errorf("cannot set no_new_privs, which keeps the command from gaining privileges: %w", err)
	}
	if k.timer, err = unix.TimerfdCreate(unix.CLOCK_BOOTTIME, unix.TFD_CLOEXEC|unix.TFD_NONBLOCK); err != nil {
		return fmt.Errorf("cannot create timer: %w", err)
	}
	// Rename the process, so that "killall interlok-ha" does not kill the keeper.
	_ = os.WriteFile(fmt.Sprintf("/proc/self/task/%d/comm", os.Getpid()), []byte("interlok-keeper"), 0)
	// Allocate the process table once, because the keeper runs without garbage collection, and would never free the old
	// array of a slice that grows. The unused capacity costs no memory, because its pages are never touched.
	k.table.procs = make([]proc, 0, usualProcesses)
	Slim()
	// Lock memory against swapping. MCL_ONFAULT locks only the pages that are used, instead of loading the
	// whole binary.
	_ = unix.Mlockall(unix.MCL_CURRENT | unix.MCL_FUTURE | unix.MCL_ONFAULT)
	k.sched, _ = unix.SchedGetAttr(0, 0)
	hurry(0)
	return nil
}

// hurry gives this thread a real-time priority, so that it runs before all ordinary threads.
func hurry(flags uint64) {
	_ = unix.SchedSetAttr(0, &unix.SchedAttr{Size: unix.SizeofSchedAttr, Policy: unix.SCHED_RR, Priority: 1, Flags: flags}, 0)
}

// run starts COMMAND, waits until COMMAND and its descendants are dead, and reports that to the
// instance. If the instance is dead too, run announces its death to the peers.
func (k *keeper) run() {
	if k.order.path == "" {
		k.report(frame{kind: kindStarted})
	}
	for {
		alive := k.reap()
		k.listen()
		if k.poll[3].Revents&unix.POLLIN != 0 { // the instance has ended, even if another process still has the socket to the keeper open
			k.end(causeNodeGone)
		}
		now := boottime.Now()
		if k.order.path == "" && k.over(now) { // there is nothing to kill, and the lease may be renewed
			_ = vipholder.Remove(k.order.Addresses) // if this fails, their lifetime ends them
			k.fed = false
		}
		k.judge(now, alive)
		if k.cause != 0 {
			break
		}
		if k.order.path == "" {
			k.arm()
			_, _ = unix.Poll(k.poll[:], -1)
			continue
		}
		if k.pid == 0 && (k.fed || k.order.Standby) {
			k.start()
			continue
		}
		k.warmUp()
		k.arm()
		// SIGCHLD interrupts this wait when a child exits. The timeout covers a signal that arrives just
		// before the wait: that child is reaped a second late.
		_, _ = unix.Poll(k.poll[:], 1000)
	}
	if k.cause == CauseExited && k.status == 0 && k.reap() {
		k.reportLeft()
	}
	k.killTree()
	if k.pid != 0 {
		// End the cgroup last, because COMMAND could start new processes there until its own end.
		k.order.Cgroup.end(k.releaseAddresses)
	}
	k.releaseAddresses()
	k.reportEnd()
	needsCleanup := k.pid != 0 && len(k.order.Cleanup) > 0
	clean := !needsCleanup || (k.cause == CauseExpired && k.cleanUp())
	// A keeper that never received a lease must not announce the instance's death. The instance may have
	// replaced it with a second keeper, whose COMMAND could still be running. A keeper that gets past this
	// check is the instance's only one.
	if !k.fed && k.order.path != "" {
		return
	}
	h := k.notifier
	gone := k.cause == causeNodeGone
	if h != nil {
		gone = (gone && h.awaitExit()) || h.exited(0)
	}
	if !gone {
		return
	}
	// Remove the floating addresses first, because a peer takes over as soon as it gets the death notice.
	removed := vipholder.Remove(k.order.Addresses) == nil
	clean = clean || k.cleanUp()
	mayAnnounce := clean && removed && h != nil
	if mayAnnounce && h.serve() {
		return // a new instance has started on this machine, and runs its own notification commands
	}
	if len(k.order.Notify) > 0 {
		k.notify()
	}
}

// releaseAddresses removes the floating addresses once if the lease has expired, because the instance may be frozen or
// dead. Call it only after the kill, because the request can block. An instance with a later lease adds them again.
func (k *keeper) releaseAddresses() {
	if !k.released && k.over(boottime.Now()) {
		k.released = true
		_ = vipholder.Remove(k.order.Addresses) // if this fails, their lifetime ends them
	}
}

// notify runs the command that reports the death of the instance. It first closes the files that a new
// instance may need. If the command takes too long, notify kills it and all that it started.
func (k *keeper) notify() {
	for fd := fdNodeConn; fd < k.order.firstCommandFD(); fd++ {
		_ = unix.Close(fd)
	}
	k.runHelper(k.order.Notify, NotifyTimeout)
}

// cleanupTimeout limits the run time of Config.Cleanup.
const cleanupTimeout = 2 * time.Minute

// cleanUp runs Config.Cleanup, and reports whether it has succeeded.
func (k *keeper) cleanUp() bool {
	k.runHelper(k.order.Cleanup, cleanupTimeout)
	// After a crash of the instance, systemd sends one SIGTERM to all its processes. That may come before the
	// command can ignore it.
	if k.reaped && k.status.Signal() == unix.SIGTERM {
		k.runHelper(k.order.Cleanup, cleanupTimeout)
	}
	return k.reaped && k.status == 0
}

// runHelper runs a command after the end of COMMAND. If it takes too long, runHelper kills it and all that it
// started.
func (k *keeper) runHelper(command []string, timeout time.Duration) {
	if k.sched != nil {
		_ = unix.SchedSetAttr(0, k.sched, 0)
	}
	k.pid = 0
	k.reaped = false
	k.poll[2].Fd = -1
	k.pid, _ = syscall.ForkExec(command[0], command, &syscall.ProcAttr{
		Env: k.environ, Files: []uintptr{0, 1, 2},
		Sys: &syscall.SysProcAttr{Setpgid: true, Pdeathsig: unix.SIGKILL},
	})
	for end := boottime.Now() + timeout; k.reap() && !k.reaped && boottime.Now() < end; {
		k.doze(50 * time.Millisecond)
	}
	if !k.reaped { // if the command ended in time, its background processes may go on
		k.killTree()
	}
}

// notifyAll relays all termination signals to c. It catches them rather than ignoring them, because child
// processes would inherit SIG_IGN. Signals that were already ignored at startup stay ignored.
func notifyAll(c chan os.Signal) {
	for _, sig := range []os.Signal{unix.SIGHUP, unix.SIGINT, unix.SIGQUIT, unix.SIGTERM, unix.SIGUSR1, unix.SIGUSR2, unix.SIGALRM} {
		if !signal.Ignored(sig) {
			signal.Notify(c, sig)
		}
	}
}

// listen handles all pending messages from the instance. Their deadlines are absolute, so they are still
// correct if this process was frozen and reads them late.
func (k *keeper) listen() {
	var echo frame
	for {
		n, err := unix.Read(fdNodeConn, k.buf[:])
		if errors.Is(err, unix.EINTR) {
			continue
		}
		if errors.Is(err, unix.EAGAIN) {
			break
		}
		if err != nil || n == 0 {
			k.end(causeNodeGone)
			return
		}
		f := parseFrame(&k.buf)
		if n < frameSize || !k.update(f) {
			continue
		}
		switch f.kind {
		case kindFeed:
			echo = f
		case kindStop:
			k.stop(time.Duration(min(f.value, 1<<63-1)))
		case kindKill:
			k.end(CauseKilled)
		case kindSignal:
			if k.pid != 0 && !k.reaped {
				_ = unix.Kill(k.pid, unix.Signal(f.value))
			}
		}
	}
	if echo.seq != 0 {
		k.report(echo)
	}
}

// judge decides whether to kill all that remains of COMMAND and its descendants. That is due when the lease
// expires, when a graceful stop is over, or when COMMAND exits on its own.
func (k *keeper) judge(now time.Duration, alive bool) {
	switch {
	case k.over(now):
		k.end(CauseExpired)
	case k.stopAt == 0 && k.reaped:
		k.end(CauseExited)
	case k.stopAt != 0 && !alive, k.stopAt != 0 && k.order.StopMain && k.reaped:
		k.end(CauseStopped)
	case k.stopAt != 0 && now >= k.stopAt:
		k.timedOut = true
		k.end(CauseStopped)
	}
}

// end records why COMMAND has to end. Only the first cause is kept.
func (k *keeper) end(cause Cause) { k.cause = cmp.Or(k.cause, cause) }

// start starts COMMAND as a child of the keeper process. COMMAND runs with the instance's scheduling
// priority, and receives the open files that the instance inherited from its own parent.
func (k *keeper) start() {
	attr := &syscall.ProcAttr{
		Env: k.environ, Files: []uintptr{0, 1, 2},
		Sys: &syscall.SysProcAttr{Setpgid: true, Pgid: k.order.Group, Pdeathsig: unix.SIGKILL},
	}
	for i, fd := range k.order.Files {
		for len(attr.Files) < fd {
			attr.Files = append(attr.Files, ^uintptr(0)) // COMMAND starts without an open file of this number
		}
		attr.Files = append(attr.Files, uintptr(k.order.firstCommandFD()+i))
	}
	setEpoch(k.environ, k.epoch)
	k.order.Cgroup.limit("max")
	if k.sched == nil || unix.SchedSetAttr(0, k.sched, 0) != nil {
		hurry(unix.SCHED_FLAG_RESET_ON_FORK) // COMMAND must not inherit the keeper's priority
	}
	pid, err := syscall.ForkExec(k.order.path, k.order.argv, attr)
	hurry(0)
	for i := range k.order.Files {
		_ = unix.Close(k.order.firstCommandFD() + i)
	}
	if err != nil {
		k.errno, _ = errors.AsType[syscall.Errno](err)
		k.end(CauseNotStarted)
		return
	}
	k.pid = pid
	if fd, err := unix.PidfdOpen(pid, 0); err == nil { // the kernel marks a pidfd close-on-exec
		k.poll[2] = unix.PollFd{Fd: int32(fd), Events: unix.POLLIN}
	}
	k.report(frame{kind: kindStarted, value: uint64(pid)})
}

// warmUp scans the process table once, so that killing COMMAND later does not have to wait for code or memory to be
// paged in. The scan happens when the keeper is first idle, which on a slave is long before any takeover. If the scan
// were left until the takeover, it would compete for the CPU with the starting COMMAND.
func (k *keeper) warmUp() {
	if !k.warmedUp {
		k.warmedUp = true
		_ = k.table.scan()
	}
}

// stop begins a graceful stop, with a deadline after which the remaining processes are killed. It sends the
// stop signal to COMMAND and all its descendants, or only to COMMAND if StopMain is set.
func (k *keeper) stop(at time.Duration) {
	if k.stopAt != 0 {
		k.stopAt = min(k.stopAt, at)
		return
	}
	k.stopAt = max(at, 1)
	if k.pid == 0 {
		k.end(CauseStopped)
		return
	}
	if k.order.StopMain {
		if !k.reaped {
			_ = unix.Kill(k.pid, k.order.Stop)
		}
		return
	}
	// First signal the whole process group in one call, so that no process can escape by a fork. Then signal
	// the descendants outside the group.
	group := 0
	if !k.reaped {
		group = k.pid
		_ = unix.Kill(-group, k.order.Stop)
	}
	for p := range k.table.descendants {
		if p.group != group {
			k.table.signal(p, k.order.Stop)
		}
	}
}

// reap reaps all children that have exited, and reports whether any child is left. This process is a
// subreaper, so having no children means that COMMAND and all its descendants are dead.
func (k *keeper) reap() bool {
	for {
		var status unix.WaitStatus
		pid, err := unix.Wait4(-1, &status, unix.WNOHANG|unix.WALL, nil)
		switch {
		case err == unix.EINTR:
		case err != nil:
			return false
		case pid == 0:
			return true
		case pid == k.pid:
			k.reaped = true
			k.status = status
			if fd := k.poll[2].Fd; fd >= 0 {
				k.poll[2].Fd = -1
				_ = unix.Close(int(fd))
			}
		}
	}
}

// reportLeft sends the instance the name and pid of each process that COMMAND has left running.
func (k *keeper) reportLeft() {
	for p := range k.table.descendants {
		name := k.table.name(p.pid)
		_ = k.report(frame{kind: kindLeft, epoch: binary.BigEndian.Uint64(name[:8]), seq: uint64(p.pid), value: binary.BigEndian.Uint64(name[8:])})
	}
}

// killTree kills COMMAND and all its descendants and returns once none is left. It never gives up,
// because the next master must not start to work while one of them lives.
func (k *keeper) killTree() {
	if k.pid != 0 && !k.reaped {
		_ = unix.Kill(-k.pid, unix.SIGKILL) // COMMAND was not reaped yet, so no other process can have its id
	}
	for pause := 100 * time.Microsecond; k.reap(); pause = min(2*pause, 50*time.Millisecond) {
		if k.notifier != nil {
			k.notifier.exited(0) // if the instance has died, this records the time of death for the death notice
		}
		// Wait a little before the first scan of the process table. Most often COMMAND's process group
		// contains all descendants, and a scan takes long on a host with many processes.
		if pause > time.Millisecond {
			for p := range k.table.descendants {
				k.table.signal(p, unix.SIGKILL)
			}
			for pid := range k.table.ownChildren {
				_ = unix.Kill(pid, unix.SIGKILL) // the keeper then adopts its children, which the next round kills
			}
		}
		if pause > slowDeath && k.order.Cgroup.Dir == "" {
			k.releaseAddresses()
		}
		k.doze(pause)
	}
}

// reportEnd reports to the instance how COMMAND ended, after all its descendants are dead.
func (k *keeper) reportEnd() {
	status := uint64(noStatus)
	if k.reaped {
		status = uint64(uint32(k.status))
	}
	if k.timedOut {
		status |= timedOutBit
	}
	if k.cause == CauseNotStarted {
		k.reportReliably(frame{kind: kindFailed, value: uint64(k.errno)})
	}
	k.reportReliably(frame{kind: kindEnded, value: uint64(k.cause)<<32 | status})
}

// report sends a message to the instance without blocking, and fails if the socket is full. If a lease
// acknowledgement is lost in this way, the instance treats the keeper process as unresponsive.
func (k *keeper) report(f frame) error {
	f.instance = k.instance
	f.epoch = cmp.Or(f.epoch, k.epoch)
	f.put(&k.out)
	for {
		_, err := unix.Write(fdNodeConn, k.out[:])
		if err != unix.EINTR {
			return err
		}
	}
}

// reportReliably sends a message to the instance, and retries for as long as the socket's buffer is full.
func (k *keeper) reportReliably(f frame) {
	for errors.Is(k.report(f), unix.EAGAIN) {
		room := [1]unix.PollFd{{Fd: fdNodeConn, Events: unix.POLLOUT}}
		_, _ = unix.Poll(room[:], 1000)
	}
}

// arm schedules the killing of COMMAND for the end of the lease, or for the end of the shutdown grace period
// if that comes first.
func (k *keeper) arm() {
	var spec unix.ItimerSpec
	next := k.until
	if k.stopAt != 0 && (!k.fed || k.stopAt < next) {
		next = k.stopAt
	}
	if k.fed || k.stopAt != 0 {
		spec.Value = unix.NsecToTimespec(max(1, int64(next)))
	}
	_ = unix.TimerfdSettime(k.timer, unix.TFD_TIMER_ABSTIME, &spec, nil)
}

// doze waits until a child process ends, but for at most the given time.
func (k *keeper) doze(pause time.Duration) {
	timeout := unix.NsecToTimespec(int64(pause))
	_, _ = unix.Ppoll(nil, &timeout, nil)
}
