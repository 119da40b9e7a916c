package doctor

import "golang.org/x/sys/unix"

// inMemory reports whether a folder is on a file system that a reboot empties.
func inMemory(dir string) bool {
	var fs unix.Statfs_t
	return unix.Statfs(dir, &fs) == nil && fs.Type == unix.TMPFS_MAGIC
}
