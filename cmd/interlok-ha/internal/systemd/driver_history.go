package systemd

import (
	"strings"
	"time"
)

// unitHistory is what has happened to one unit in this term. A state alone does not show it: a unit is inactive if
// it was skipped, has ended well, or was stopped.
type unitHistory struct {
	last    state
	started bool // started is true if the unit got past its conditions.
	up      bool // up is true if the unit has been active since it was last inactive.
	ran     bool // ran is true if the unit has been active with processes since it was last inactive.
	stopped bool // stopped is true if a request ended the unit last, such as that of `systemctl stop`.

	processesSince time.Time // processesSince is when the unit was first seen with processes after its start.
	hasDaemon      bool      // hasDaemon is true once these processes have lived for daemonAge.

	stoppingSince time.Time // stoppingSince is when the unit began to stop without a request, or zero.

	// began is when the unit last became busy after being inactive. It is zero once [Driver.noteRun] has reported that
	// run.
	began time.Time
	// suspects are the runs of jobs that were under way when the unit ended. One of them may have stopped the unit on
	// purpose, as a backup does.
	suspects suspects
}

// daemonAge is the age from which a process that a oneshot unit has left behind counts as a daemon, and not as a short
// job in the background.
const daemonAge = 5 * time.Second

// outlivesDaemon reports whether the unit has started, and would stay active if its processes ended.
func outlivesDaemon(m Member, s state) bool { return m.RemainAfterExit && s.active == "active" }

// sawProcesses records that a unit with RemainAfterExit= has processes, and whether they count as a daemon yet.
func (c *unitHistory) sawProcesses(now time.Time) {
	if c.processesSince.IsZero() {
		c.processesSince = now
	}
	c.hasDaemon = now.Sub(c.processesSince) >= daemonAge
}

// observe records the next state of the unit. It reports whether the unit has failed and will be started again.
func (c *unitHistory) observe(s state) (crashed bool) {
	// A unit that has crashed passes through "failed" on its way to the restart, and one that has ended well does not.
	crashed = s.awaitsRestart() && c.last.active == "failed"

	switch {
	case s.active == "active":
		c.started = true
		c.up = true
		c.stopped = false
		c.ran = c.ran || s.sub == "running"
	case s.sub == "start":
		c.started = true
		c.stopped = false
		c.processesSince = time.Time{}
		c.hasDaemon = false
	case c.up && (s.active == "deactivating" || s.isInactive()):
		c.stopped = c.stopped || s.job != "" || c.last.job != ""
	}

	if s.isInactive() {
		c.up = false
		c.ran = false
	}
	if s.active != "deactivating" {
		c.stoppingSince = time.Time{}
	}

	c.last = s
	return crashed
}

func (s state) awaitsRestart() bool { return strings.HasPrefix(s.sub, "auto-restart") }

// phase is what a unit contributes to the service.
type phase int

const (
	skipped              phase = iota // it was not started, and did not have to be
	finished                          // it has done a job, or waits for its trigger
	activeWithoutProcess              // it is active without a process
	working
	starting
	interrupted // it is on its way down, or waits for its restart
	stopped     // somebody has stopped it
	exited      // it is a daemon, and has ended well by itself
	failed
	irrelevant // its state says nothing about the service
)

func (p phase) hasEnded() bool { return p == stopped || p == exited }

// phaseOf classifies a unit by its present state and its history, without regard to the units that may trigger it. For
// a unit that does not work, why completes a sentence that begins with the unit's name.
func phaseOf(m Member, s state, c unitHistory) (p phase, why string) {
	switch {
	case s.awaitsRestart():
		return interrupted, "has ended, and waits for its restart"
	case m.isJob() && s.sub == "start":
		return working, ""
	case s.active == "deactivating" || s.job == "stop":
		return interrupted, "is stopping"
	case s.active == "activating" || (s.job != "" && s.job != "reload"):
		return starting, ""
	case s.active == "failed":
		return failed, "has failed"
	// A unit that is generated from an init script stays active after its daemon has died.
	case s.sub == "exited" && m.Type == "forking" && c.ran:
		return failed, "has lost its processes"
	case !s.isInactive() && (s.sub == "exited" || m.is(".mount", ".target")):
		return activeWithoutProcess, ""
	case !s.isInactive():
		return working, ""
	case !c.started && (m.Listed || m.is(".mount")):
		return failed, "did not start, because one of its conditions or dependencies is not met"
	case !c.started:
		return skipped, ""
	case m.is(".mount"):
		return failed, "is no longer mounted"
	case c.stopped:
		return stopped, "was stopped"
	case m.Type == "oneshot":
		return finished, ""
	}
	return exited, ""
}
