package workload

import (
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// pidfd opens a pidfd of this process, so that the keeper process can detect its death and notify the peers.
// It returns nil if Config.Obituary is not set. If pidfds are not available, COMMAND runs without that
// notification.
func (p *Process) pidfd() (*os.File, error) {
	if p.cfg.Obituary == nil {
		return nil, nil
	}
	if err := p.cfg.Obituary.validate(); err != nil {
		return nil, fmt.Errorf("obituary: %w", err)
	}

	self, err := unix.PidfdOpen(os.Getpid(), 0) // the kernel marks a pidfd close-on-exec
	if err == nil {
		return os.NewFile(uintptr(self), "pidfd"), nil
	}

	err = fmt.Errorf("obituary: %w", os.NewSyscallError("pidfd_open", err))
	if p.bare() {
		return nil, err
	}
	p.cfg.Log.Warn().Err(err).
		Msg("If this instance dies, its peers cannot be notified, and will notice it only by missing heartbeats")
	return nil, nil
}
