package unitwork

import (
	"maps"
	"time"
)

// This file remembers when the jobs of timers have run, so that a new master does not advise repeating one.

const (
	// maxPeerJobs limits the number of jobs whose runs on other machines are remembered.
	maxPeerJobs = 1000
	// maxClockLead is how far in the future the start of a job may lie. A later one was recorded with a wrong clock.
	maxClockLead = time.Minute
)

// RecordRun implements units.Runs.
func (j *Jobs) RecordRun(job string, began time.Time) {
	j.change(func() {
		if j.lists.Ran == nil {
			j.lists.Ran = map[string]time.Time{}
		}
		j.lists.Ran[job] = began.Round(0)
	})
}

// LastRun implements units.Runs.
func (j *Jobs) LastRun(job string) time.Time {
	j.mu.Lock()
	defer j.mu.Unlock()
	return laterRun(j.peerRuns[job], j.lists.Ran[job])
}

// OwnRuns returns, for each job, when its last complete run on this machine began.
func (j *Jobs) OwnRuns() map[string]time.Time {
	j.mu.Lock()
	defer j.mu.Unlock()
	return maps.Clone(j.lists.Ran)
}

// MergeRuns adds the runs that [Jobs.OwnRuns] has returned on a peer.
func (j *Jobs) MergeRuns(runs map[string]time.Time) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for job, began := range runs {
		if known, ok := j.peerRuns[job]; ok || len(j.peerRuns) < maxPeerJobs {
			j.peerRuns[job] = laterRun(known, began)
		}
	}
}

// laterRun returns the later of two times, but ignores a reported time that is too far in the future.
func laterRun(known, reported time.Time) time.Time {
	if reported.After(known) && time.Until(reported) < maxClockLead {
		return reported
	}
	return known
}
