//go:build unix

package config

import (
	"io/fs"
	"os"
	"slices"
	"syscall"
)

// mounted reports whether a file was mounted into a container from the host, in which case its owner and mode
// are meaningless. A container is assumed if one of the given paths, such as /.dockerenv, exists.
func mounted(info fs.FileInfo, marks ...string) bool {
	var top syscall.Stat_t
	file, ok := info.Sys().(*syscall.Stat_t)
	if !ok || syscall.Stat("/", &top) != nil || file.Dev == top.Dev {
		return false
	}

	return slices.ContainsFunc(marks, func(mark string) bool {
		_, err := os.Stat(mark)
		return err == nil
	})
}
