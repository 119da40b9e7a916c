package folder

import (
	"errors"
	"io/fs"
	"os"
	"syscall"

	"golang.org/x/sync/errgroup"

	"github.com/interlok-ha/interlok-ha/internal/host/smallfile"
)

// disk has the calls whose order decides what a power cut leaves. Tests interrupt them, and pretend mounts.
type disk interface {
	mkdir(path string) error
	rename(from, to string) error
	// renameFile moves a file into a folder in which other programs create files. Unlike rename, it never replaces an
	// existing target, on any file system.
	renameFile(from, to string) error
	sync(path string) error
	// fuseType returns the type of a folder's file system if that is FUSE, and otherwise "".
	fuseType(dir string) string
}

// localDisk is the file system of this machine.
type localDisk struct{}

func (localDisk) mkdir(path string) error { return os.Mkdir(path, 0o777) }

// sync writes a file or a folder to the disk, where the system can do that. Some network file systems cannot sync a
// folder, and Windows syncs only what is open for writing.
func (localDisk) sync(path string) error { return smallfile.SyncDir(path) }

// syncAll syncs the paths at the same time, so that they share the waits for the disk.
func syncAll(d disk, paths ...string) error {
	if len(paths) == 1 {
		return d.sync(paths[0])
	}

	var all errgroup.Group
	for _, path := range paths {
		all.Go(func() error { return d.sync(path) })
	}
	return all.Wait()
}

// relink moves a file by creating a hard link and removing the old name. The link fails if the target exists, even on
// NFS, where a rename would replace the target.
func relink(from, to string) error {
	if err := os.Link(from, to); err != nil {
		return err
	}
	return os.Remove(from)
}

// isUnsupported reports whether the kernel or the file system lacks the operation that has returned err.
func isUnsupported(err error) bool {
	return errors.Is(err, errors.ErrUnsupported) || errors.Is(err, syscall.EINVAL)
}

// freshStat describes a file or a folder. It opens the path, because an NFS client answers a plain stat from its cache;
// see "Close-to-open cache consistency" in nfs(5).
func freshStat(path string) (fs.FileInfo, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return f.Stat()
}

// unlessMissing returns err, or nil if err says that a file does not exist.
func unlessMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
