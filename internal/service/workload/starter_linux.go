package workload

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// The starter is a helper process that starts programs for the instance, so that a hanging disk cannot stop
// the heartbeats. A Go process that starts a program blocks until the program is loaded from disk. That also
// blocks its garbage collector, and soon all goroutines.
//
// The starter uses CLONE_PARENT, so the new process is a child of the instance, which can wait for it and
// kill it. The child first runs this binary, which is already in memory, and only then execs the program. So
// only the child waits for the disk.

const (
	// ownProgram is the running program, even if its file was replaced.
	ownProgram = "/proc/self/exe"
	// starterWord is the argument that makes a process the starter.
	starterWord = "starter"
	// childWord is the argument of a process that executes another program, and is killed when its parent ends.
	childWord = "child"
	// starterPatience is how long the instance waits for the starter process to start a program.
	starterPatience = 5 * time.Second
)

// starter describes the helper process that starts programs. The mutex in the variable children guards it.
var starter struct {
	wanted  bool // wanted is true once ForkElsewhere has succeeded.
	process *os.Process
	conn    *os.File // conn is the socket to the starter. If it is nil, this process starts programs itself.
}

// ForkElsewhere makes a helper process launch all programs from now on, so that a hanging disk cannot block
// this process. The helper is replaced if it dies. If no helper can be created, this process goes on
// launching programs itself.
func ForkElsewhere() error {
	children.Lock()
	defer children.Unlock()
	starter.wanted = true
	err := startStarter()
	starter.wanted = err == nil
	return err
}

// socketPair returns the two ends of a new socket, one for this process and one for a helper process.
func socketPair(flags int) (own, other *os.File, err error) {
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC|flags, 0)
	if err != nil {
		return nil, nil, os.NewSyscallError("socketpair", err)
	}
	return os.NewFile(uintptr(pair[0]), "helper"), os.NewFile(uintptr(pair[1]), "instance"), nil
}

// startStarter launches the starter process if ForkElsewhere was called and no starter is running. While a
// starter runs, all other programs are launched through it.
func startStarter() error {
	if !starter.wanted || starter.conn != nil {
		return nil
	}

	own, other, err := socketPair(0)
	if err != nil {
		return err
	}

	// Use socket timeouts rather than Go deadlines. If this process is frozen past a deadline, Go fails the
	// read even though the answer has arrived. With a socket timeout, the kernel returns the answer.
	for _, timeout := range []int{unix.SO_RCVTIMEO, unix.SO_SNDTIMEO} {
		patience := unix.NsecToTimeval(int64(starterPatience))
		_ = unix.SetsockoptTimeval(int(own.Fd()), unix.SOL_SOCKET, timeout, &patience)
	}

	cmd := &exec.Cmd{
		Path:       ownProgram,
		Args:       []string{argv0, verb, starterWord},
		Env:        []string{},
		ExtraFiles: []*os.File{other},
	}
	inherited() // This marks systemd's files close-on-exec, so that no program gets them through the starter.
	defer restoreTimerSlack()()

	err = cmd.Start()
	_ = other.Close()
	if err != nil {
		_ = own.Close()
		return fmt.Errorf("cannot start the helper process that starts programs: %w", err)
	}

	children.known[cmd.Process.Pid] = true
	starter.process = cmd.Process
	starter.conn = own
	// The first answer proves that the new process runs starterMain, and not another main function.
	_, err = starterAnswer(nil)
	return err
}

// starterAnswer reads the pid of a new process from the starter process. The argument is the error, if any,
// from sending the request. After a send or read error the starter is killed, and the next request creates a
// new one.
func starterAnswer(err error) (int, error) {
	var pid int32
	if err == nil {
		err = binary.Read(starter.conn, binary.NativeEndian, &pid)
	}
	if err != nil {
		_ = starter.process.Kill()
		_ = starter.conn.Close()
		starter.conn = nil
		// Wait4 does not block. If the starter has not ended yet, ReapOrphans reaps it later.
		delete(children.known, starter.process.Pid)
		_, _ = unix.Wait4(starter.process.Pid, nil, unix.WNOHANG, nil)
		return 0, fmt.Errorf("the helper process that starts programs does not answer: %w", err)
	}

	if pid < 0 {
		return 0, syscall.Errno(-pid)
	}
	return int(pid), nil
}

// child describes a process to start. It is sent to the starter as JSON.
type child struct {
	Path, Dir string
	Args, Env []string
	Session   bool           // whether the process gets a session of its own; otherwise it gets a process group
	Death     syscall.Signal // SIGKILL if the process has to die with this one, otherwise 0
}

// convert returns a copy of c with f applied to each string. Callers use it to escape and unescape the
// strings, because JSON would corrupt invalid UTF-8.
func (c child) convert(f func(string) string) child {
	all := slices.Concat([]string{c.Path, c.Dir}, c.Args, c.Env)
	for i, text := range all {
		all[i] = f(text)
	}
	argsEnd := 2 + len(c.Args)
	c.Path = all[0]
	c.Dir = all[1]
	c.Args = all[2:argsEnd]
	c.Env = all[argsEnd:]
	return c
}

// startChild starts a process with the given open files; a nil file means /dev/null. The caller must wait for
// the process, and then pass its pid to forget.
func startChild(c child, files ...*os.File) (*os.Process, error) {
	null, err := os.OpenFile(os.DevNull, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	defer func() { _ = null.Close() }()

	var fds []int
	for _, f := range files {
		fds = append(fds, int(cmp.Or(f, null).Fd()))
	}

	c.Env = (&exec.Cmd{Env: c.Env}).Environ() // of several variables with one name only the last remains
	children.Lock()
	defer children.Unlock()
	pid, err := c.request(fds)

	// If the helper process that starts programs was dead, retry once with a new one. Never retry after a
	// timeout: the helper might still start the program, which would then run twice.
	if errors.Is(err, unix.EPIPE) || errors.Is(err, unix.ECONNRESET) {
		pid, err = c.request(fds)
	}
	if err != nil {
		return nil, err
	}

	children.known[pid] = true
	return os.FindProcess(pid)
}

// request creates the process through the starter, a helper process, or directly if no starter is running.
func (c child) request(fds []int) (pid int, err error) {
	_ = startStarter()
	if starter.conn == nil {
		return c.fork(fds, 0)
	}

	if c.Death != 0 {
		c.Args = append([]string{argv0, verb, childWord, strconv.Itoa(os.Getpid()), c.Path}, c.Args...)
		c.Path = ownProgram
		c.Death = 0
	}

	err = unix.Sendmsg(int(starter.conn.Fd()), []byte{0}, unix.UnixRights(fds...), nil, unix.MSG_NOSIGNAL)
	if err == nil {
		text, _ := json.Marshal(c.convert(strconv.Quote)) // numbers and text can always be encoded
		_, err = starter.conn.Write(text)
	}
	return starterAnswer(err)
}

// fork starts the process directly. flags are extra flags for clone(2).
func (c child) fork(fds []int, flags uintptr) (pid int, err error) {
	attr := &syscall.ProcAttr{
		Dir: c.Dir,
		Env: c.Env,
		Sys: &syscall.SysProcAttr{Cloneflags: flags, Setsid: c.Session, Setpgid: !c.Session, Pdeathsig: c.Death},
	}
	for _, fd := range fds {
		attr.Files = append(attr.Files, uintptr(fd))
	}

	defer restoreTimerSlack()()
	return syscall.ForkExec(c.Path, c.Args, attr)
}

// starterMain is the main function of the starter process. It serves requests until the instance exits. A
// request is one byte with file descriptors attached, followed by a JSON value of the type child.
func starterMain() int {
	// A signal to the process group must not end the starter, which ends with the instance.
	notifyAll(make(chan os.Signal, 1))
	unix.CloseOnExec(fdNodeConn)
	Slim()

	conn := os.NewFile(fdNodeConn, "instance")
	rights := make([]byte, unix.CmsgSpace(4*253)) // 253 is SCM_MAX_FD, the most that one message can pass
	for pid := 0; binary.Write(conn, binary.NativeEndian, int32(pid)) == nil; {
		var c child
		// The kernel repeats this call after a signal.
		_, space, _, _, err := unix.Recvmsg(fdNodeConn, make([]byte, 1), rights, unix.MSG_CMSG_CLOEXEC)
		messages, _ := unix.ParseSocketControlMessage(rights[:space])
		if err != nil || len(messages) != 1 || json.NewDecoder(conn).Decode(&c) != nil {
			break
		}

		fds, _ := unix.ParseUnixRights(&messages[0]) // the instance sends no other kind of message
		pid, err = c.convert(func(s string) string { s, _ = strconv.Unquote(s); return s }).fork(fds, unix.CLONE_PARENT)
		if errno, ok := errors.AsType[syscall.Errno](err); ok {
			pid = -int(errno)
		}
		for _, fd := range fds {
			_ = unix.Close(fd)
		}
	}
	return 0
}

// execProgram replaces this process with another program, and returns an exit status only if that fails. args
// is the program's path followed by its argv. In the mode childWord, an extra first argument is the pid of
// the expected parent.
func execProgram(mode string, args, environ []string) int {
	switch mode {
	case activation: // sd_listen_fds(3) requires the process's own id in the environment
		environ = slices.DeleteFunc(environ, isListenPid)
		environ = append(environ, "LISTEN_PID="+strconv.Itoa(os.Getpid()))
	case childWord:
		err := unix.Prctl(unix.PR_SET_PDEATHSIG, uintptr(unix.SIGKILL), 0, 0, 0)
		if err != nil || strconv.Itoa(os.Getppid()) != args[0] {
			return 1 // the instance has ended, or the kernel refuses to set the parent-death signal
		}
		args = args[1:]
	}

	err := syscall.Exec(args[0], args[1:], environ)
	fmt.Fprintf(os.Stderr, "interlok-ha: %v\n", startError(args[0], err))
	return 126
}
