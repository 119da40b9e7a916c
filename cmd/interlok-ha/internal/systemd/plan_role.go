package systemd

import "slices"

// This file decides what each unit is: a part of the service, a trigger, or a trigger's job.

// role says whether the state of a unit counts as the state of the service.
type role int

const (
	// roleService is for a unit that is the service or a part of it. The master stays master while such a unit works,
	// and its failure counts as a failure of the service.
	roleService role = iota
	// roleTrigger is for a timer or path unit in a cluster that also runs a daemon. It has to start and must not fail,
	// but being active does not make the service count as running.
	roleTrigger
	// roleJob is for a unit that only timers or path units start, in a cluster that also runs a daemon. The service
	// works without it.
	roleJob
)

// rolesOf returns the role of each member by its name. Without a listed daemon, the cluster exists to run the triggers
// and their jobs, so all members count as the service.
func rolesOf(members []Member) map[string]role {
	roles := map[string]role{}
	if !slices.ContainsFunc(members, func(m Member) bool { return isListedDaemon(m, members) }) {
		return roles
	}

	for _, m := range members {
		if m.is(".timer", ".path") {
			roles[m.Name] = roleTrigger
		}
	}
	for _, name := range jobsOf(members, ".timer", ".path") {
		roles[name] = roleJob
	}
	return roles
}

// jobsOf returns the names of the members that a trigger of one of these types starts, directly or not, and that
// nothing else in the service needs.
func jobsOf(members []Member, types ...string) (jobs []string) {
	triggered := startedFrom(members, func(m Member) bool { return m.is(types...) }, Member.starts)
	needed := startedFrom(members, func(m Member) bool { return m.Listed || !triggered[m.Name] }, Member.needs)

	for _, m := range members {
		if m.is(".service", ".target") && !needed[m.Name] {
			jobs = append(jobs, m.Name)
		}
	}
	return jobs
}

// startedFrom returns the names of the members for which isRoot is true, and of all that they start, directly or not.
// links reports whether one member starts another.
func startedFrom(members []Member, isRoot func(Member) bool, links func(from, to Member) bool) map[string]bool {
	found := map[string]bool{}
	var visit func(Member)
	visit = func(from Member) {
		found[from.Name] = true
		for _, to := range members {
			if !found[to.Name] && links(from, to) {
				visit(to)
			}
		}
	}

	for _, m := range members {
		if isRoot(m) {
			visit(m)
		}
	}
	return found
}

// starts reports whether m triggers the other member, or pulls it in.
func (m Member) starts(other Member) bool {
	return slices.Contains(m.Triggers, other.Name) || slices.Contains(m.Pulls, other.Name)
}

// needs reports whether m starts the other member as a lasting part of the service. What a timer starts is only a job,
// and so is a oneshot unit that a path unit starts. But a path unit may also start a daemon, for example once its
// configuration exists.
func (m Member) needs(other Member) bool {
	startsJob := m.is(".timer") || (m.is(".path") && other.isJob())
	return m.starts(other) && !startsJob
}

// isListedDaemon reports whether m is a listed service that is meant to run for the whole term, or that stands for
// such a service, as Debian's postgresql.service does.
func isListedDaemon(m Member, members []Member) bool {
	if !m.Listed || !m.is(".service") {
		return false
	}
	standsFor := func(part Member) bool { return m.starts(part) && isDaemon(part, members) }
	return isDaemon(m, members) || (m.isGroup() && slices.ContainsFunc(members, standsFor))
}

// isDaemon reports whether m is a service that is not expected to end. A service that a timer or path unit repeats is
// expected to end.
func isDaemon(m Member, members []Member) bool {
	return m.is(".service") && m.Type != "oneshot" && !isTriggeredBy(m, members, ".timer", ".path")
}

// isTriggeredBy reports whether a member of one of the given types triggers m.
func isTriggeredBy(m Member, members []Member, types ...string) bool {
	return slices.ContainsFunc(members, func(t Member) bool {
		return t.is(types...) && slices.Contains(t.Triggers, m.Name)
	})
}

func hasTimer(m Member, members []Member) bool { return isTriggeredBy(m, members, ".timer") }

// isTimerJob reports whether m runs only when a timer among the members starts it.
func isTimerJob(m Member, members []Member) bool {
	return m.is(".service") && isOnDemand(m, members) && hasTimer(m, members)
}

func isTriggered(m Member, members []Member) bool {
	return slices.ContainsFunc(members, func(t Member) bool { return slices.Contains(t.Triggers, m.Name) })
}

// isOnDemand reports whether m runs only when a timer, socket or path unit among the members triggers it. If such a
// unit fails, its trigger deals with that: a timer runs it again, and a socket fails too after repeated failures.
func isOnDemand(m Member, members []Member) bool {
	pulled := slices.ContainsFunc(members, func(t Member) bool { return slices.Contains(t.Pulls, m.Name) })
	return isTriggered(m, members) && !pulled && !m.Listed
}
