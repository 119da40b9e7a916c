package systemd

import (
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
)

// A group such as Debian's postgresql.service starts well without its parts, and a part that is masked or no longer
// pulled in is no member of the plan. Only its drop-in shows that it is missing.

// lacksWork reports whether the plan has only mounts, and units such as targets that merely group others. Such a plan
// runs no service.
func (p *Plan) lacksWork() bool {
	return !slices.ContainsFunc(p.Members, func(m Member) bool { return !m.isGroup() && !m.is(".mount") })
}

// lostParts returns a problem for each unit that `unit setup` has prepared as a part of a listed group, but that the
// group would no longer start, because the part is masked, missing or disabled. files are those that `unit setup` has
// written.
func (p *Plan) lostParts(files Files, target shell.Target) (list []string) {
	for _, path := range slices.Sorted(maps.Keys(files)) {
		part := strings.TrimSuffix(filepath.Base(filepath.Dir(path)), ".d")
		if path == dropInOf(part) && !p.has(part) {
			root := rootOf([]byte(files[path]))
			list = append(list, target.Sprintf("%s would not start %s, which is masked, missing or disabled; "+
				"restore it, or if it is no longer needed, as root: %s",
				root, part, shell.Interlok("unit setup", root)))
		}
	}
	return list
}

// Unnamed returns a warning about the units of the plan that failover.workload.unit does not name, such as the parts of
// a target. Nothing says whether they have to run, so they can be missing without a failover. It leaves out jobs and
// the units that a trigger starts: listing these would start them once more in each term. setup is the
// subcommand that prepares units for this plan's instance.
func (p *Plan) Unnamed(setup shell.Command) []Finding {
	var names []string
	for _, m := range p.Members {
		stays := !m.isJob() && !m.isGroup() && !m.is(".mount") // a mount is started and watched in any case
		if stays && !m.Listed && !isOnDemand(m, p.Members) {
			names = append(names, m.Name)
		}
	}

	if len(names) == 0 {
		return nil
	}
	return []Finding{{
		Text: "only a unit that failover.workload.unit names is fully watched; another can be missing without a " +
			"failover or an alarm",
		Remedy: "add those that must always run to the setting and to `" + shell.Plain(setup.Short()) + "`: " +
			shell.Words(names...),
	}}
}

// parts returns the units that a group stands for. A disabled one is among them for as long as systemd has it loaded.
func (u *Unit) parts() []string { return slices.Concat(u.Pulls, u.Parts) }

// mustStart reports whether the member m is a part of an active group, and has no reason of its own to be skipped.
func mustStart(m Member, members []Member, states map[string]state) bool {
	return !m.Optional && !m.isJob() && slices.ContainsFunc(members, func(g Member) bool {
		return g.isGroup() && slices.Contains(g.parts(), m.Name) && states[g.Name].active == "active"
	})
}
