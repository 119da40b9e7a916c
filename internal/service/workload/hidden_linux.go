package workload

import (
	"bytes"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// ownChildren yields the ids of the keeper's children, including the orphans that it has adopted. It reads the kernel's
// list of the main thread's children, so it also finds processes that the mount option hidepid hides from a scan of
// /proc. That list can be incomplete, so the caller has to ask again. An id stays valid until the keeper reaps it.
func (t *procTable) ownChildren(yield func(pid int) bool) {
	var name [32]byte
	self := os.Getpid()
	file := append(strconv.AppendInt(append(name[:0], "/task/"...), int64(self), 10), "/children"...)

	for list := t.stat[:t.slurp(self, string(file), t.stat[:])]; ; {
		id, rest, isWhole := bytes.Cut(list, []byte{' '})
		if !isWhole {
			return
		}
		list = rest

		// Check that the id is a child's. If /proc belongs to another pid namespace, it may be that of an unrelated
		// process.
		const peek = unix.WEXITED | unix.WNOHANG | unix.WNOWAIT | unix.WALL
		if pid := number(id); unix.Waitid(unix.P_PID, pid, nil, peek, nil) == nil && !yield(pid) {
			return
		}
	}
}
