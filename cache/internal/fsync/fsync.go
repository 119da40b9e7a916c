// Package fsync syncs the files that have the cache's records, and lets tests stand in for the disk.
package fsync

import "os"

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
