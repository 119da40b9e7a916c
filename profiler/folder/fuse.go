package folder

import (
	"errors"
	"fmt"
)

// These are types of FUSE file systems.
const (
	rclone = "fuse.rclone"
	sshfs  = "fuse.sshfs"
)

var errQuietOnRclone = errors.New("rclone caches the sizes of files, so a growing upload would look quiet; " +
	"let each sender rename its file or create a marker, and set the option Renamed or Marker")

// acceptsMount reports whether the end of an upload can be seen on the folder's file system. If not, it ends the call
// of Consume.
func (s *scanner) acceptsMount() bool {
	if s.options.reliesOnQuiet() && s.tree.fuseType() == rclone {
		s.refuse(fmt.Errorf("%s: %w", s.tree.dir, errQuietOnRclone))
		return false
	}
	return true
}

// warnOfCachedSizes warns if the folder's mount may cache file sizes, because a growing file can then look complete.
// Any FUSE mount may do so, except for sshfs, which requests the size from its server when a file is opened.
func (s *scanner) warnOfCachedSizes() {
	if !s.options.reliesOnQuiet() {
		return
	}

	if kind := s.tree.fuseType(); kind != "" && kind != sshfs {
		s.log.Warn("folder: a FUSE mount may cache the sizes of files, so an upload can be read while it grows; "+
			"let each sender rename its file or create a marker, and set Options.Renamed or Options.Marker",
			"path", s.tree.dir, "type", kind)
	}
}

// checkTargetMount returns an error if a file in this folder could not be published whole and once.
func checkTargetMount(d disk, dir string) error {
	if d.fuseType(dir) == rclone {
		return fmt.Errorf("%s is a mount of rclone, which can confirm a file before its server has it, and can "+
			"overwrite another one; produce into a local folder, and send the files from there with rclone move", dir)
	}
	return nil
}
