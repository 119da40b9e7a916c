// Package cgroupfs finds the folders of cgroup 2 in the file system.
package cgroupfs

import (
	"errors"
	"os"
	"path/filepath"
)

// Check returns an error if this machine does not use cgroup 2.
func Check() error {
	if _, err := os.Stat(Folder("cgroup.controllers")); err != nil {
		return errors.New("this machine does not use cgroup 2, which is needed together with Linux 5.14 or later")
	}
	return nil
}

// Folder returns the folder of a cgroup.
func Folder(name string) string {
	root := "/sys/fs/cgroup/unified" // Cgroup 2 is mounted here if cgroup 1 is mounted too.
	if _, err := os.Stat(root); err != nil {
		root = "/sys/fs/cgroup"
	}
	return filepath.Join(root, name)
}
