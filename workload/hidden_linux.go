package workload

import (
	"bytes"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// ownChildren yields the ids of the first thread's children, which include the orphans that a subreaper has adopted.
// Unlike a scan, it also finds those that /proc hides if it is mounted with hidepid, such as ssh-agent. It may leave
// some out, so the caller repeats it. An id stays valid until this process reaps that child.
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
		// Ask the kernel whether it is a child, because /proc may belong to another pid namespace.
		const peek = unix.WEXITED | unix.WNOHANG | unix.WNOWAIT | unix.WALL
		if pid := number(id); unix.Waitid(unix.P_PID, pid, nil, peek, nil) == nil && !yield(pid) {
			return
		}
	}
}
