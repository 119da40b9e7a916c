//go:build unix

package config

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"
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

// CanCreate reports whether this process may create files in dir or, if dir does not exist, may create dir.
func CanCreate(dir string) bool {
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		dir = filepath.Dir(dir)
	}
	return unix.Access(dir, unix.W_OK|unix.X_OK) == nil
}
