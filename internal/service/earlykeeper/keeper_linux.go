package earlykeeper

import (
	"syscall"
	"unsafe"
)

// The files that the keeper inherits.
const (
	fdOrder    = 3 + iota // pipe from the instance, which keeps its end open
	fdListener            // the instance's listening TCP socket
	fdInstance            // pidfd of the instance's process
	fdLock                // lock on the state directory
	fdNote                // the workload.Note, which ends each notice
)

// noteSize is the size of a workload.Note. This package cannot import that one, because it has to start first.
const noteSize = 16

// These times are in nanoseconds.
const (
	second = int64(1e9)
	// quietPeriod is how long the keeper waits for another peer after it has answered one.
	quietPeriod = second
	// readTime is the time that a peer gets to read the notice. Closing a socket with unread data causes a TCP
	// reset, which could discard the notice.
	readTime = second / 5
)

// maxConns limits the answered connections that stay open. At the limit the oldest one is closed.
const maxConns = 512

func init() {
	if _, isKeeper := syscall.Getenv(Variable); isKeeper {
		syscall.Exit(keep())
	}
	if _, isGuard := syscall.Getenv(GuardVariable); isGuard {
		guard()
		syscall.Exit(0)
	}
}

// keep waits until the instance has died, and then announces that. It returns the exit status.
func keep() int {
	detach()

	var order [OrderSize]byte
	if n, _ := syscall.Read(fdOrder, order[:]); n != OrderSize {
		return 2
	}

	proof := order[:OrderSize-8]
	linger := int64(0)
	for _, b := range order[OrderSize-8:] {
		linger = linger<<8 | int64(b)
	}

	await(-1, fdOrder, fdInstance)
	// The pipe from the instance has closed, or its process has ended. A closed pipe alone proves no death, because the
	// instance may have executed another program. So wait for the end of the process too.
	if dead, _ := await(now()+linger, fdInstance, -1); dead {
		announce(proof, linger)
	}
	return 0
}

// detach makes this process ignore the signals that may be sent to all processes of the service, and renames it, so
// that killall spares it too. The keeper goes on if a step fails.
func detach() {
	ignore := unsafe.Pointer(&[8]uintptr{1}) // a struct sigaction with SIG_IGN
	for _, s := range []syscall.Signal{
		syscall.SIGHUP, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGTERM, syscall.SIGUSR1, syscall.SIGUSR2,
	} {
		_, _, _ = syscall.RawSyscall6(syscall.SYS_RT_SIGACTION, uintptr(s), uintptr(ignore), 0, 8, 0, 0)
	}

	name := []byte("interlok-keeper\x00")
	_, _, _ = syscall.RawSyscall(syscall.SYS_PRCTL, syscall.PR_SET_NAME, uintptr(unsafe.Pointer(&name[0])), 0)
}

// announce sends the notice of the instance's death to each peer that connects, for at most linger nanoseconds. It ends
// early if no further peer connects for quietPeriod. It also ends if a new instance writes to the lock file, because
// that instance may need the port.
func announce(proof []byte, linger int64) {
	died := now()

	note := make([]byte, noteSize)
	if size, _ := syscall.Pread(fdNote, note, 0); size != noteSize { // The read fails if the instance had no note.
		note = nil
	}

	successor, err := syscall.InotifyInit1(syscall.IN_CLOEXEC)
	if err == nil { // The watch is added before the lock is released, so that no write is missed.
		_, _ = syscall.InotifyAddWatch(successor, "/proc/self/fd/"+string(rune('0'+fdLock)), syscall.IN_MODIFY)
	}

	_ = syscall.Close(fdLock)
	_ = syscall.SetNonblock(fdListener, true)

	var conns []int
	var answered int64
	listener := fdListener
	for end := died + linger; now() < end; {
		connects, succeeded := await(end, listener, successor)
		if succeeded && !connects {
			break
		}

		fd, _, err := syscall.Accept4(fdListener, syscall.SOCK_NONBLOCK|syscall.SOCK_CLOEXEC)
		if err == syscall.EINVAL { // The instance shut the listener down when its address changed.
			listener = -1
			continue
		}
		if err != nil { // the peer has gone, or no file descriptor is free
			await(now()+second/1000, -1, -1)
			continue
		}

		answered = now()
		end = min(died+linger, answered+quietPeriod)

		// The notice consists of a tag, the instance's id and secret, and the nanoseconds since the death in big
		// endian.
		notice := append([]byte("ILHO"), proof...)
		for shift := 56; shift >= 0; shift -= 8 {
			notice = append(notice, byte((answered-died)>>shift))
		}
		notice = append(notice, note...)
		_, _ = syscall.SendmsgN(fd, notice, nil, nil, syscall.MSG_NOSIGNAL) // fails only if the peer has gone
		_ = syscall.Shutdown(fd, syscall.SHUT_WR)

		conns = append(conns, fd)
		if len(conns) > maxConns {
			_ = syscall.Close(conns[0])
			conns = conns[1:]
		}
	}

	_ = syscall.Close(fdListener)
	await(answered+readTime, -1, -1)
}

// await waits until one of two file descriptors is readable or closed, or until the deadline. It reports for each
// whether it is. A negative descriptor is ignored, and a negative deadline means no deadline.
func await(deadline int64, a, b int) (first, other bool) {
	const pollIn = 1
	files := [2]struct {
		fd              int32
		events, revents int16
	}{{fd: int32(a), events: pollIn}, {fd: int32(b), events: pollIn}}

	for {
		var timeout *syscall.Timespec
		if deadline >= 0 {
			timeout = new(syscall.NsecToTimespec(max(0, deadline-now())))
		}
		_, _, errno := syscall.Syscall6(syscall.SYS_PPOLL,
			uintptr(unsafe.Pointer(&files)), uintptr(len(files)), uintptr(unsafe.Pointer(timeout)), 0, 0, 0)
		if errno != syscall.EINTR {
			const invalid = 0x20 // POLLNVAL must not count as the instance's death
			return files[0].revents&^invalid != 0, files[1].revents&^invalid != 0
		}
	}
}

// now returns the time of CLOCK_BOOTTIME in nanoseconds.
func now() int64 {
	const clockBoottime = 7
	var t syscall.Timespec
	_, _, _ = syscall.RawSyscall(syscall.SYS_CLOCK_GETTIME, clockBoottime, uintptr(unsafe.Pointer(&t)), 0)
	return t.Nano()
}
