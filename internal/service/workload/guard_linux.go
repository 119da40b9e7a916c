package workload

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

// A guard is the keeper of a notification or a fence command. It kills the command and all its descendants when the
// instance ends, so that a fence agent cannot switch a machine off long after it was asked to. Unlike the keeper of
// the service, it has no lease, it lets the command use sudo, and it stays while background processes are running.

// guardWord is the argument that makes a process a guard.
const guardWord = "guard"

// cannotExecute is the wait status for a command that has not started. A shell also exits with 126 then.
const cannotExecute = 126 << 8

var errGuardLost = errors.New("its keeper process has ended without a result")

// startGuard starts a command under a guard. The guard writes the command's wait status to conn. It kills what is left
// of the command when conn is closed.
func startGuard(c child, output *os.File) (guard *os.Process, conn *os.File, err error) {
	conn, its, err := socketPair(0)
	if err != nil {
		return nil, nil, err
	}
	defer func() { _ = its.Close() }()

	c.Args = slices.Concat([]string{argv0, verb, guardWord, c.Path}, c.Args)
	c.Path = ownProgram
	guard, err = startChild(c, nil, output, output, its)
	if err != nil {
		_ = conn.Close()
		return nil, nil, err
	}
	return guard, conn, nil
}

// awaitGuarded waits until the command of a guard has ended, and returns an error unless it has succeeded.
func awaitGuarded(conn *os.File) error {
	var status syscall.WaitStatus
	switch err := binary.Read(conn, binary.NativeEndian, &status); {
	case err != nil:
		return errGuardLost
	case status.Signaled():
		return fmt.Errorf("signal: %v", status.Signal())
	case status.ExitStatus() != 0:
		return fmt.Errorf("exit status %d", status.ExitStatus())
	}
	return nil
}

// releaseGuard waits until a guard has no process left, and then closes its socket.
func releaseGuard(guard *os.Process, conn *os.File) {
	_ = reapChild(guard) // The command's result has come over the socket.
	_ = conn.Close()
}

// guardMain is the main function of a guard. args is the program's path followed by its argv.
func guardMain(args, environ []string) int {
	notifyAll(make(chan os.Signal, 1)) // A signal to all processes of the instance must not end the guard.
	childEnded := make(chan os.Signal, 1)
	signal.Notify(childEnded, unix.SIGCHLD)
	unix.CloseOnExec(fdNodeConn)

	conn := os.NewFile(fdNodeConn, "instance")
	k := &keeper{status: cannotExecute}
	k.poll[2].Fd = -1
	err := BecomeSubreaper()
	if err == nil {
		k.pid, err = child{Path: args[0], Args: args[1:], Env: environ, Death: unix.SIGKILL}.fork([]int{0, 1, 2}, 0)
	}
	if err != nil {
		fmt.Fprintf(os.Stderr, "interlok-ha: %v\n", startError(args[0], err))
	}

	report := sync.OnceFunc(func() { _ = binary.Write(conn, binary.NativeEndian, k.status) })
	instanceEnded := make(chan struct{})
	go func() {
		_, _ = io.Copy(io.Discard, conn)
		close(instanceEnded)
	}()

	for k.reap() {
		if k.reaped {
			report()
		}
		select {
		case <-childEnded:
		case <-instanceEnded:
			k.killTree()
		}
	}
	report()
	return 0
}
