package workload

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"slices"
	"syscall"

	"github.com/interlok-ha/interlok-ha/internal/service/earlykeeper"
)

// A guard is the keeper of a notification or a fence command, and package earlykeeper has its code. Unlike the keeper
// of the service, it has no lease, it lets the command use sudo, and it stays while background processes are running.

var errGuardLost = errors.New("its keeper process has ended without a result")

// startGuard starts a command under a guard. The guard writes the command's outcome to conn. It kills what is left
// of the command when conn is closed.
func startGuard(c child, output *os.File) (guard *os.Process, conn *os.File, err error) {
	conn, its, err := socketPair(0)
	if err != nil {
		return nil, nil, err
	}
	defer func() { _ = its.Close() }()

	c.Args = slices.Concat([]string{argv0, verb, "guard", c.Path}, c.Args)
	c.Env = append(slices.Clone(c.Env), earlykeeper.GuardVariable+"=1")
	c.Path = ownProgram
	guard, err = startChild(c, nil, output, output, its)
	if err != nil {
		_ = conn.Close()
		return nil, nil, err
	}
	return guard, conn, nil
}

// awaitGuarded waits until the command of a guard has ended, and returns an error unless it has succeeded. The
// error is a syscall.Errno if the command could not be started.
func awaitGuarded(conn *os.File) error {
	var outcome earlykeeper.Outcome
	err := binary.Read(conn, binary.NativeEndian, &outcome)
	switch status := syscall.WaitStatus(outcome.WaitStatus); {
	case err != nil:
		return errGuardLost
	case outcome.StartError != 0:
		return syscall.Errno(outcome.StartError)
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
