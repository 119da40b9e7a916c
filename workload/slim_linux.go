package workload

import (
	"bytes"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// Slim reduces the resident memory of this process by dropping its pages of code and constants. Most were
// needed only for startup, and the kernel reloads the others from the file on demand. Slim skips mappings
// with modified pages, which could not be reloaded.
func Slim() {
	maps, err := os.ReadFile("/proc/self/smaps")
	if err != nil {
		return
	}

	var start, end uint64 // This is the address range to release. It is empty if the mapping must stay in memory.
	for line := range bytes.Lines(maps) {
		// A mapping begins with a line of this form: start-end perms offset device inode path
		fields := bytes.Fields(line)
		if from, to, ok := bytes.Cut(fields[0], []byte("-")); ok && len(fields) >= 5 {
			start = 0
			end = 0
			if perms := string(fields[1]); (perms == "r-xp" || perms == "r--p") && string(fields[4]) != "0" {
				start, _ = strconv.ParseUint(string(from), 16, 64)
				end, _ = strconv.ParseUint(string(to), 16, 64)
			}
		}

		switch string(fields[0]) {
		case "Anonymous:": // a mapping with changed pages must stay, for example one that the program loader wrote to
			if string(fields[1]) != "0" {
				end = start
			}
		case "Swap:": // changed pages may also be in the swap space; this line comes after "Anonymous:"
			if string(fields[1]) == "0" && start < end {
				_, _, _ = unix.Syscall(unix.SYS_MADVISE, uintptr(start), uintptr(end-start), unix.MADV_DONTNEED)
			}
		}
	}
}
