package systemd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/shell"
	"github.com/interlok-ha/interlok-ha/internal/units"
)

// The drop-ins of 0.2.0 to 0.4.0 turn Persistent= off. Until `unit setup` has run again, such a timer has no stamp, so
// a restart of the timer can repeat its last job.
//
// Those releases depend on that line: without it they report a problem, and a new master repeats jobs from an old
// stamp. So the line stays for as long as one of them may run, and it comes back before one of them starts.

// persistentOff is how the drop-ins of 0.2.0 to 0.4.0 end.
const persistentOff = "[Timer]\nPersistent=false\n"

// StampsFlag is a flag of `unit stop` that 0.2.0 to 0.4.0 reject with the exit code 2. It has no other effect.
const StampsFlag = "deletes-stamps"

// downgradeLine returns an ExecStartPre= line for the instance's unit, which handles a downgrade to a release from
// 0.2.0 to 0.4.0. Those releases need Persistent=false in the timer's drop-in, and do not know the service that deletes
// the timer's stamp. The line recognises them by their rejection of [StampsFlag]. It then appends the setting and
// removes that service, whose absence marks the work as done.
func (s Setup) downgradeLine(timer string) string {
	script := `if test -e "$$1"; then "$$0" unit stop --` + StampsFlag + ` --help >/dev/null 2>&1; ` +
		`test $$? != 2 || { printf "` + strings.ReplaceAll(persistentOff, "\n", `\n`) + `" >>"$$2" && rm "$$1" && ` +
		shell.Plain(shell.Systemctl("daemon-reload")) + `; }; fi`
	paths := strings.ReplaceAll(filepath.Join(unitFolder, stampUnitOf(timer))+" "+dropInOf(timer), `\`, `\\`)
	return fmt.Sprintf("ExecStartPre=-+/bin/sh -c '%s' %s %s\n", script, s.Program, paths)
}

// keepsPersistentOff reports whether a timer's new drop-in must keep Persistent=false. Releases 0.2.0 to 0.4.0 wrote
// that line and depend on it. So it stays if the present drop-in has it, and the instance has not been restarted since
// the upgrade.
func (s Setup) keepsPersistentOff(m Member) bool {
	return s.Instance.runsOldProgram && strings.Contains(s.Existing[dropInOf(m.Name)], persistentOff)
}

// Postponed returns a warning for each timer whose Persistent=, which an earlier release has turned off, has to stay
// off.
func (s Setup) Postponed() (list []Finding) {
	for _, m := range s.Plan.Members {
		if m.Timer.LostPersistent && s.keepsPersistentOff(m) {
			list = append(list, Finding{
				Text:   "the Persistent= of " + m.Name + " stays off, because the instance runs its former program",
				Remedy: "restart the instance, and run this again",
			})
		}
	}
	return list
}

// runsReplacedProgram reports whether the file that a process has started from is gone, as it is after an upgrade.
func runsReplacedProgram(pid uint32) bool {
	program, _ := os.Readlink(fmt.Sprintf("/proc/%d/exe", pid)) // fails for 0, the MainPID of a stopped unit
	return strings.HasSuffix(program, " (deleted)")
}

// lostPersistent reports whether only the drop-in of an earlier release keeps a timer from having Persistent=.
func lostPersistent(p properties) bool {
	ours := dropInOf(get[string](p, "Id"))
	dropIns := p.words("DropInPaths")
	if get[bool](p, "Persistent") || !slices.Contains(dropIns, ours) {
		return false
	}

	others := slices.DeleteFunc(dropIns, func(path string) bool { return path == ours })
	value := assignments(append([]string{get[string](p, "FragmentPath")}, others...))["Persistent"]
	return assignments([]string{ours})["Persistent"] == "false" &&
		slices.Contains([]string{"1", "yes", "y", "true", "t", "on"}, strings.ToLower(value))
}

// adviseSetup returns advice for each timer that has lost its Persistent=.
func (d *Driver) adviseSetup() (list []units.Advice) {
	for _, m := range d.plan.Members {
		if m.Timer.LostPersistent {
			fact := "an earlier release has turned off the Persistent= of " + m.Name + ", so a restart of that " +
				"timer can repeat its job"
			list = append(list, units.Advice{
				Kind: units.TimerDiffers,
				Unit: m.Name,
				Fact: fact,
				Text: fact + "; " + d.setupHint(),
			})
		}
	}
	return list
}

// RestoreStamps writes the stamps, the files with the time of the last firing, of the active timers that are about to
// get their Persistent= back. Otherwise their next restart would find a stamp from before the first setup, or none.
func (b *Bus) RestoreStamps(ctx context.Context, plan *Plan) error {
	for _, m := range plan.Members {
		if !m.Timer.LostPersistent {
			continue
		}

		p, err := b.properties(ctx, m.Name)
		if err != nil {
			return err
		}
		if get[string](p, "ActiveState") != "active" {
			continue
		}

		last := timeOf(max(get[uint64](p, "LastTriggerUSec"), get[uint64](p, "InactiveExitTimestamp")))
		path := stampOf(m.Name)
		err = errors.Join(
			os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, nil, 0o644), os.Chtimes(path, last, last))
		if err != nil {
			return fmt.Errorf("cannot store when %s last fired: %w", m.Name, err)
		}
	}
	return nil
}
