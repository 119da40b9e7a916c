//go:build !linux

package folder

import "os"

// rename relies on the caller's choice of a free name.
func (localDisk) rename(from, to string) error { return os.Rename(from, to) }

func (localDisk) renameFile(from, to string) error { return relink(from, to) }

// checkWritable finds nothing on this system, where only a failed move reveals a full or read-only folder.
func checkWritable(string) error { return nil }

// fuseType always returns "", because FUSE is detected only on Linux.
func (localDisk) fuseType(string) string { return "" }
