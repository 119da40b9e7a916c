package system

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"
)

// Freeze stops processes with SIGSTOP, and waits until the signal has taken effect. The kernel gives the signal to one
// thread, which stops the others only when it next runs. Until then they go on working, and answer requests.
func Freeze(pids ...int) error {
	for _, pid := range pids {
		if err := syscall.Kill(pid, syscall.SIGSTOP); err != nil {
			return fmt.Errorf("freeze process %d: %w", pid, err)
		}
	}
	deadline := time.Now().Add(time.Minute)
	for _, pid := range pids {
		for runs(pid) {
			if time.Now().After(deadline) {
				return fmt.Errorf("process %d still runs a minute after SIGSTOP", pid)
			}
			time.Sleep(time.Millisecond)
		}
	}
	return nil
}

// runs reports whether a process has neither stopped nor ended. Once one thread has stopped, the others stop before
// they leave the kernel, so a thread that waits for a slow disk need not be waited for.
func runs(pid int) bool {
	alive := false
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid))
	for _, file := range threads {
		stat, _ := os.ReadFile(file) // It is empty if the thread has ended.
		// The state follows the name, which is in parentheses: see proc_pid_stat(5).
		fields := bytes.Fields(stat[bytes.LastIndexByte(stat, ')')+1:])
		if len(fields) == 0 {
			continue
		}
		switch fields[0][0] {
		case 'T':
			return false
		case 'Z', 'X':
		default:
			alive = true
		}
	}
	return alive
}
