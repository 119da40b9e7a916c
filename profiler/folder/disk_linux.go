package folder

import (
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// rename fails if the target exists. NFS lacks the flag for that, so there only the caller's choice of a free name
// protects the target.
func (localDisk) rename(from, to string) error { return renameOr(os.Rename, from, to) }

func (localDisk) renameFile(from, to string) error { return renameOr(relink, from, to) }

// renameOr renames without replacing the target, or calls fallback if the file system cannot do that.
func renameOr(fallback func(from, to string) error, from, to string) error {
	err := unix.Renameat2(unix.AT_FDCWD, from, unix.AT_FDCWD, to, unix.RENAME_NOREPLACE)
	if isUnsupported(err) {
		return fallback(from, to)
	}
	if err != nil {
		return &os.LinkError{Op: "rename", Old: from, New: to, Err: err}
	}
	return nil
}

// checkWritable returns an error if a folder's file system says that it is read-only or full.
func checkWritable(dir string) error {
	var stat unix.Statfs_t
	if unix.Statfs(dir, &stat) != nil {
		return nil
	}

	if err := whyUnwritable(&stat); err != nil {
		return fmt.Errorf("%s: %w", dir, err)
	}
	return nil
}

// whyUnwritable returns EROFS if a file system is read-only, ENOSPC if it is full, and otherwise nil.
func whyUnwritable(stat *unix.Statfs_t) error {
	// A file system that does not count its blocks or inodes reports a total of zero. FUSE file systems often report
	// made-up inode counts, and some builds of rclone report that no inode is free.
	countsInodes := stat.Files > 0 && stat.Type != unix.FUSE_SUPER_MAGIC
	lacksBlocks := stat.Blocks > 0 && stat.Bavail == 0
	lacksInodes := countsInodes && stat.Ffree == 0
	switch {
	case stat.Flags&unix.ST_RDONLY != 0:
		return unix.EROFS
	case lacksBlocks || lacksInodes:
		return unix.ENOSPC
	}
	return nil
}
