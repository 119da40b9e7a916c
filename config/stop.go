package config

import "time"

// defaultStopLimit is above the four minutes that Interlok allows for a shutdown and the forced one after it.
const defaultStopLimit = 5 * time.Minute

// StopLimit is called by the command interlok-ha and the instance, and programs do not need it. It returns how long a
// planned stop may take if the command declares that it is still stopping. That is failover.workload.stop.timeout if
// the user has set it, and otherwise five minutes.
func (s *Settings) StopLimit() time.Duration {
	if s.Shown("failover.workload.stop.timeout").Origin == "default" {
		return max(defaultStopLimit, s.Workload.StopTimeout)
	}
	return s.Workload.StopTimeout
}

// JobLimit is called by the command interlok-ha and the instance, and programs do not need it. It returns how long a
// planned stop waits for the jobs of timers. That is failover.workload.job.timeout if the user has set it, and
// otherwise the stop timeout.
func (s *Settings) JobLimit() time.Duration {
	if s.Workload.JobTimeout == 0 && s.Shown("failover.workload.job.timeout").Value == "" {
		return s.Workload.StopTimeout
	}
	return s.Workload.JobTimeout
}
