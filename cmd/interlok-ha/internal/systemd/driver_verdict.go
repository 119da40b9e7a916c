package systemd

import (
	"cmp"
	"errors"
	"slices"

	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/service/units"
)

// This file derives the state of the service from the states of its units.

// verdict is the state of the service as a whole.
type verdict struct {
	state units.State
	why   string
	over  bool  // whether nothing will work again by itself
	err   error // nil if the units are not over, or have ended well
	// stoppedByHand is the name of a unit whose stop has ended the service, if no job of the cluster can have requested
	// it.
	stoppedByHand string
}

func failedVerdict(why string) verdict {
	return verdict{state: units.Down, why: why, over: true, err: errors.New(why)}
}

// unitVerdict is what one unit contributes to the state of the service as a whole. Each text may be empty.
type unitVerdict struct {
	phase   phase
	started bool   // started is true if the unit has started, and does more than group others.
	why     string // why says why the unit does not work.
	// missingText reports a daemon that is missing without a failure, which is no reason to end the others.
	missingText string
	skippedText string // skippedText reports a daemon that was skipped, which matters if nothing else works.
	job         string // job is the name of a running job that may have ended the unit.
	paused      bool   // paused is true if a job has stopped the unit on purpose.
	byHand      string // byHand is the name of the unit if it was stopped while no job ran.
}

// snapshot has the units of the service, with their roles and states at one moment.
type snapshot struct {
	members      []Member
	roles        map[string]role
	states       map[string]state
	hasServices  bool
	hasProcesses func(unit string) bool
}

// judgeService derives the state of the service from that of its members. hasProcesses is called for units that are
// active without a main process.
func judgeService(
	members []Member, states map[string]state, histories map[string]*unitHistory, hasProcesses func(string) bool,
) verdict {
	now := snapshot{
		members:      members,
		roles:        rolesOf(members),
		states:       states,
		hasServices:  slices.ContainsFunc(members, func(m Member) bool { return m.is(".service") }),
		hasProcesses: hasProcesses,
	}

	sum := unitVerdict{started: !now.hasServices}
	seen := map[phase]bool{}
	for _, m := range members {
		u := now.judgeUnit(m, *histories[m.Name])
		if u.phase == failed {
			return failedVerdict(u.why + ": see " + shell.Plain(shell.Journalctl("-u", m.Name)))
		}
		seen[u.phase] = true
		sum.add(u)
	}
	return combineVerdicts(sum, seen)
}

// add merges the findings about one more unit into u, which sums up the units so far. The phase is not merged.
func (u *unitVerdict) add(next unitVerdict) {
	u.why = cmp.Or(u.why, next.why)
	u.job = cmp.Or(u.job, next.job)
	u.byHand = cmp.Or(u.byHand, next.byHand)
	u.missingText = cmp.Or(next.missingText, u.missingText)
	u.skippedText = cmp.Or(next.skippedText, u.skippedText)
	u.started = u.started || next.started
	u.paused = u.paused || next.paused
}

// judgeUnit returns what one unit contributes to the state of the service. A timer or path unit that was stopped beside
// a daemon is only reported.
func (s snapshot) judgeUnit(m Member, c unitHistory) unitVerdict {
	p, why := phaseOf(m, s.states[m.Name], c)
	if s.roles[m.Name] == roleTrigger && p.hasEnded() {
		gone := m.Name + " was stopped, so its job does not run: " + shell.Plain(shell.Systemctl("start", m.Name))
		return unitVerdict{phase: irrelevant, missingText: gone}
	}

	u := unitVerdict{phase: s.phaseInService(m, p)}
	if u.phase == irrelevant {
		return u
	}

	u.started = u.phase != skipped && !m.isGroup()
	u.missingText, u.skippedText = s.missingDaemon(m, u.phase, c)
	if u.phase == p && why != "" {
		u.why = m.Name + " " + why
	}

	// A job may have ended the unit on purpose, as a backup does. If no job was under way, a stop came from an
	// operator.
	if u.phase.hasEnded() {
		u.job = c.suspects.runningJob(s.members, s.states)
		u.paused = p == stopped && c.suspects.stoppedOnPurpose()
	}
	if u.phase == stopped && len(c.suspects.runs) == 0 {
		u.byHand = m.Name
	}
	return u
}

// phaseInService adjusts p, the phase of the unit m by itself, to what the unit means for the service. Beside a daemon,
// a job does not count, nor does a timer or path unit that is active or stopping. A unit that runs only when it is
// triggered has not failed when it is inactive. A service without a main process still works if it has other processes.
func (s snapshot) phaseInService(m Member, p phase) phase {
	onDemand := isOnDemand(m, s.members)
	switch role := s.roles[m.Name]; {
	case role == roleJob, role == roleTrigger && (p == working || p == interrupted):
		return irrelevant
	case onDemand && s.states[m.Name].isInactive():
		return finished
	case onDemand, p == activeWithoutProcess && m.is(".service") && s.hasProcesses(m.Name):
		return working
	case p == activeWithoutProcess && m.is(".mount") && s.hasServices: // A mount alone is not the service.
		return irrelevant
	}
	return p
}

// missingDaemon returns the messages about a daemon that has no process although it has not failed. gone is set if it
// should run, and idle if it was merely skipped.
func (s snapshot) missingDaemon(m Member, p phase, c unitHistory) (gone, idle string) {
	showLog := shell.Plain(shell.Journalctl("-u", m.Name))
	showStatus := shell.Plain(shell.Systemctl("status", m.Name))
	switch {
	case p == activeWithoutProcess && c.hasDaemon && m.Type == "oneshot":
		gone = m.Name + " has lost its processes: restart it, and give it Type=forking so that this is a " +
			"failure; if they were a job, let its command wait for them"
	case p == activeWithoutProcess && c.hasDaemon:
		gone = m.Name + " has lost its processes: restart it, and remove RemainAfterExit=, or give it " +
			"Type=oneshot if it is a job"
	case p == activeWithoutProcess && m.Type == "forking": // An init script often reports success whatever happens.
		gone = m.Name + " is active without a process: see " + showLog +
			" and restart it, or give it Type=oneshot if it has no daemon"
	case p == skipped && mustStart(m, s.members, s.states):
		gone = m.Name + " has not started: enable and start it, or see " + showLog +
			"; if it is to run only now and then, remove its PartOf="
	case p == skipped && m.is(".service") && m.Type != "oneshot":
		idle = m.Name + " has not started, and no other unit has a process: see " + showStatus +
			"; if it is not needed, disable it"
	case p == exited && !isTriggered(m, s.members):
		gone = m.Name + " has ended: start it again, or give it Type=oneshot if it is a job"
	}
	return gone, idle
}

// combineVerdicts returns the state of the service when none of its units has failed. seen has the phases that occur
// among the units, and sum has their other findings.
func combineVerdicts(sum unitVerdict, seen map[phase]bool) verdict {
	v := verdict{state: units.Running, why: cmp.Or(sum.why, sum.missingText)}
	if sum.why != "" {
		v.state = units.Down
	}

	switch {
	case seen[starting] && sum.why == "":
		v.state = units.Starting

	// The service goes on while any unit still works or is in transition.
	case seen[starting], seen[working], seen[interrupted]:
		return v

	// A job has stopped the daemon, and this job or another one may start it again.
	case seen[stopped] && (sum.job != "" || sum.paused):
		return v
	case seen[exited] && sum.job != "":
		v.state = units.DownForJob
		v.why = "the service has ended while " + sum.job + " runs; if that job does not start " +
			"it again, the term ends with the job"
	case !sum.started && seen[skipped]:
		return failedVerdict("none of the units has started, because their conditions or dependencies are not met")

	// Nothing works any more. Units that are active without a process keep the service up only if no other unit has
	// exited or was stopped.
	case seen[exited], seen[stopped], !seen[activeWithoutProcess]:
		return verdict{
			state:         units.Down,
			why:           cmp.Or(sum.why, "all units have ended"),
			over:          true,
			stoppedByHand: sum.byHand,
		}
	default:
		v.why = cmp.Or(v.why, sum.skippedText)
	}
	return v
}
