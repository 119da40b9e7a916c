package earlykeeper

import (
	"syscall"
	"unsafe"
)

// fdReport is the guard's socket to its instance.
const fdReport = 3

// guard runs the command that its arguments name. It returns when the command and all its descendants have ended, and
// it kills them when the instance's end of the socket is closed.
func guard() {
	syscall.CloseOnExec(fdReport)
	command, err := startCommand()
	detach() // This follows the start, because the command would inherit the ignored signals.
	if err != nil {
		errno, _ := err.(syscall.Errno) //nolint:errorlint // Package syscall does not wrap its errors.
		report(Outcome{StartError: uint32(errno)})
		return
	}

	go func() {
		await(-1, fdReport, -1)
		for {
			killChildren()
			await(now()+second/50, -1, -1)
		}
	}()

	for err != syscall.ECHILD { //nolint:errorlint // Package syscall does not wrap its errors.
		var ended int
		var status syscall.WaitStatus
		if ended, err = syscall.Wait4(-1, &status, syscall.WALL, nil); ended == command {
			report(Outcome{WaitStatus: uint32(status)})
		}
	}
}

// startCommand starts the command, and makes this process the parent of all orphans among its descendants.
func startCommand() (pid int, err error) {
	const setChildSubreaper = 36
	if _, _, errno := syscall.RawSyscall(syscall.SYS_PRCTL, setChildSubreaper, 1, 0); errno != 0 {
		return 0, errno
	}
	args, err := arguments()
	if err != nil {
		return 0, err
	}

	const path = 3 // The path follows the words "interlok-ha keeper guard".
	if len(args) <= path {
		return 0, syscall.EINVAL
	}
	_ = syscall.Unsetenv(GuardVariable)
	return syscall.ForkExec(args[path], args[path+1:], &syscall.ProcAttr{
		Env:   syscall.Environ(),
		Files: []uintptr{0, 1, 2},
		Sys:   &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL},
	})
}

// arguments returns what os.Args would contain.
func arguments() (args []string, err error) {
	fd, err := syscall.Open("/proc/self/cmdline", syscall.O_RDONLY|syscall.O_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	defer func() { _ = syscall.Close(fd) }()

	var word []byte
	buffer := make([]byte, 4096)
	for {
		size, err := syscall.Read(fd, buffer)
		if size <= 0 {
			return args, err
		}
		for _, b := range buffer[:size] {
			if b != 0 {
				word = append(word, b)
				continue
			}
			args = append(args, string(word))
			word = nil
		}
	}
}

// report sends the outcome to the instance. That fails only if the instance has ended.
func report(outcome Outcome) {
	bytes := unsafe.Slice((*byte)(unsafe.Pointer(&outcome)), unsafe.Sizeof(outcome))
	_, _ = syscall.SendmsgN(fdReport, bytes, nil, nil, syscall.MSG_NOSIGNAL)
}

// killChildren kills the children of this process. It then adopts their children, which the next call kills.
func killChildren() {
	fd, err := syscall.Open("/proc", syscall.O_RDONLY|syscall.O_DIRECTORY|syscall.O_CLOEXEC, 0)
	if err != nil {
		return
	}
	defer func() { _ = syscall.Close(fd) }()

	buffer := make([]byte, 32<<10)
	for {
		size, _ := syscall.ReadDirent(fd, buffer)
		if size <= 0 {
			return
		}
		_, _, names := syscall.ParseDirent(buffer[:size], -1, nil)
		for _, name := range names {
			if pid := processID(name); pid > 0 && isRunningChild(pid) {
				_ = syscall.Kill(pid, syscall.SIGKILL)
			}
		}
	}
}

// isRunningChild uses the fact that wait4 fails for every process that is not a child of the caller.
func isRunningChild(pid int) bool {
	ended, err := syscall.Wait4(pid, nil, syscall.WNOHANG|syscall.WALL, nil)
	return ended == 0 && err == nil
}

// processID returns the process that an entry of /proc stands for, or 0 if it stands for none.
func processID(name string) (pid int) {
	for _, digit := range name {
		if digit < '0' || digit > '9' {
			return 0
		}
		pid = pid*10 + int(digit-'0')
	}
	return pid
}
