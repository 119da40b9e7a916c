//go:build linux

package lab

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/test/system"
)

// Freeze stops processes, and waits until they have stopped.
func Freeze(t testing.TB, pids ...int) {
	t.Helper()
	if err := system.Freeze(pids...); err != nil {
		t.Fatal(err)
	}
}

// Descendants returns the live processes that run for an instance of the cluster: keepers, commands, and all that
// they have started.
func (c *Cluster) Descendants() []int {
	return slices.DeleteFunc(c.processes("INTERLOK_HA_CLUSTER="+c.Name), func(pid int) bool { return !Alive(pid) })
}

// processes returns the processes that the cluster has started, and their descendants, if they have all the variables,
// which are given as NAME=value. It recognises them by the cluster's folder, because another cluster on this machine
// may have the same name.
func (c *Cluster) processes(variables ...string) []int {
	variables = append(variables, c.runtimeVariable())
	files, _ := filepath.Glob("/proc/[0-9]*/environ")
	var pids []int
	for _, f := range files {
		b, _ := os.ReadFile(f) // It is empty for a dead process.
		environ := strings.Split(string(b), "\x00")
		if slices.ContainsFunc(variables, func(v string) bool { return !slices.Contains(environ, v) }) {
			continue
		}
		if pid, err := strconv.Atoi(filepath.Base(filepath.Dir(f))); err == nil {
			pids = append(pids, pid)
		}
	}
	return pids
}

// killAll kills every process that was started for the cluster, and waits until none of them can write any more.
// These include keepers, and instances that a shell has started.
func (c *Cluster) killAll() {
	var killed []int
	Wait(c.t, "the end of all processes of "+c.Name, time.Minute, func() bool {
		found := c.processes()
		for _, pid := range found {
			_ = syscall.Kill(pid, syscall.SIGKILL)
		}
		killed = slices.DeleteFunc(append(killed, found...), func(pid int) bool { return !hasOtherThreads(pid) })
		return len(found) == 0 && len(killed) == 0
	})
}

// hasOtherThreads reports whether a process has threads besides its first. They can still be in a system call
// after the first one has ended.
func hasOtherThreads(pid int) bool {
	threads, _ := os.ReadDir("/proc/" + strconv.Itoa(pid) + "/task")
	return len(threads) > 1
}

// Keeper waits until the node has one child beside the one that forks, its keeper, and is
// that one's pid.
func (i *Instance) Keeper() int {
	i.c.t.Helper()
	children := func() (pids []int) {
		files, _ := filepath.Glob("/proc/[0-9]*/stat")
		for _, f := range files {
			b, err := os.ReadFile(f)
			if err != nil {
				continue
			}
			_, rest, ok := strings.Cut(string(b), ") ")
			if w := strings.Fields(rest); ok && len(w) > 1 && w[1] == strconv.Itoa(i.PID) {
				pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(f)))
				if line, _ := os.ReadFile(filepath.Dir(f) + "/cmdline"); !strings.HasSuffix(string(line), "\x00starter\x00") {
					pids = append(pids, pid)
				}
			}
		}
		return pids
	}
	var pids []int
	Wait(i.c.t, "one keeper of "+i.Name, time.Minute, func() bool {
		pids = children()
		return len(pids) == 1
	})
	return pids[0]
}

// Alive reports whether a process is there and can still do something: it is no
// zombie, nor has it only to be scheduled once more to end.
func Alive(pid int) bool {
	b, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
	if err != nil {
		return false
	}
	// proc_pid_stat(5): state, ppid, pgrp, session, tty_nr, tpgid, flags
	_, rest, ok := bytes.Cut(b, []byte(") "))
	f := bytes.Fields(rest)
	if !ok || len(f) < 7 || f[0][0] == 'Z' || f[0][0] == 'X' {
		return false
	}
	const exiting = 0x4 // PF_EXITING
	if flags, err := strconv.ParseUint(string(f[6]), 10, 64); err == nil && flags&exiting != 0 {
		return false
	}
	b, _ = os.ReadFile("/proc/" + strconv.Itoa(pid) + "/status")
	for _, pending := range []string{"SigPnd:\t", "ShdPnd:\t"} {
		_, rest, _ := bytes.Cut(b, []byte(pending))
		line, _, _ := bytes.Cut(rest, []byte("\n"))
		if set, err := strconv.ParseUint(string(line), 16, 64); err == nil && set&(1<<(syscall.SIGKILL-1)) != 0 {
			return false
		}
	}
	return true
}

// RSS is the resident memory of a process in bytes.
func RSS(pid int) int {
	b, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/statm")
	if err != nil {
		return 0
	}
	f := bytes.Fields(b)
	pages, _ := strconv.Atoi(string(f[1]))
	return pages * os.Getpagesize()
}

// CPU is what a process used of the CPU so far.
func CPU(pid int) (used time.Duration) {
	// Ticks of 10 ms are too coarse for an idle process; the scheduler's own sum,
	// of each thread, is in nanoseconds.
	threads, _ := filepath.Glob("/proc/" + strconv.Itoa(pid) + "/task/*/schedstat")
	for _, f := range threads {
		b, err := os.ReadFile(f)
		if err != nil {
			continue
		}
		ns, _, _ := bytes.Cut(b, []byte(" "))
		n, _ := strconv.ParseInt(string(ns), 10, 64)
		used += time.Duration(n)
	}
	return used
}
