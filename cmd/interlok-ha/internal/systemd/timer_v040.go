package systemd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/units"
)

// The drop-ins of 0.2.0 to 0.4.0 turn Persistent= off. Until `unit setup` has run again, such a timer has no stamp, so
// a restart of the timer can repeat its last job.

// lostPersistent reports whether only such a drop-in keeps a timer from having Persistent=.
func lostPersistent(p properties) bool {
	ours, dropIns := dropInOf(get[string](p, "Id")), p.words("DropInPaths")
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
			list = append(list, units.Advice{
				Kind: units.TimerDiffers,
				Unit: m.Name,
				Text: "an earlier release has turned off the Persistent= of " + m.Name + ", so a restart of that " +
					"timer can repeat its job" + d.setUpAgain(),
			})
		}
	}
	return list
}

// RestoreStamps writes the stamps of the active timers that are about to get their Persistent= back. Otherwise their
// next restart would find a stamp from before the first setup, or none.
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
