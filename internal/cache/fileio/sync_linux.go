package fileio

import (
	"errors"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// SyncData syncs the content and the size of a file, but not its timestamps.
func SyncData(f *os.File) error {
	for {
		err := syscall.Fdatasync(int(f.Fd()))
		if err == nil {
			return nil
		}
		if !errors.Is(err, syscall.EINTR) {
			return os.NewSyscallError("fdatasync "+f.Name(), err)
		}
	}
}

// Preallocate extends a file with zeros, without writing them. A failure only makes later syncs slower.
func Preallocate(f *os.File, from, size int64) { _ = syscall.Fallocate(int(f.Fd()), 0, from, size) }

// FreeSpace returns how many bytes an ordinary user may still write to the volume of a directory.
func FreeSpace(dir string) (bytes int64, known bool) {
	var s unix.Statfs_t
	if unix.Statfs(dir, &s) != nil || s.Blocks == 0 { // some file systems have no size
		return 0, false
	}
	return int64(s.Bavail * uint64(s.Frsize)), true
}

// DropPageCache asks the kernel to serve the next reads of a file from the disk.
func DropPageCache(f *os.File) { _ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED) }
