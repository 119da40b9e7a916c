package systemd

import (
	"path/filepath"
	"strings"

	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/cgroupfs"
	"github.com/interlok-ha/interlok-ha/internal/service/workload"
)

// slicePrefix is the name prefix of the slices that `unit setup` creates. An instance refuses units in any other
// slice, because it ends units by killing their whole slice.
const slicePrefix = "interlok_ha"

// SliceOf returns the name of the slice for the units that an instance manages. Dashes are replaced, because
// systemd treats them as separators between nested slices.
func SliceOf(instance string) string {
	name := strings.NewReplacer("-", "_", "@", "_", `\`, "_").Replace(strings.TrimSuffix(instance, ".service"))
	if !strings.HasPrefix(name, slicePrefix) {
		name = slicePrefix + "_" + name
	}
	return name + ".slice"
}

// CgroupOf returns the cgroup of a slice, with the path of its gate, the socket without which its units do not start.
// Other users cannot plant a socket there: only root can create /run/<slice>, and only root and the instance's group
// can enter it.
func CgroupOf(slice string) workload.Cgroup {
	return workload.Cgroup{
		Dir:  cgroupfs.Folder(slice),
		Gate: filepath.Join("/run", strings.TrimSuffix(slice, ".slice"), "units", "gate"),
	}
}
