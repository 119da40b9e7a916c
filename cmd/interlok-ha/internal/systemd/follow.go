package systemd

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/units"
)

// course is what has happened to one unit in this term. A state alone does not show it: a unit is inactive if
// it was skipped, has ended well, or was stopped.
type course struct {
	last    state
	started bool // whether it got past its conditions
	up      bool // whether it has been active since it was last inactive
	ran     bool // whether it has had processes as an active unit since then
	stopped bool // whether its last end was by a job, as `systemctl stop` queues one

	since  time.Time // when it was first seen with processes after its start
	daemon bool      // whether these processes have lived for daemonAge

	stopping time.Time // since when it is stopping without a request; zero if it is not

	// began is when the unit last left its rest. It is zero once [Driver.noteRun] has reported that run.
	began time.Time
	// suspects are the jobs that may have ended the unit.
	suspects suspects
}

// daemonAge tells a daemon that a oneshot unit has left behind from a short job in the background.
const daemonAge = 5 * time.Second

// outlivesDaemon reports whether the unit has started, and would stay active if its processes ended.
func outlivesDaemon(m Member, s state) bool { return m.RemainAfterExit && s.active == "active" }

// sawProcesses records that a unit with RemainAfterExit= has processes, and whether they count as a daemon yet.
func (c *course) sawProcesses(now time.Time) {
	if c.since.IsZero() {
		c.since = now
	}
	c.daemon = now.Sub(c.since) >= daemonAge
}

// observe records the next state of the unit. It reports whether the unit has failed and will be started again.
func (c *course) observe(s state) (crashed bool) {
	crashed = s.awaitsRestart() && c.last.active == "failed"
	switch {
	case s.active == "active":
		c.started, c.up, c.stopped = true, true, false
		c.ran = c.ran || s.sub == "running"
	case s.sub == "start":
		c.started, c.stopped, c.since, c.daemon = true, false, time.Time{}, false
	case c.up && (s.active == "deactivating" || s.rests()):
		c.stopped = c.stopped || s.job != "" || c.last.job != ""
	}
	if s.rests() {
		c.up, c.ran = false, false
	}
	if s.active != "deactivating" {
		c.stopping = time.Time{}
	}
	c.last = s
	return crashed
}

func (s state) awaitsRestart() bool { return strings.HasPrefix(s.sub, "auto-restart") }

// phase is what a unit contributes to the service.
type phase int

const (
	skipped  phase = iota // it was not started, and did not have to be
	finished              // it has done a job, or waits for its trigger
	holding               // it is active without a process
	working
	starting
	interrupted // it is on its way down, or waits for its restart
	stopped     // somebody has stopped it
	exited      // it is a daemon, and has ended well by itself
	failed
)

// phaseOf returns the phase of a member that is not triggered by another. For a unit that does not work, why
// completes a sentence that begins with its name.
func phaseOf(m Member, s state, c course) (p phase, why string) {
	switch {
	case s.awaitsRestart():
		return interrupted, "has ended, and waits for its restart"
	case m.isJob() && s.sub == "start":
		return working, ""
	case s.active == "deactivating" || s.job == "stop":
		return interrupted, "is stopping"
	case s.active == "activating" || s.job != "" && s.job != "reload":
		return starting, ""
	case s.active == "failed":
		return failed, "has failed"
	case s.sub == "exited" && m.Type == "forking" && c.ran: // so it is with a unit made from an init script
		return failed, "has lost its processes"
	case !s.rests() && (s.sub == "exited" || m.is(".mount", ".target")):
		return holding, ""
	case !s.rests():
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

// verdict is the state of the service as a whole.
type verdict struct {
	state units.State
	why   string
	over  bool  // whether nothing will work again by itself
	err   error // nil if the units are not over, or have ended well
}

// judge derives the state of the service from that of its members. hasProcesses is called for units that are
// active without a main process.
func judge(
	members []Member, states map[string]state, courses map[string]*course, hasProcesses func(string) bool,
) verdict {
	v := verdict{state: units.Running}
	seen := map[phase]bool{}
	onlyMounts := !slices.ContainsFunc(members, func(m Member) bool { return m.is(".service") })
	started := onlyMounts
	var gone string // about a daemon that is missing without a failure, which is no reason to end the others
	var idle string // about a daemon that was skipped, which matters if nothing else works
	var job string  // a running job that may have ended a daemon
	var paused bool // whether a job has stopped a daemon on purpose
	roles := rolesOf(members)
	for _, m := range members {
		s := states[m.Name]
		p, why := phaseOf(m, s, *courses[m.Name])
		switch {
		case roles[m.Name] == roleJob:
			continue
		case roles[m.Name] == roleTrigger && (p == stopped || p == exited):
			gone = m.Name + " was stopped, so its job does not run: systemctl start " + Quote([]string{m.Name})
			continue
		case roles[m.Name] == roleTrigger && (p == working || p == interrupted):
			continue
		case isOnDemand(m, members) && s.rests():
			p, why = finished, ""
		case isOnDemand(m, members) || p == holding && m.is(".service") && hasProcesses(m.Name):
			p, why = working, ""
		case p == holding && m.is(".mount") && !onlyMounts:
			continue // a mount alone is not the service
		case p == holding && courses[m.Name].daemon && m.Type == "oneshot":
			gone = m.Name + " has lost its processes: restart it, and give it Type=forking so that this is a " +
				"failure; if they were a job, let its command wait for them"
		case p == holding && courses[m.Name].daemon:
			gone = m.Name + " has lost its processes: restart it, and remove RemainAfterExit=, or give it " +
				"Type=oneshot if it is a job"
		case p == holding && m.Type == "forking": // an init script often reports success whatever happens
			gone = m.Name + " is active without a process: see journalctl -u " + Quote([]string{m.Name}) +
				" and restart it, or give it Type=oneshot if it has no daemon"
		case p == skipped && mustStart(m, members, states):
			gone = m.Name + " has not started: enable and start it, or see journalctl -u " + Quote([]string{m.Name}) +
				"; if it is to run only now and then, remove its PartOf="
		case p == skipped && m.is(".service") && m.Type != "oneshot":
			idle = m.Name + " has not started, and no other unit has a process: see systemctl status " +
				Quote([]string{m.Name}) + "; if it is not needed, disable it"
		case p == exited && !isTriggered(m, members):
			gone = m.Name + " has ended: start it again, or give it Type=oneshot if it is a job"
		}
		if c := courses[m.Name]; p == stopped || p == exited {
			job = cmp.Or(job, c.suspects.running(members, states))
			paused = paused || p == stopped && c.suspects.meantToStop()
		}
		seen[p] = true
		started = started || p != skipped && !m.isGroup()
		if why != "" && (v.why == "" || p == failed) {
			v.state, v.why = units.Down, m.Name+" "+why
		}
		if p == failed {
			v.why += ": see journalctl -u " + Quote([]string{m.Name})
			v.over, v.err = true, errors.New(v.why)
			return v
		}
	}
	switch {
	case seen[starting] && v.why == "":
		v.state = units.Starting
	case seen[starting] || seen[working] || seen[interrupted]:
	case seen[stopped] && (job != "" || paused):
	case seen[exited] && job != "":
		v.state, v.why = units.DownForJob, "the service has ended while "+job+" runs; if that job does not start it "+
			"again, the term ends with the job"
	case !started && seen[skipped]:
		const why = "none of the units has started, because their conditions or dependencies are not met"
		return verdict{state: units.Down, why: why, over: true, err: errors.New(why)}
	case seen[exited] || seen[stopped] || !seen[holding]:
		v.state, v.over = units.Down, true
		if v.why == "" {
			v.why = "all units have ended"
		}
	default:
		gone = cmp.Or(gone, idle)
	}
	v.why = cmp.Or(v.why, gone)
	return v
}
