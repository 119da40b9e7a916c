package setup

import (
	"context"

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
