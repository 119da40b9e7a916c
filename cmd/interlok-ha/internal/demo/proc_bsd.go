//go:build darwin || dragonfly || freebsd || netbsd || openbsd

package demo

import (
	"os"
	"syscall"
)

const (
	canFreeze  = true
	killedWith = "SIGKILL"
)

// childAttr puts a child into its own process group, so that Ctrl+C in the terminal reaches only the demo.
//
// It also ensures that a frozen child exits if the demo is killed: POSIX sends SIGHUP and SIGCONT to an
// orphaned process group that has a stopped member.
func childAttr() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

func freeze(p *os.Process) error { return p.Signal(syscall.SIGSTOP) }

func thaw(p *os.Process) error { return p.Signal(syscall.SIGCONT) }

// alive reports whether a process exists. The demo waits for each child, so none
// stays a zombie.
func alive(pid int) bool { return syscall.Kill(pid, 0) == nil }
