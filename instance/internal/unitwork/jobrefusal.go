package unitwork

import (
	"fmt"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/host/smallfile"
	"github.com/interlok-ha/interlok-ha/internal/service/units"
)

// NoteRefusal records that the end of this master's work has refused a delivery of a process. If the process belongs
// to the job of a timer, the status names that job. It would otherwise end unnoticed before the units stop, possibly
// with the exit code 0, and no successor repeats it.
func (u *Work) NoteRefusal(pid int) {
	j := u.jobs
	running, _ := j.read()
	if len(running) == 0 {
		return
	}

	cgroups := cgroupsOf(pid)
	for _, job := range running {
		if isInUnit(cgroups, job) && j.markRefused(job) {
			j.record("a stop has refused a delivery of a timer's job: " + job)
		}
	}
}

// markRefused adds a job to those with a refused delivery. It returns false if the job is among them already.
func (j *Jobs) markRefused(job string) (isNew bool) {
	j.change(func() {
		isNew = !slices.Contains(j.lists.Refused, job)
		if isNew {
			j.lists.Refused = append(j.lists.Refused, job)
		}
	})
	return isNew
}

// refused returns the jobs with a refused delivery.
func (j *Jobs) refused() []string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.Clone(j.lists.Refused)
}

// adviseRefusals returns advice for each job with a refused delivery. That is no alarm, because a correct job may
// deliver until it is refused, and leave the rest to its next run.
func (j *Jobs) adviseRefusals(target shell.Target) (list []units.Advice) {
	acknowledge := shell.Interlok("acknowledge")
	for _, job := range j.refused() {
		fact := "the job " + job + " may have skipped some of its work, because a stop here has refused its delivery"
		list = append(list, units.Advice{
			Kind: units.JobSkipped,
			Unit: job,
			Job:  job,
			Fact: target.Sprintf("%s; %s ends this advice", fact, acknowledge),
		})
	}
	return list
}

// acknowledgeRefusals ends the advice of adviseRefusals.
func (j *Jobs) acknowledgeRefusals() {
	if len(j.refused()) > 0 {
		j.change(func() { j.lists.Refused = nil })
	}
}

// cgroupsOf returns the content of /proc/PID/cgroup. It is empty for an unknown process, which thus belongs to no job.
func cgroupsOf(pid int) string {
	cgroups, _, _ := smallfile.Read(fmt.Sprintf("/proc/%d/cgroup", pid))
	return string(cgroups)
}

// isInUnit reports whether the content of /proc/PID/cgroup names the cgroup of a unit, or one below it. systemd puts an
// underscore before a name that could be mistaken for a file of the kernel, such as memory.service.
func isInUnit(cgroups, unit string) bool {
	names := strings.FieldsFunc(cgroups, func(r rune) bool { return r == '/' || r == '\n' })
	return slices.Contains(names, unit) || slices.Contains(names, "_"+unit)
}
