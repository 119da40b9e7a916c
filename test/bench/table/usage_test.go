//go:build linux

package table

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// usage is a sum over processes. The first two fields include the children that have ended. A process that ends while
// it is read counts with zero, so these functions ignore errors.
type usage struct {
	cpu time.Duration
	// written is the bytes for the disk. The kernel counts whole pages, each time that they become dirty.
	written int64
	// memory is the greatest resident memory since resetPeaks.
	memory int64
}

func usageOf(roots []int) (sum usage) {
	for _, pid := range withDescendants(roots) {
		sum.cpu += ownCPU(pid) + childrenCPU(pid)
		sum.written += procNumber(pid, "io", "\nwrite_bytes:")
		sum.memory += procNumber(pid, "status", "VmHWM:") << 10
	}
	return sum
}

func resetPeaks(roots []int) {
	for _, pid := range withDescendants(roots) {
		_ = os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", pid), []byte("5"), 0) // See proc_pid_clear_refs(5).
	}
}

func withDescendants(roots []int) []int {
	all := append([]int(nil), roots...)
	for i := 0; i < len(all); i++ {
		lists, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", all[i]))
		for _, list := range lists {
			children, _ := os.ReadFile(list)
			for child := range strings.FieldsSeq(string(children)) {
				pid, _ := strconv.Atoi(child)
				all = append(all, pid)
			}
		}
	}
	return all
}

// ownCPU reads the clock that clock_getcpuclockid(3) returns. Unlike lab.CPU, it includes the threads that have ended.
func ownCPU(pid int) time.Duration {
	var used unix.Timespec
	_ = unix.ClockGettime(int32(^pid<<3|2), &used)
	return time.Duration(used.Nano())
}

// childrenCPU returns the fields cutime and cstime of proc_pid_stat(5).
func childrenCPU(pid int) (used time.Duration) {
	const tick = 10 * time.Millisecond

	if fields := strings.Fields(procText(pid, "stat", ") ")); len(fields) > 14 {
		for _, field := range fields[13:15] {
			ticks, _ := strconv.Atoi(field)
			used += time.Duration(ticks) * tick
		}
	}
	return used
}

// procText returns what follows a label in a file of a process.
func procText(pid int, file, label string) string {
	content, _ := os.ReadFile(fmt.Sprintf("/proc/%d/%s", pid, file))
	_, text, _ := strings.Cut(string(content), label)
	return text
}

func procNumber(pid int, file, label string) (number int64) {
	_, _ = fmt.Sscan(procText(pid, file, label), &number)
	return number
}
