package systemd

// This file recognises a daemon that a job has stopped on purpose. A cold backup ends the daemon and starts it again,
// and one job may stop it for the night, until another starts it. A takeover would spoil both.

// suspects are the runs of jobs that were under way while a unit ended. systemd does not say who has ended a unit.
// Later runs do not count, or frequent jobs would keep a dead daemon from moving for ever.
type suspects struct {
	// runs has the last state of each run, by the name of its job.
	runs map[string]state
	// complete is true once the unit has come to rest.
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

// update records the present states of the unit and of all jobs.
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

// isUnderWay reports whether a job runs or is about to start. It is for the state in an event, which lacks the type of
// a pending request.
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

// stoppedOnPurpose reports whether jobs were under way when the unit ended, and none has failed. A job that has failed
// was probably going to start the unit again.
func (s *suspects) stoppedOnPurpose() bool {
	for _, run := range s.runs {
		if run.active == "failed" || run.awaitsRestart() {
			return false
		}
	}
	return len(s.runs) > 0
}
