package systemd

import "slices"

// This file recognises a daemon that is down because a job wants that. A cold backup ends the daemon and starts it
// again, and one job may stop it for the night, until another starts it. A takeover would spoil both.

// runningJob returns the name of a job that runs beside a daemon, or "".
func runningJob(members []Member, stateOf func(unit string) state) string {
	roles := rolesOf(members)
	for _, m := range members {
		if roles[m.Name] == roleJob && m.is(".service") && stateOf(m.Name).triesJob() {
			return m.Name
		}
	}
	return ""
}

// noteStopsByJobs updates course.stoppedBy. It is called after each event, because a job can be very short. systemd
// does not say who has requested a stop.
func noteStopsByJobs(members []Member, courses map[string]*course) {
	lastState := func(unit string) state {
		if c := courses[unit]; c != nil {
			return c.last
		}
		return state{}
	}
	for _, c := range courses {
		if !c.stopped {
			c.stoppedBy = ""
		} else if c.stoppedBy == "" {
			c.stoppedBy = runningJob(members, lastState)
		}
	}
}

// isPausedByJob reports whether a job has stopped a part of the service, and has not failed. One that has failed
// probably meant to start that part again.
func isPausedByJob(members []Member, states map[string]state, courses map[string]*course) bool {
	roles := rolesOf(members)
	return slices.ContainsFunc(members, func(m Member) bool {
		return roles[m.Name] == roleService && states[courses[m.Name].stoppedBy].active == "inactive"
	})
}
