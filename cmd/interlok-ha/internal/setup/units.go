package setup

import (
	"context"
	"strings"

	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/systemd"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
)

// jobsAreOutdated warns of the jobs of timers that need a new `unit setup`. If the units cannot be read it returns
// nothing, because another check reports that.
func (s Site) jobsAreOutdated(ctx context.Context) (list []Finding) {
	if len(s.Settings.Units) == 0 || s.Service == nil {
		return nil
	}

	driver, err := systemd.Open(ctx, s.Settings.Units, nil, nil)
	if err != nil {
		return nil
	}
	defer driver.Close()

	remedy := s.Target.Sprintf("as root: %s", shell.Interlok("unit setup", s.Settings.Units...))
	for _, job := range driver.Plan().Outdated() {
		list = append(list, finding(Risk, remedy,
			"the drop-ins of %s are outdated, so on a new master its start can fail, or "+
				"repeat the units that it pulls in", job.Name)...)
	}
	return list
}

// unitsCanRun reports why this machine could not run the listed units: a unit is missing, `unit setup` would refuse it,
// or the machine lacks something such as polkit.
func (s Site) unitsCanRun(ctx context.Context) (list []Finding) {
	if len(s.Settings.Units) == 0 || s.Service == nil {
		return nil
	}

	bus, err := systemd.Connect()
	if err != nil {
		return finding(Obstacle, "", "%v", err)
	}
	defer bus.Close()

	plan, err := systemd.NewPlan(ctx, bus, s.Settings.Units)
	if err != nil {
		list = finding(Obstacle, "install the service on each machine that can be master"+witnessHint, "%v", err)
		plan = &systemd.Plan{}
	}

	found := plan.Findings
	if unit, err := bus.Instance(ctx, s.Service["Id"]); err == nil {
		found = append(found, bus.Machine(ctx).Findings(unit)...)
	}
	for _, f := range found {
		if f.Refusal {
			list = append(list, finding(Obstacle, f.Remedy, "refused: %s", f.Text)...)
		}
	}
	return list
}

// members returns the listed units and those that they start. It returns nil if they cannot be read, and
// [Site.unitsCanRun] reports why.
func (s Site) members(ctx context.Context) []systemd.Member {
	if len(s.Settings.Units) == 0 || s.Offline {
		return nil
	}

	bus, err := systemd.Connect()
	if err != nil {
		return nil
	}
	defer bus.Close()

	plan, err := systemd.NewPlan(ctx, bus, s.Settings.Units)
	if err != nil {
		return nil
	}
	return plan.Members
}

// dirsOfUnits returns the directories in which the units may store data, and the mount points that move with them.
func (s Site) dirsOfUnits(ctx context.Context) (dirs, moving []string) {
	for _, m := range s.members(ctx) {
		if m.Mount.Where != "" {
			moving = append(moving, m.Mount.Where)
		} else if strings.HasSuffix(m.Name, ".service") {
			dirs = append(dirs, dataDirs(ServiceProperties(ctx, m.Name))...)
		}
	}
	return dirs, moving
}
