// Package fileio has the operating system's calls with which the cache keeps its files: locks, syncs and free space.
package fileio

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/interlok-ha/interlok-ha/internal/host/smallfile"
)

// Intercept is called in place of each sync, unless it is nil. With it a test delays the sync, makes it fail, or
// notes how much of the file would outlast a power cut. It must be set before the first cache is opened.
var Intercept func(f *os.File, sync func(*os.File) error) error

// Do calls sync on the file, or Intercept if a test has set that.
func Do(f *os.File, sync func(*os.File) error) error {
	if Intercept != nil {
		return Intercept(f, sync)
	}
	return sync(f)
}

// Sync flushes the named file to the disk, so that its content survives a power cut.
func Sync(name string) error {
	f, err := os.OpenFile(name, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	return errors.Join(Do(f, (*os.File).Sync), f.Close())
}

// MakeDir creates a directory and its missing parents, and syncs them so that they survive a power cut.
func MakeDir(name string) error {
	name = filepath.Clean(name)
	parent := filepath.Dir(name)
	if _, err := os.Stat(name); !errors.Is(err, os.ErrNotExist) || parent == name {
		return err
	}

	if err := MakeDir(parent); err != nil {
		return err
	}
	if err := os.MkdirAll(name, 0o700); err != nil { // unlike Mkdir, it accepts that another process was quicker
		return err
	}
	return smallfile.SyncDir(parent)
}
