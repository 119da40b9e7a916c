//go:build !linux

package fileio

import "os"

// SyncData flushes the content and the size of a file to the disk.
func SyncData(f *os.File) error { return f.Sync() }

// Preallocate does nothing on this system.
func Preallocate(*os.File, int64, int64) {}

// FreeSpace reports that the free space is not known on this system.
func FreeSpace(string) (bytes int64, known bool) { return 0, false }

// DropPageCache does nothing on this system.
func DropPageCache(*os.File) {}
