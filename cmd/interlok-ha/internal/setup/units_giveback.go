package setup

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/systemd"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/host/statedir"
	"github.com/interlok-ha/interlok-ha/internal/service/units"
)

// giveBack returns the service's units to the user's control when the machine leaves its cluster. It removes the
// drop-ins that let them start only on the master, and those of the instance's unit. It stops and disables the units
// first. Otherwise an interruption could leave a unit that starts here at boot, while the master runs it too.
func (l *Leave) giveBack(ctx context.Context) error {
	if l.Service == nil {
		return nil
	}

	_, files := systemd.PreparedBy(l.Service["Id"])
	if text, _ := readText(addressFile); text == addressDropIn && l.Service["Id"] == Service {
		files[addressFile] = text
	}
	if len(files) == 0 {
		return nil
	}

	var listed []string
	for _, unit := range l.units {
		listed = append(listed, systemd.PreparedAs(unit))
		if err := l.stopUnit(ctx, unit); err != nil {
			return err
		}
	}

	removed, err := systemd.Replace(files, nil)
	l.result.Changed = append(l.result.Changed, slices.Sorted(maps.Keys(removed))...)
	if err != nil {
		return err
	}

	if err := systemctl(ctx, "daemon-reload"); err != nil || len(listed) == 0 {
		return err
	}

	slices.Sort(listed)
	when := "to run the service on this machine alone"
	if !l.standing.isLastMember() {
		when = "only once the service runs on no other machine"
		l.noteStarters(ctx)
	} else if len(l.Settings.Network.Addresses) > 0 {
		addSentence(&l.result.Notes,
			"no machine has %s now; if clients use it, add it to this machine's network settings",
			l.Settings.Shown(keyAddress).Value)
	}
	enable := shell.Systemctl("enable --now", slices.Compact(listed)...)
	addSentence(&l.result.Next, "%s: %s", when, shell.Plain(enable))
	return nil
}

// isGivenBack reports whether an earlier `leave` seems to have run on this machine. The instance is then disabled and
// does not answer, and the drop-ins that it needs for its units or floating addresses are gone.
func (l *Leave) isGivenBack() bool {
	isOff := l.Service["UnitFileState"] == "disabled" && l.standing.status == nil
	if !isOff || l.Settings == nil || len(l.units) > 0 {
		return false
	}
	lacksAddress := len(l.Settings.Network.Addresses) > 0 && l.Service["Id"] == Service && !exists(addressFile)
	return len(l.Settings.Units) > 0 || lacksAddress
}

// stopUnit stops a unit, and disables it if the cluster may continue on other machines.
func (l *Leave) stopUnit(ctx context.Context, unit string) error {
	if ServiceProperties(ctx, unit) == nil { // it was uninstalled or masked
		return nil
	}

	if err := systemctl(ctx, "stop", "--", unit); err != nil {
		return err
	}

	// If this machine was master and has lost its majority, the unit was killed, and systemd shows it as failed.
	// Resetting that state fails if systemd has unloaded the unit, which does no harm.
	_ = systemctl(ctx, "reset-failed", "--", unit)
	if l.standing.isLastMember() || outputOf(ctx, "systemctl", "is-enabled", "--", unit) != "enabled" {
		addSentence(&l.result.Done, "stopped %s", unit)
		return nil
	}

	link := filepath.Join(unitDir, unit)
	target, _ := os.Readlink(link)
	if err := systemctl(ctx, "disable", "--no-reload", "--", unit); err != nil {
		return err
	}
	addSentence(&l.result.Done, "stopped and disabled %s", unit)

	if target != "" && !exists(link) { // systemctl also removes the link to a unit file in another folder
		return os.Symlink(target, link)
	}
	return nil
}

// startersOf returns the units that pull in or trigger the given unit, apart from the instance and the service's own
// units.
func (l *Leave) startersOf(ctx context.Context, unit string) []string {
	const starters = "WantedBy,RequiredBy,BoundBy,UpheldBy,TriggeredBy"
	by := strings.Fields(outputOf(ctx, "systemctl", "show", "--value", "-p", starters, "--", unit))
	slices.Sort(by)
	return slices.DeleteFunc(slices.Compact(by), func(name string) bool {
		return name == l.Service["Id"] || slices.Contains(l.units, name)
	})
}

// checkStarters finds the other units that would start the service here after this machine has left, while the master
// runs it too. It returns a sentence about the harm, and a remedy, for each.
func (l *Leave) checkStarters(ctx context.Context) (harms, remedies []string) {
	if l.standing.isLastMember() {
		return nil, nil
	}

	for _, unit := range l.units {
		for _, by := range l.startersOf(ctx, unit) {
			p := ServiceProperties(ctx, by)
			isOff := p["UnitFileState"] == "disabled" && p["ActiveState"] == "inactive"
			if isOff || isEnabledFor(ctx, unit, by) {
				continue
			}

			addSentence(&harms, "%s would start %s here while the master runs it too", by, unit)
			remedy := "remove the dependency of " + by + " on " + unit + " and run " +
				shell.Plain(shell.Systemctl("daemon-reload"))
			if p["UnitFileState"] == "enabled" {
				remedy += ", or run " + shell.Plain(shell.Systemctl("disable --now", by))
			}
			remedies = append(remedies, remedy)
		}
	}
	return harms, remedies
}

// isEnabledFor reports whether starter depends on unit through a link that `systemctl disable` removes.
func isEnabledFor(ctx context.Context, unit, starter string) bool {
	if outputOf(ctx, "systemctl", "is-enabled", "--", unit) != "enabled" {
		return false
	}

	// The link may be under an alias, such as default.target.
	aliases := strings.Fields(outputOf(ctx, "systemctl", "show", "--value", "-p", "Names", "--", starter))
	for _, name := range append(aliases, starter) {
		for _, kind := range []string{".wants", ".requires", ".upholds"} {
			if exists(filepath.Join(unitDir, name+kind, unit)) {
				return true
			}
		}
	}
	return false
}

// noteStarters adds a note for the units that can start a unit of the service although it is disabled.
func (l *Leave) noteStarters(ctx context.Context) {
	for _, unit := range l.units {
		if by := l.startersOf(ctx, unit); len(by) > 0 {
			addSentence(&l.result.Notes,
				"%s can still start %s here while the master runs it too; remove that dependency",
				strings.Join(by, " "), unit)
		}
	}
}

// noteCutJobs adds a note about the jobs of timers that were interrupted on this machine. Its status normally reports
// them, but no instance runs here after the machine has left.
func (l *Leave) noteCutJobs(context.Context) error {
	if l.Settings == nil || statedir.IsInUse(l.Settings.StateDir) {
		return nil
	}
	if text := units.ReadJobs(l.Settings.StateDir).Stopped().CutOff(); text != "" {
		l.result.Notes = append(l.result.Notes, text)
	}
	return nil
}

// preparedUnits returns the units that `unit setup` has prepared for the instance.
func (l *Leave) preparedUnits() []string {
	if l.Service == nil {
		return nil
	}
	prepared, _ := systemd.PreparedBy(l.Service["Id"])
	return prepared
}
