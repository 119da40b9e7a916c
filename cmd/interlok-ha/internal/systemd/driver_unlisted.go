package systemd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/host/smallfile"
	"github.com/interlok-ha/interlok-ha/internal/service/units"
)

// This file deals with the time in which an operator adds a unit to the cluster or removes one, a machine at a time.
// The units that `unit setup` has prepared then differ from those in the settings of the running instance. Another
// machine may already list the new unit, or still list the old one.

// preparedFor returns the drop-ins of the units that are prepared for a slice, by the unit's name.
func preparedFor(slice string) map[string][]byte {
	dropIns := map[string][]byte{}
	found, _ := filepath.Glob(dropInOf("*")) // fails only for a wrong pattern
	for _, path := range found {
		if text, _, _ := smallfile.Read(path); strings.Contains(string(text), "="+CgroupOf(slice).Gate+"\n") {
			dropIns[unitOf(path)] = text
		}
	}
	return dropIns
}

// unitOf returns the unit to which a drop-in belongs.
func unitOf(path string) string { return strings.TrimSuffix(filepath.Base(filepath.Dir(path)), ".d") }

// readUnlisted reads the units that are prepared for this instance, and are not in its plan.
func (d *Driver) readUnlisted(ctx context.Context) error {
	var list []Member
	for _, name := range slices.Sorted(maps.Keys(preparedFor(d.plan.Slice))) {
		if d.plan.has(name) {
			continue
		}

		u, err := d.bus.Unit(ctx, name)
		if err != nil {
			return err
		}
		list = append(list, Member{Unit: u})
	}

	d.unlisted = list
	return nil
}

// watchedMembers returns the units whose states the driver reads.
func (d *Driver) watchedMembers() []Member { return slices.Concat(d.plan.Members, d.unlisted) }

// stoppableMembers returns the units that must not be active outside a term, in the order of their start.
func (d *Driver) stoppableMembers() []Member {
	if len(d.unlisted) == 0 {
		return d.managedMembers()
	}
	p := planner{Plan: Plan{Members: append(d.managedMembers(), d.unlisted...)}}
	p.sort()
	return p.Members
}

// gateIsOpen reports whether the instance with the given slice runs its units now. Its gate socket exists only then.
func gateIsOpen(slice string) bool {
	_, err := os.Lstat(CgroupOf(slice).Gate)
	return err == nil
}

// Adopt restarts the daemons among the members that run outside the given slice, if the instance with that slice is
// running its units now. A service that was running before `unit setup` prepared it moves into the slice only by a
// restart, and only there is it killed when the instance crashes. Adopt returns the names of the restarted services.
func (b *Bus) Adopt(ctx context.Context, slice string, members []Member) (names []string, _ error) {
	for _, m := range members {
		isDaemon := m.is(".service") && !m.isJob() && !isTimerJob(m, members)
		if !isDaemon || !gateIsOpen(slice) || b.foreignCgroup(ctx, m.Name) == "" {
			continue
		}

		if err := b.callManager(ctx, "TryRestartUnit", m.Name, "replace").Err; err != nil {
			return names, fmt.Errorf("cannot restart %s: %w", m.Name, err)
		}
		names = append(names, m.Name)
	}
	return names, nil
}

// foreignCgroup returns the cgroup of a service that runs outside our slices, where it would outlive the instance, or
// "".
func (b *Bus) foreignCgroup(ctx context.Context, service string) string {
	if cgroup := serviceProperty[string](ctx, b, service, "ControlGroup"); !strings.Contains(cgroup, "/"+slicePrefix) {
		return cgroup
	}
	return ""
}

// Release stops the units that `unit setup` has prepared under the given names, if their instance is running them now,
// and returns their names. Call it before the files of `unit setup` are removed: without them the instance is no longer
// allowed to stop the units, and could only kill them. If the job of a timer among them runs, Release stops nothing and
// returns an error.
func Release(ctx context.Context, roots []string) (names []string, err error) {
	if err := forEachRunning(ctx, roots, func(d *Driver, own []Member) error {
		return d.checkIdle(ctx, own)
	}); err != nil {
		return nil, err
	}
	err = forEachRunning(ctx, roots, func(d *Driver, own []Member) error {
		names = append(names, Names(own)...)
		_, err := d.stopMembers(ctx, own, units.All)
		return err
	})
	return names, err
}

// forEachRunning calls do with the units that were prepared under each of the names, if their instance runs them now.
func forEachRunning(ctx context.Context, roots []string, do func(*Driver, []Member) error) (failures error) {
	for _, root := range slices.Backward(roots) {
		d, err := Open(ctx, []string{root}, nil, nil)
		if err != nil { // the files of a unit that is gone must be removable
			continue
		}

		if gateIsOpen(d.plan.Slice) && len(Existing([]string{root})) > 0 {
			own := slices.DeleteFunc(d.managedMembers(), func(m Member) bool { return PreparedAs(m.Name) != root })
			failures = errors.Join(failures, do(d, own))
		}
		d.Close()
	}
	return failures
}

// planWithoutRemoved makes a plan for the listed units. A unit that `unit remove` has released since the instance
// started is still in the running settings, so it is left out of the plan, and returned in removed. If no service would
// remain, no unit is left out.
func (d *Driver) planWithoutRemoved(
	ctx context.Context, from Definitions, files Files,
) (_ *Plan, removed []string, _ error) {
	var rest []string
	for _, name := range d.listed {
		if d.plan != nil && d.mayLeaveOut(name, files) {
			removed = append(removed, name)
		} else {
			rest = append(rest, name)
		}
	}

	if len(removed) > 0 && len(rest) > 0 {
		plan, err := NewPlan(ctx, from, rest)
		if err != nil || slices.ContainsFunc(plan.Members, func(m Member) bool { return m.is(".service") }) {
			return plan, removed, err
		}
	}

	plan, err := NewPlan(ctx, from, d.listed)
	return plan, nil, err
}

// mayLeaveOut reports whether the plan may omit the listed unit root. All files that `unit setup` wrote for it must be
// gone, and the other units must be able to run without it. They cannot if it includes a mount, because they would
// write to the folder below the mount point. Nor can they if they pull it in, because it would then run outside the
// slice.
func (d *Driver) mayLeaveOut(root string, files Files) bool {
	for _, text := range files {
		if rootOf([]byte(text)) == root {
			return false
		}
	}

	return PreparedAs(root) == "" && !slices.ContainsFunc(d.plan.Members, func(m Member) bool {
		if m.Root == root {
			return m.is(".mount") || PreparedAs(m.Name) != ""
		}
		return slices.Contains(m.Pulls, root)
	})
}

// KeepNeeds preserves the lines of [Instance.Needs], such as TimeoutStopSec=, when the given files are removed. The
// instance's unit has one drop-in for each listed unit, and `unit setup` writes such a line only into the first that
// needs it. KeepNeeds returns the remaining drop-ins that lack a line, with the line added.
func KeepNeeds(removed Files) Files {
	files := Files{}
	for path, old := range removed {
		needs := neededLine.FindAllString(old, -1)
		entries, _ := os.ReadDir(filepath.Dir(path)) // the removal reports a folder that cannot be read
		for _, entry := range entries {
			other := filepath.Join(filepath.Dir(path), entry.Name())
			b, _, _ := smallfile.Read(other)
			if removed[other] != "" || rootOf(b) == "" {
				continue
			}

			for _, line := range needs {
				name, _, _ := strings.Cut(line, "=")
				if text := cmp.Or(files[other], string(b)); !strings.Contains(text, "\n"+name+"=") {
					files[other] = text + line + "\n"
				}
			}
		}
	}
	return files
}
