package work

import (
	"fmt"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/smallfile"
)

// NoteRefusal records that the end of this master's work has refused a delivery of a process. If the process belongs
// to the job of a timer, that job counts as cut off. It would otherwise end unnoticed before the units stop, possibly
// with the exit code 0, and no successor repeats it.
func (j *Jobs) NoteRefusal(pid int) {
	running, _ := j.read()
	if len(running) == 0 {
		return
	}

	cgroups, _, _ := smallfile.Read(fmt.Sprintf("/proc/%d/cgroup", pid)) // An unknown process belongs to no job.
	for _, job := range running {
		if isInUnit(string(cgroups), job) && j.markCut(job) {
			j.record("the job of a timer was cut off, because a stop has refused its delivery: " + job)
		}
	}
}

// markCut adds a job to those that were cut off. It returns false if the job is among them already.
func (j *Jobs) markCut(job string) (isNew bool) {
	j.change(func() {
		isNew = !slices.Contains(j.lists.Cut, job)
		if isNew {
			j.lists.Cut = slices.Concat(j.lists.Cut, []string{job})
		}
	})
	return isNew
}

// isInUnit reports whether the content of /proc/PID/cgroup names the cgroup of a unit, or one below it. systemd puts an
// underscore before a name that could be mistaken for a file of the kernel, such as memory.service.
func isInUnit(cgroups, unit string) bool {
	names := strings.FieldsFunc(cgroups, func(r rune) bool { return r == '/' || r == '\n' })
	return slices.Contains(names, unit) || slices.Contains(names, "_"+unit)
}
