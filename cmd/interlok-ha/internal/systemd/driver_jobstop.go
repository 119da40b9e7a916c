package systemd

// This file recognises a daemon that a job has stopped on purpose. For example, a backup may stop the daemon, copy its
// files and start it again. Or one job stops the daemon for the night, and another starts it in the morning. Neither
// must cause a takeover.

// suspects are the runs of jobs that were under way while a unit ended. A job, such as a backup, may stop a daemon on
// purpose and start it again, which must not cause a takeover. systemd does not say who has ended a unit, so each such
// run may have done it. Runs that begin later do not count, or frequent jobs would for ever keep another machine from
// taking over a dead daemon.
type suspects struct {
	// runs has the last state of each run, by the name of its job.
	runs map[string]state
	// complete is true once the unit is inactive and has no pending request. No further runs are added then.
	complete bool
}

// noteStopsByJobs records for each unit which jobs were under way when it ended. It is called after each event, because
// a job can be very short.
func noteStopsByJobs(members []Member, histories map[string]*unitHistory) {
	jobs := map[string]state{}
	roles := rolesOf(members)
	for _, m := range members {
		if c := histories[m.Name]; c != nil && roles[m.Name] == roleJob && m.is(".service") {
			jobs[m.Name] = c.last
		}
	}

	for _, c := range histories {
		c.suspects.update(c.last, jobs)
	}
}

// update records which runs of jobs may have ended a unit, given the present states of the unit and of all jobs. While
// the unit is up, there are none. From when it begins to stop until it is at rest, each run under way is added. A run
// that was added is followed to its end.
func (s *suspects) update(unit state, jobs map[string]state) {
	if !unit.isInactive() && unit.active != "deactivating" {
		*s = suspects{}
		return
	}

	if s.runs == nil {
		s.runs = map[string]state{}
	}
	for name, now := range jobs {
		switch before := s.runs[name]; {
		case before.isUnderWay():
			if !before.isInactive() && now.isInactive() {
				now.job = "" // a request that is pending now starts the next run
			}
			s.runs[name] = now
		case !s.complete && now.isUnderWay():
			s.runs[name] = now
		}
	}

	s.complete = unit.isInactive() && unit.job == ""
}

// isUnderWay reports whether a job runs or is about to start. s comes from a signal of systemd, which lacks the type of
// a pending request. So any request for an inactive job counts as a start.
func (s state) isUnderWay() bool { return s.triesJob() || (s.isInactive() && s.job != "") }

// runningJob returns the name of a job that may have ended the unit and still runs, or "".
func (s *suspects) runningJob(members []Member, states map[string]state) string {
	roles := rolesOf(members)
	for _, m := range members {
		runs := roles[m.Name] == roleJob && m.is(".service") && states[m.Name].triesJob()
		if runs && (!s.complete || s.runs[m.Name].isUnderWay()) {
			return m.Name
		}
	}
	return ""
}

// stoppedOnPurpose reports whether a job seems to have stopped the unit and meant it to stay stopped. That is so if
// jobs were under way when the unit ended, and none of them has failed. A job that has failed was probably going to
// start the unit again.
func (s *suspects) stoppedOnPurpose() bool {
	for _, run := range s.runs {
		if run.active == "failed" || run.awaitsRestart() {
			return false
		}
	}
	return len(s.runs) > 0
}
