package setup

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/systemd"
)

// giveBack removes the drop-ins of the units and of the instance. It disables the units first, so that an interruption
// never leaves one that starts at boot beside the master's.
func (l *Leave) giveBack(ctx context.Context) error {
	if l.Service == nil {
		return nil
	}
	_, files := systemd.PreparedBy(l.Service["Id"])
	if text, _ := read(addressFile); text == addressDropIn && l.Service["Id"] == Service {
		files[addressFile] = text
	}
	if len(files) == 0 {
		return nil
	}
	var listed []string
	for _, unit := range l.units {
		listed = append(listed, systemd.PreparedAs(unit))
		if err := l.rest(ctx, unit); err != nil {
			return err
		}
	}
	removed, err := systemd.Replace(files, nil)
	if l.result.Changed = append(l.result.Changed, slices.Sorted(maps.Keys(removed))...); err != nil {
		return err
	}
	if err := systemctl(ctx, "daemon-reload"); err != nil || len(listed) == 0 {
		return err
	}
	slices.Sort(listed)
	when := "to run the service on this machine alone"
	if !l.standing.isLast() {
		when = "only once the service runs on no other machine"
		l.noteStarters(ctx)
	} else if len(l.Settings.Network.Addresses) > 0 {
		add(&l.result.Notes, "no machine has %s now; if clients use it, add it to this machine's network settings",
			l.Settings.Shown(keyAddress).Value)
	}
	add(&l.result.Next, "%s: systemctl enable --now %s", when, Quote(slices.Compact(listed)...))
	return nil
}

// rest stops a unit, and disables it if the cluster may go on elsewhere.
func (l *Leave) rest(ctx context.Context, unit string) error {
	if ServiceProperties(ctx, unit) == nil { // it was uninstalled or masked
		return nil
	}
	if err := systemctl(ctx, "stop", "--", unit); err != nil {
		return err
	}
	if l.standing.isLast() || outputOf(ctx, "systemctl", "is-enabled", "--", unit) != "enabled" {
		add(&l.result.Done, "stopped %s", unit)
		return nil
	}
	link := filepath.Join(unitDir, unit)
	target, _ := os.Readlink(link)
	if err := systemctl(ctx, "disable", "--no-reload", "--", unit); err != nil {
		return err
	}
	add(&l.result.Done, "stopped and disabled %s", unit)
	if target != "" && !exists(link) { // systemctl also removes the link to a unit file in another folder
		return os.Symlink(target, link)
	}
	return nil
}

// noteStarters names the units that start one of the service's although that is disabled.
func (l *Leave) noteStarters(ctx context.Context) {
	const starters = "WantedBy,RequiredBy,BoundBy,UpheldBy,TriggeredBy"
	for _, unit := range l.units {
		by := strings.Fields(outputOf(ctx, "systemctl", "show", "--value", "-p", starters, "--", unit))
		if by = slices.DeleteFunc(by, func(name string) bool { return slices.Contains(l.units, name) }); len(by) > 0 {
			add(&l.result.Notes, "%s can still start %s here while the master runs it too; remove that dependency",
				strings.Join(by, " "), unit)
		}
	}
}
