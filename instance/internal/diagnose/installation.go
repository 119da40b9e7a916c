package diagnose

import (
	"path/filepath"

	"github.com/interlok-ha/interlok-ha/internal/advice/finding"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
)

// runLeave adds the command that deletes the installation with this file of settings. It adds none for a file that
// init cannot have written. The command always names the folder, because it is run on other machines too.
func runLeave(on, file string) finding.Part {
	return func(d *finding.Draft) {
		d.If(filepath.Base(file) == shell.SettingsFile).
			Run(on, shell.Interlok("leave --purge --force --dir", filepath.Dir(finding.Path(file))))
	}
}
