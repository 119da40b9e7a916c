package workload

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"os"
	"slices"
	"strconv"
	"unsafe"

	"golang.org/x/sys/unix"
)

// proc describes one process, as read from /proc/PID/stat.
type proc struct {
	pid, ppid, group, session int
	start                     uint64 // start time in clock ticks since boot; it distinguishes the process from later ones with the same pid
	state                     byte   // state of the first thread, such as 'Z' for a zombie
	threads                   int
}

// dead reports whether the process has ended and only waits for its parent to reap it. State Z alone
// does not prove that, because it may describe only the first thread while others still run.
func (p proc) dead() bool { return (p.state == 'Z' || p.state == 'X') && p.threads <= 1 }

func byPid(p proc, pid int) int { return cmp.Compare(p.pid, pid) }

// procTable reads the processes of this machine from /proc. It reuses its memory, and allocates more only
// if there are more processes than ever before. The keeper process needs that, because it runs without a
// garbage collector.
type procTable struct {
	procs  []proc // the processes that the last scan found, ascending by process id
	missed int    // how many files the last scan could not read because no file descriptor was free
	dents  [16 << 10]byte
	path   [48]byte
	stat   [1024]byte
}

// scan reads the list of all processes. Some start or end while it reads, so callers repeat the scan
// until it finds nothing to do.
func (t *procTable) scan() error {
	t.procs = t.procs[:0]
	t.missed = 0
	dir, errno := openAt(append(t.path[:0], "/proc\x00"...))
	if errno != 0 {
		return os.NewSyscallError("open /proc", errno)
	}
	defer func() { _ = unix.Close(dir) }()

	isSorted := true
	for {
		n, err := unix.Getdents(dir, t.dents[:])
		if err == unix.EINTR {
			continue
		}
		if err != nil {
			return os.NewSyscallError("getdents", err)
		}
		if n <= 0 {
			break
		}
		// Each entry is a struct linux_dirent64. Sizes in bytes: ino 8, off 8, reclen 2, type 1, then
		// the name.
		for b := t.dents[:n]; len(b) > 19; {
			size := min(max(int(binary.NativeEndian.Uint16(b[16:18])), 19), len(b))
			name, _, _ := bytes.Cut(b[19:size], []byte{0})
			if p, ok := t.read(number(name)); ok {
				isSorted = isSorted && (len(t.procs) == 0 || t.procs[len(t.procs)-1].pid < p.pid)
				t.procs = append(t.procs, p)
			}
			b = b[size:]
		}
	}

	// Linux normally lists the processes in the order of their pids. Not calling the sort in that case saves memory in
	// the keeper, because code that never runs is not paged in.
	if !isSorted {
		slices.SortFunc(t.procs, func(a, b proc) int { return byPid(a, b.pid) })
	}
	return nil
}

// read returns the current state of one process, or false if the process does not exist.
func (t *procTable) read(pid int) (proc, bool) {
	n := 0
	if pid > 0 {
		n = t.slurp(pid, "/stat", t.stat[:])
	}
	return parseStat(pid, t.stat[:n])
}

// startOf returns when a process started, in clock ticks since boot, or 0 if that cannot be read.
func startOf(pid int) uint64 {
	p, _ := new(procTable).read(pid)
	return p.start
}

// name returns the name of a process, which the kernel cuts to 15 bytes.
func (t *procTable) name(pid int) (name [16]byte) {
	if n := t.slurp(pid, "/comm", name[:]); n > 0 {
		name[n-1] = 0 // the name ends with a newline
	}
	return name
}

// mayHaveEnvironment reports whether it is worth reading again the environment of a process that has just shown none.
// The kernel shows none in the middle of execve(2), and sets the end of the program's code only after the environment.
func (t *procTable) mayHaveEnvironment(pid int) bool {
	const state, codeEnd, envStart, envEnd = 3, 27, 50, 51 // numbers of the fields in proc_pid_stat(5)
	line := t.stat[:t.slurp(pid, "/stat", t.stat[:])]
	fields := bytes.Fields(line[bytes.LastIndexByte(line, ')')+1:])
	if len(fields) <= envEnd-state {
		return false
	}
	return string(fields[codeEnd-state]) == "0" || !bytes.Equal(fields[envStart-state], fields[envEnd-state])
}

// parseStat decodes the content of /proc/PID/stat. The second field is the name in parentheses and may
// contain any character, so parsing starts after the last parenthesis.
func parseStat(pid int, line []byte) (proc, bool) {
	i := bytes.LastIndexByte(line, ')')
	if i < 0 || i+4 > len(line) {
		return proc{}, false
	}
	state := line[i+2]
	line = line[i+4:]
	var fields [19]int // the 4th to the 22nd field of the line
	for i := range fields {
		end := bytes.IndexByte(line, ' ')
		if end < 0 {
			return proc{}, false
		}
		fields[i] = number(line[:end])
		line = line[end+1:]
	}
	return proc{
		pid: pid, ppid: fields[0], group: fields[1], session: fields[2],
		threads: fields[16], start: uint64(fields[18]), state: state,
	}, true
}

// find returns the process with the given id from the last scan.
func (t *procTable) find(pid int) (proc, bool) {
	i, ok := slices.BinarySearchFunc(t.procs, pid, byPid)
	if !ok {
		return proc{}, false
	}
	return t.procs[i], true
}

// below reports whether the process p descends from the process root, according to the last scan.
func (t *procTable) below(p proc, root int) bool {
	// Limit the iterations, because a scan is not atomic and its parent links may form a cycle.
	ok := true
	for i := 0; ok && i < len(t.procs); i++ {
		if p.ppid == root {
			return true
		}
		p, ok = t.find(p.ppid)
	}
	return false
}

// descendants reads the process table anew and yields the live descendants of this process.
func (t *procTable) descendants(yield func(proc) bool) {
	self := os.Getpid()
	if t.scan() != nil {
		return
	}
	for _, p := range t.procs {
		if !p.dead() && t.below(p, self) && !yield(p) {
			return
		}
	}
}

// signal sends sig to a process found in an earlier scan. It guards against pid reuse by opening a pidfd and
// then checking the process's start time.
func (t *procTable) signal(p proc, sig unix.Signal) {
	fd, err := unix.PidfdOpen(p.pid, 0)
	if err != nil {
		return // the process has ended
	}
	if now, ok := t.read(p.pid); ok && now.start == p.start {
		_ = unix.PidfdSendSignal(fd, sig, nil, 0) // if this fails, the next scan shows whether p still runs
	}
	_ = unix.Close(fd)
}

// slurp reads the start of a file in /proc/PID into buf, and returns the number of bytes read.
func (t *procTable) slurp(pid int, file string, buf []byte) int {
	path := strconv.AppendInt(append(t.path[:0], "/proc/"...), int64(pid), 10)
	fd, errno := openAt(append(append(path, file...), 0))
	if errno == unix.EMFILE || errno == unix.ENFILE {
		t.missed++
	}
	if errno != 0 {
		return 0
	}
	n, _ := unix.Read(fd, buf)
	_ = unix.Close(fd)
	return max(n, 0)
}

// openAt opens a file for reading. path has to end with a zero byte. Unlike unix.Openat, it allocates no
// memory.
func openAt(path []byte) (int, unix.Errno) {
	at := unix.AT_FDCWD
	fd, _, errno := unix.Syscall6(unix.SYS_OPENAT, uintptr(at), uintptr(unsafe.Pointer(&path[0])), unix.O_RDONLY|unix.O_CLOEXEC, 0, 0, 0)
	return int(fd), errno
}

// number returns the decimal number in b, or 0 if b does not contain one.
func number(b []byte) int {
	if len(b) == 0 || b[0] < '0' || b[0] > '9' { // return early, because Atoi would allocate memory for an error
		return 0
	}
	n, _ := strconv.Atoi(string(b))
	return n
}
