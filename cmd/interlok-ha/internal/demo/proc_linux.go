package demo

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/interlok-ha/interlok-ha/examples/orders/shop"
)

const (
	hasKeeper  = true
	canFreeze  = true
	unicast    = false // whether heartbeats are sent to each peer, see network
	killedWith = "SIGKILL"
)

// ownBinary returns a path from which to start copies of this program. It is a symlink to /proc/PID/exe,
// which stays valid if the binary is rebuilt during the demo. The link is named interlok-ha, for the sake of
// ps.
func ownBinary(dir string) (string, error) {
	binary := filepath.Join(dir, "interlok-ha")
	if err := os.Symlink(fmt.Sprintf("/proc/%d/exe", os.Getpid()), binary); err != nil {
		return "", fmt.Errorf("cannot create a symlink to the binary: %w", err)
	}
	return binary, nil
}

// began returns the time at which an order processor says that it started. The time is on CLOCK_BOOTTIME,
// which all processes on Linux share.
func began(a shop.Attachment) time.Duration { return a.Started }

// childAttr puts a child into its own process group, so that Ctrl+C in the terminal reaches only the demo. It
// also makes the kernel kill the child if the demo dies.
func childAttr() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: unix.SIGKILL}
}

func freeze(p *os.Process) error { return p.Signal(unix.SIGSTOP) }

func thaw(p *os.Process) error { return p.Signal(unix.SIGCONT) }

// kill kills the child p and all other processes in its process group.
func kill(p *os.Process) { _ = unix.Kill(-p.Pid, unix.SIGKILL) }

// process watches for the exit of a process through a pidfd, which becomes readable when the process has
// ended. Unlike a process id, a pidfd never comes to refer to another process.
type process struct{ fd *os.File }

func openProcess(pid int) (*process, error) {
	fd, err := unix.PidfdOpen(pid, unix.PIDFD_NONBLOCK)
	if err != nil {
		return nil, fmt.Errorf("cannot open process %d: %w", pid, err)
	}
	return &process{os.NewFile(uintptr(fd), "pidfd")}, nil
}

// wait blocks until the process has ended, and returns true. It returns false if p.close is called first.
func (p *process) wait() bool {
	c, err := p.fd.SyscallConn()
	if err != nil {
		return false
	}
	ended := false
	_ = c.Read(func(fd uintptr) bool { // waits while false
		n, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, 0)
		ended = n > 0
		return ended || (err != nil && err != unix.EINTR)
	})
	return ended
}

func (p *process) close() { _ = p.fd.Close() }
