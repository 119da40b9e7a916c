//go:build !linux

package demo

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/interlok-ha/interlok-ha/examples/orders/shop"
	"github.com/interlok-ha/interlok-ha/internal/host/boottime"
)

const (
	hasKeeper = false
	unicast   = true // whether heartbeats are sent to each peer, see network
)

// ownBinary returns the path of the binary of this process.
func ownBinary(string) (string, error) {
	binary, err := os.Executable()
	if err != nil {
		return "", fmt.Errorf("cannot find the binary: %w", err)
	}
	return binary, nil
}

// began returns the start time of a demo application that has just connected. It uses the current time
// instead of the application's own timestamp, because outside Linux two processes may not share a clock.
func began(shop.Attachment) time.Duration { return boottime.Now() }

// kill kills the process of an instance. Unlike on Linux, there are no child processes to kill with it.
func kill(p *os.Process) { _ = p.Kill() }

// process is a handle for waiting until another process exits. Outside Linux it polls the process id.
type process struct {
	pid   int
	open  context.Context
	close context.CancelFunc
}

func openProcess(pid int) (*process, error) {
	if !alive(pid) {
		return nil, fmt.Errorf("cannot open process %d: %w", pid, os.ErrProcessDone)
	}
	p := &process{pid: pid}
	p.open, p.close = context.WithCancel(context.Background())
	return p, nil
}

// wait returns true when the process has ended, and false after close.
func (p *process) wait() bool {
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for alive(p.pid) {
		select {
		case <-tick.C:
		case <-p.open.Done():
			return false
		}
	}
	return true
}
