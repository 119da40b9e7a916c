package unitwork

import (
	"path/filepath"
	"slices"
	"sync"
	"time"
)

// DelayStop is called when a planned stop is requested, and reports whether that stop has found the job of a timer
// running, now or in HoldStop. If so, the service goes on with its steps and deliveries, and package work ends those
// once it has waited for the jobs.
func (u *Work) DelayStop() bool {
	j := u.jobs
	j.mu.Lock()
	defer j.mu.Unlock()

	if len(j.lists.Running) == 0 {
		return j.delaysStop()
	}
	j.stopRequestedAt.CompareAndSwap(nil, new(time.Now()))
	return true
}

// delaysStop reports whether DelayStop has returned true in this run of the units.
func (j *Jobs) delaysStop() bool { return j.stopRequestedAt.Load() != nil }

// WatchStop returns a function that reports whether a planned stop that waits for jobs applies to a process already,
// and since when.
//
// A job may deliver until it is refused, also from outside its own unit: from a container, a login session, or a unit
// that it pulls in. So the stop spares only the processes that are known to belong to the service.
func (u *Work) WatchStop(pid int) func() (since time.Time, applies bool) {
	cgroups := sync.OnceValue(func() string { return cgroupsOf(pid) })
	return func() (time.Time, bool) {
		since := u.jobs.stopRequestedAt.Load()
		if since == nil {
			return time.Time{}, false
		}

		running, _ := u.jobs.read()
		jobs := slices.Concat(running, u.cfg.Driver.JobUnits())
		return *since, !isOfService(cgroups(), filepath.Base(u.cfg.Cgroup.Dir), jobs)
	}
}

// isOfService reports whether the content of /proc/PID/cgroup names a cgroup in the slice, but in none of the jobs.
func isOfService(cgroups, slice string, jobs []string) bool {
	isInJob := slices.ContainsFunc(jobs, func(job string) bool { return isInUnit(cgroups, job) })
	return isInUnit(cgroups, slice) && !isInJob
}
