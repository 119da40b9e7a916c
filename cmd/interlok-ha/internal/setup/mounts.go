package setup

import (
	"context"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
)

// This file finds the entries of ReadWritePaths= that lie below a mount point. systemd mounts each entry onto itself
// when the service starts. That fails if the entry is missing, and otherwise ties the service to the file system that
// is there at that moment. An entry that is the mount point itself exists without the mount, and receives later mounts.

// systemMounts are the mount points without which no service starts, however they are mounted.
var systemMounts = []string{"/", "/var", "/var/lib"}

// listEntry matches an entry of a list in the output of `systemctl show`, which quotes those that contain a space.
var listEntry = regexp.MustCompile(`"[^"]*"|\S+`)

// pathsBelowMounts warns of each writable path of the service that lies below a mount which can be late or be replaced.
func (s Site) pathsBelowMounts(ctx context.Context) (list []Finding) {
	for _, entry := range listEntry.FindAllString(s.Service["ReadWritePaths"], -1) {
		entry = strings.Trim(entry, `"`)
		named := filepath.Clean(strings.TrimLeft(entry, "-+"))

		// An instance whose own state is on a missing disk must not start, so such an entry is right.
		hasState := isBelow(s.Settings.StateDir, named)
		isOfSystem := slices.ContainsFunc(dirsWithoutData, func(top string) bool { return isBelow(named, top) })
		if hasState || isOfSystem {
			continue
		}

		point := optionalMountAbove(ctx, named)
		if point == "" {
			continue
		}

		harm := "does not see a new mount there"
		if !strings.HasPrefix(entry, "-") {
			harm = "cannot start without that mount, and " + harm
		}
		remedy := fmt.Sprintf("name %s instead with: %s, and restart the instance",
			point, shell.Plain(shell.Systemctl("edit", s.Service["Id"])))
		list = append(list, finding(Risk, remedy,
			"ReadWritePaths= names %s, which is below the mount point %s, so the instance %s", named, point, harm)...)
	}
	return list
}

// optionalMountAbove returns the nearest mount point above path, if the machine boots without that mount. It returns ""
// if there is no such mount, or if path is a mount point itself.
func optionalMountAbove(ctx context.Context, path string) string {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}

	for dir := path; filepath.IsAbs(dir) && !slices.Contains(systemMounts, dir); dir = filepath.Dir(dir) {
		mount := mountUnit(unitProperties(ctx, dir, "LoadState,RequiredBy,FragmentPath,Type"))
		if mount == nil {
			continue
		}
		if dir == path || !mount.isOptional() {
			return ""
		}
		return dir
	}
	return ""
}

// mountUnit has the properties of a mount unit. systemd loads one for each present mount, and also for the absent ones
// of /etc/fstab and of unit files.
type mountUnit map[string]string

// isOptional reports whether services can start without the mount.
func (m mountUnit) isOptional() bool {
	// systemd does not make a mount that has no unit file. A local one is typically a ZFS dataset or the volume of a
	// container, and those are there before any service.
	if m["FragmentPath"] == "" {
		return slices.Contains(networkFileSystems, m["Type"])
	}
	return !slices.Contains(strings.Fields(m["RequiredBy"]), "local-fs.target")
}
