package workload

import (
	"os"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"sync"

	"golang.org/x/sys/unix"
)

// inherited returns the files that were open when this process was started, for example sockets from
// systemd. Standard input, output and error are not among them. COMMAND gets the files under the same
// numbers. The first call marks them close-on-exec, so that no other program inherits them by accident.
var inherited = sync.OnceValue(func() []*os.File {
	entries, _ := os.ReadDir("/proc/self/fd")
	var numbers []int
	for _, e := range entries {
		fd, err := strconv.Atoi(e.Name())
		if flags, _ := unix.FcntlInt(uintptr(fd), unix.F_GETFD, 0); err == nil && fd > 2 && flags == 0 {
			numbers = append(numbers, fd)
		}
	}

	slices.Sort(numbers)
	files := make([]*os.File, len(numbers))
	for i, fd := range numbers {
		unix.CloseOnExec(fd)
		files[i] = os.NewFile(uintptr(fd), "inherited")
	}
	return files
})

// foregroundGroup returns the process group id if this process runs in the foreground of the terminal on
// stdin. It returns -1 if it runs in the background, and 0 if stdin is not its controlling terminal.
func foregroundGroup(stdin *os.File) int {
	if stdin == nil {
		return 0
	}

	group, err := unix.IoctlGetInt(int(stdin.Fd()), unix.TIOCGPGRP)
	switch {
	case err != nil:
		return 0
	case group != unix.Getpgrp():
		return -1
	}
	return group
}

// activation is the internal subcommand for systemd's socket activation. It execs COMMAND with LISTEN_PID set
// to COMMAND's process id, which is not known before the fork.
const activation = "activation"

// activated reports whether systemd passed sockets to this process, according to its environment.
func activated(environ []string) bool {
	return slices.Contains(environ, "LISTEN_PID="+strconv.Itoa(os.Getpid()))
}

// isListenPid reports whether an environment entry sets LISTEN_PID or LISTEN_PIDFDID. systemd uses these
// variables to say which process may use the sockets that it passes.
func isListenPid(v string) bool { return strings.HasPrefix(v, "LISTEN_PID") }

// UserSignals returns a channel that receives SIGUSR1 and SIGUSR2 from now on. The caller forwards them
// to COMMAND.
func UserSignals() <-chan os.Signal {
	c := make(chan os.Signal, 8)
	signal.Notify(c, unix.SIGUSR1, unix.SIGUSR2)
	return c
}
