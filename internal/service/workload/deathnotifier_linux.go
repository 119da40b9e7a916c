package workload

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"github.com/interlok-ha/interlok-ha/internal/host/boottime"
)

const (
	// maxConns limits the connections that stay open after they were answered. At the limit the oldest one is
	// closed, because its peer has surely read the answer by then.
	maxConns = 512
	// closeTimeout is the minimum time that a peer gets to read the answer before its connection is closed.
	// Closing a socket with unread data causes a TCP reset, which could discard the answer.
	closeTimeout = 200 * time.Millisecond
	// quietPeriod is how long the notifier waits for another peer to connect before it stops. After a
	// termination signal, the notifier also runs for at most this long.
	quietPeriod = time.Second
)

// deathNotifier sends peers the death notice, a message which proves that an instance and all its descendants
// are dead. The notifier runs in the keeper, a helper process that outlives the instance.
type deathNotifier struct {
	linger      time.Duration    // linger limits the wait for the instance to exit, and then for peers.
	held        int              // held is the number of Config.HoldFiles that this process has open.
	stopSignals <-chan os.Signal // stopSignals receives the signals that request the end of the keeper.
	deathProof  [deathProofSize]byte

	died  time.Duration // died is when the instance was first found dead, on CLOCK_BOOTTIME, or 0.
	conns [maxConns]int // conns has the connections that were answered, and are still open.
	count int           // count is the number of all connections that were answered.
}

// inherit sets up the notifier from the file descriptors inherited from the instance. It reads the secret
// that authenticates the death notice, and makes the listening socket non-blocking.
func (h *deathNotifier) inherit() error {
	if n, _ := unix.Read(fdNodeConn, h.deathProof[:]); n < deathProofSize {
		return errors.New("keeper: this process received no secret for the death notice; " +
			"it is started by interlok-ha run, not by hand")
	}

	// The socket need not listen any more, because the instance may just have moved to another address.
	kind, err := unix.GetsockoptInt(fdListener, unix.SOL_SOCKET, unix.SO_TYPE)
	if err != nil || kind != unix.SOCK_STREAM {
		return fmt.Errorf("keeper: file descriptor %d is not a listening socket", fdListener)
	}

	if err := unix.SetNonblock(fdListener, true); err != nil {
		return fmt.Errorf("keeper: cannot make the listener non-blocking: %w", err)
	}
	return nil
}

// exited reports whether the instance's process has exited, waiting up to timeoutMs for that. It polls a
// pidfd, because a closed socket would not prove that the process is dead.
func (h *deathNotifier) exited(timeoutMs int) bool {
	if h.died != 0 {
		return true
	}

	set := [1]unix.PollFd{{Fd: int32(fdNode), Events: unix.POLLIN}}
	_, _ = unix.Poll(set[:], timeoutMs)
	if set[0].Revents&unix.POLLIN == 0 {
		return false
	}

	h.died = boottime.Now()
	return true
}

// awaitExit waits for the instance's process to exit, and returns false if that takes longer than h.linger.
func (h *deathNotifier) awaitExit() bool {
	for deadline := boottime.Now() + h.linger; !h.exited(100); {
		if boottime.Now() >= deadline {
			return false
		}
	}
	return true
}

// serve sends the death notice to every peer that connects. Call it only after the instance and all its
// descendants have died. If a new instance starts, serve frees the listening port early and returns true.
func (h *deathNotifier) serve() (succeeded bool) {
	now := boottime.Now()
	limit := now + h.linger // when serve has to end, even if peers still connect
	end := limit
	last := time.Duration(0)

	detachStdio()
	set := [2]unix.PollFd{{Fd: int32(fdListener), Events: unix.POLLIN}, {Fd: int32(h.release()), Events: unix.POLLIN}}

	for now < end && !succeeded {
		if len(h.stopSignals) > 0 {
			h.stopSignals = nil
			limit = min(limit, now+quietPeriod)
			end = min(end, limit)
		}

		_, _ = unix.Poll(set[:], 100) // a signal interrupts Poll, and arrives in h.stopSignals a moment later
		now = boottime.Now()
		succeeded = set[1].Revents != 0
		if set[0].Revents&unix.POLLHUP != 0 {
			// The instance shut the listener down when its address changed. Only a new instance can still come.
			set[0] = unix.PollFd{Fd: -1}
		}

		// Answer all peers that are waiting, because the outer loop may end after this round.
		for n := 0; set[0].Revents != 0 && n < maxConns && h.notifyPeer(); n++ {
			last = now
			end = min(limit, now+quietPeriod)
		}
	}

	_ = unix.Close(fdListener)
	time.Sleep(last + closeTimeout - now)
	return succeeded
}

// detachStdio detaches this process like a daemon. It redirects stdin, stdout and stderr to /dev/null, so that a
// reader of the output sees EOF. It also changes to the root directory, so that it blocks no unmount.
func detachStdio() {
	if null, err := unix.Open("/dev/null", unix.O_RDWR|unix.O_CLOEXEC, 0); err == nil {
		for fd := range 3 {
			_ = unix.Dup3(null, fd, 0)
		}
		_ = unix.Close(null)
	}

	_ = unix.Chdir("/")
	_ = unix.Close(fdNodeConn)
}

// release closes the lock files (Config.HoldFiles), so that a new instance can start. It returns an inotify
// descriptor that becomes readable when the new instance writes to a lock file. The result is -1 if inotify
// is not available.
func (h *deathNotifier) release() int {
	watch, err := unix.InotifyInit1(unix.IN_CLOEXEC | unix.IN_NONBLOCK)
	if err != nil {
		watch = -1
	}

	for fd := fdNote + 1; fd <= fdNote+h.held; fd++ {
		if watch >= 0 {
			// Add the watch before closing the file, so that no write is missed.
			_, _ = unix.InotifyAddWatch(watch, "/proc/self/fd/"+strconv.Itoa(fd), unix.IN_MODIFY)
		}
		_ = unix.Close(fd)
	}
	return watch
}

// notifyPeer sends the death notice to one peer that has connected. It returns false if there is none.
func (h *deathNotifier) notifyPeer() bool {
	fd, _, err := unix.Accept4(fdListener, unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC)
	if err != nil { // the peer has gone, or no file descriptor is free; the caller tries again
		time.Sleep(time.Millisecond)
		return false
	}

	notice := binary.BigEndian.AppendUint64(append([]byte("ILHO"), h.deathProof[:]...), uint64(boottime.Now()-h.died))
	var note [noteSize]byte
	if size, _ := unix.Pread(fdNote, note[:], 0); size == noteSize { // The read fails if the instance had no note.
		notice = append(notice, note[:]...)
	}

	// The write does not block, because the send buffer is empty. If the peer is gone, the error does not matter.
	_, _ = unix.Write(fd, notice)
	_ = unix.Shutdown(fd, unix.SHUT_WR)

	oldest := &h.conns[h.count%maxConns]
	if h.count >= maxConns {
		_ = unix.Close(*oldest)
	}
	*oldest = fd
	h.count++
	return true
}
