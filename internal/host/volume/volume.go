// Package volume finds out whether the state of an instance would vanish with its container.
package volume

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/host/smallfile"
)

// State describes a state directory by the settings of its instance.
type State struct {
	Dir string
	// IsDefault is true if no setting names Dir.
	IsDefault bool
	// MustLast is true if the settings promise commits on the disks of a quorum.
	MustLast bool
	// Interface is the network interface of the instance. It is "lo" under `interlok-ha dev`.
	Interface string
}

// DevFolder has the state of `interlok-ha dev`, in the folder of a project.
const DevFolder = ".interlok-ha"

// Remedy says what to do if [IsMissing] is true.
const Remedy = "mount a volume there, or set failover.state.dir to a folder on a volume; do so in one container at " +
	"a time, and wait until status --exit-code succeeds there"

// Risk describes what [IsMissing] has found.
func Risk(dir string) string {
	return dir + " is on no volume, so the votes and the committed entries are lost with this container"
}

// IsMissing reports whether the state has to last, and its directory is in the container's own file system. The
// directory need not exist yet.
func IsMissing(s State) bool {
	if !s.MustLast || isScratch(s) {
		return false
	}
	return isOverlay(NearestExisting(s.Dir)) && !hasSystemd()
}

// NearestExisting returns dir, or the nearest directory above it that exists.
func NearestExisting(dir string) string {
	for _, err := os.Stat(dir); err != nil && dir != filepath.Dir(dir); _, err = os.Stat(dir) {
		dir = filepath.Dir(dir)
	}
	return dir
}

// hasSystemd reports whether the first process is systemd. An overlay is then taken for the disk of a machine.
func hasSystemd() bool {
	if name, _, err := smallfile.Read("/proc/1/comm"); err == nil {
		return string(name) == "systemd\n"
	}
	_, err := os.Stat("/run/systemd/system") // ProtectProc= hides the process, and sd_booted(3) looks here
	return err == nil
}

// isScratch reports whether the state was put where nobody expects it to last: into the folder of dev, or among the
// temporary files, as demo, hatest and other tests do. A default path among the temporary files does not count, and
// neither does an overlay that is only mounted among them.
func isScratch(s State) bool {
	if s.IsDefault {
		return false
	}
	if s.Interface == "lo" && filepath.Base(filepath.Dir(s.Dir)) == DevFolder {
		return true
	}
	return slices.ContainsFunc([]string{os.TempDir(), "/tmp"}, func(temp string) bool {
		return strings.HasPrefix(s.Dir, filepath.Clean(temp)+"/") && isOverlay(temp)
	})
}
