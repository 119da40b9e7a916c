package smallfile

import (
	"io/fs"
	"os"
	"slices"
)

// UntrustedMode returns the mode of a directory, without the group's permissions if the directory was given to a group
// of this process. Kubernetes does that at each start of a pod with an fsGroup: it adds the group to the process, opens
// the volume to it, and sets the setgid bit.
func UntrustedMode(dir fs.FileInfo) fs.FileMode {
	_, gid, _ := Owner(dir)
	groups, _ := os.Getgroups() // after an error only the effective group counts
	if dir.Mode()&fs.ModeSetgid != 0 && (gid == os.Getegid() || slices.Contains(groups, gid)) {
		return dir.Mode() &^ 0o070
	}
	return dir.Mode()
}
