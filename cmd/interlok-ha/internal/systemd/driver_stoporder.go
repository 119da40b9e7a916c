package systemd

import (
	"fmt"
	"slices"

	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/service/units"
)

// This file decides which units stop in which order, and whether a stop has succeeded.

// stopSequence divides a stop into batches. Daemons stop side by side, as far as their After= allows. A unit that has
// set something up, such as a mount, stops alone: after all that started later, and before all that started earlier.
type stopSequence struct {
	scope  units.Scope
	rest   []Member // rest has the members that are still to be considered, as stopOrder returns them.
	alone  []Member // alone has a unit that must stop by itself, and forms the next batch.
	last   []Member // last is the last batch.
	needed []string // needed has the units that stay active for a file system that is still mounted.
}

// next returns the members to stop now, or nil at the end. The states must have been read after the stop of the last
// batch. If a file system of that batch is still mounted, the units that it is ordered after, directly or not, are left
// active.
func (q *stopSequence) next(states map[string]state) []Member {
	for _, m := range q.last {
		if m.is(".mount") && !states[m.Name].isInactive() {
			q.needed = append(q.needed, m.After...)
		}
	}

	q.last = nil
	for len(q.rest) > 0 && q.alone == nil {
		m := q.rest[0]
		q.rest = q.rest[1:]
		if slices.Contains(q.needed, m.Name) {
			q.needed = append(q.needed, m.After...)
			continue
		}
		if !needsStop(m, states[m.Name], q.scope) {
			continue
		}

		// A unit such as a mount ends the batch, and stops by itself after the units that were collected before it.
		if m.hasState() && states[m.Name].sub != "running" {
			q.alone = []Member{m}
		} else {
			q.last = append(q.last, m)
		}
	}

	if q.last == nil {
		q.last = q.alone
		q.alone = nil
	}
	return q.last
}

// checkStopped returns an error for the first of the members that is still active after its stop.
func checkStopped(members []Member, states map[string]state) error {
	for _, m := range members {
		if states[m.Name].isInactive() {
			continue
		}
		if m.is(".mount") {
			return fmt.Errorf("%s cannot be unmounted: end what uses it, which `fuser -vm %[1]s` lists; "+
				"`umount -l` would only hide that", m.Mount.Where)
		}
		return fmt.Errorf("%s does not stop: see %s", m.Name, shell.Plain(shell.Journalctl("-u", m.Name)))
	}
	return nil
}

// mayBeMounted reports whether one of the members may be a mounted file system. states is nil if it is unknown.
func mayBeMounted(members []Member, states map[string]state) bool {
	return slices.ContainsFunc(members, func(m Member) bool {
		return m.is(".mount") && (states == nil || !states[m.Name].isInactive())
	})
}

// undoesByStop reports whether only its ExecStop= undoes what the unit has set up.
func (m Member) undoesByStop() bool { return m.RemainAfterExit && m.HasStop && m.Type != "forking" }

// exitedNormally is CLD_EXITED, the value of ExecMainCode for a process that no signal has ended.
const exitedNormally = 1

// failedInStop reports whether a failed unit has failed in its ExecStop=, and not in its start or its main process.
func failedInStop(m Member, p properties) bool {
	wasActive := get[uint64](p, "ActiveEnterTimestampMonotonic") >= get[uint64](p, "InactiveExitTimestampMonotonic")
	endedWell := get[int32](p, "ExecMainCode") == exitedNormally && get[int32](p, "ExecMainStatus") == 0
	return wasActive && (m.Type == "oneshot" || endedWell)
}

// stopOrder returns the members in reverse. Triggers go first, so that they start nothing anew.
func stopOrder(members []Member) []Member {
	members = slices.Clone(members)
	slices.Reverse(members)
	triggers := slices.DeleteFunc(slices.Clone(members), func(m Member) bool { return !m.isTrigger() })
	return append(triggers, slices.DeleteFunc(members, Member.isTrigger)...)
}

// needsStop reports whether a member in the state s has to be stopped. If the scope is only the processes, the units
// without any stay active: mounts, targets and services whose command has exited.
func needsStop(m Member, s state, scope units.Scope) bool {
	switch {
	case scope == units.Leftovers:
		return !s.isInactive()
	case scope == units.Processes && (m.is(".mount", ".target") || s.sub == "exited"):
		return false
	}
	return !s.isInactive() || s.job != ""
}
