package diagnose

import (
	"path/filepath"

	"github.com/interlok-ha/interlok-ha/internal/finding"
)

// This file has the commands that act on an installation, and not on a running instance. Without a flag they would
// choose the machine's first cluster, whichever cluster has advised them.

// init and join write the settings of a machine's first cluster to this place, and those of others to its subfolders.
const (
	systemDir    = "/etc/interlok-ha"
	settingsFile = "bootstrap.properties"
)

// runLeave adds the command that deletes the installation with this file of settings. It adds none for a file that
// init cannot have written.
func runLeave(on, file string) func(*finding.Draft) {
	return func(d *finding.Draft) {
		d.If(filepath.Base(file) == settingsFile).
			Run(on, "interlok-ha leave --purge --force --dir", filepath.Dir(finding.Path(file)))
	}
}

// unitSetupFlags returns the flags with which unit setup finds the service that reads this file of settings.
func unitSetupFlags(file string) []string {
	if dir := filepath.Dir(finding.Path(file)); filepath.Dir(dir) == systemDir {
		return []string{"--instance", "interlok-ha@" + filepath.Base(dir) + ".service"}
	}
	return nil
}
