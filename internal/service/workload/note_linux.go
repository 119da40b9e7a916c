package workload

import (
	"os"

	"golang.org/x/sys/unix"
)

// NewNote returns a Note with the position zero, or nil if the kernel offers no file in memory. A file on a disk would
// not do, because the cache writes the note under its mutex.
func NewNote() *Note {
	fd, err := unix.MemfdCreate("interlok-ha-note", unix.MFD_CLOEXEC)
	if err != nil {
		return nil
	}

	n := &Note{os.NewFile(uintptr(fd), "note")}
	if _, err := n.file.Write(make([]byte, noteSize)); err != nil {
		n.Close()
		return nil
	}
	return n
}
