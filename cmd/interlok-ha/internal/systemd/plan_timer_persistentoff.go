package systemd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/service/units"
)

// This file reads the drop-ins of timers that end with Persistent=false, as `unit setup` of 0.2.0 to 0.4.0 wrote them.
// Such a timer has no stamp, so its restart can repeat its last job. The status advises to run `unit setup` again,
// which removes the line and restores the stamp.

// lostPersistent reports whether only the drop-in of `unit setup` keeps a timer from having Persistent=.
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
			fact := "an outdated drop-in turns off the Persistent= of " + m.Name + ", so a restart of that " +
				"timer can repeat its job"
			list = append(list, units.Advice{
				Kind: units.TimerDiffers,
				Unit: m.Name,
				Fact: fact,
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
