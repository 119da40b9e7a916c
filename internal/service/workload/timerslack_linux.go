package workload

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/interlok-ha/interlok-ha/internal/host/smallfile"
)

// A larger timer slack allows Linux to end the sleeps of an instance up to 1 ms late. Go's monitor thread sleeps for
// only 20 µs at a time during each sync of the disk, and with the default slack it causes half of a delivery's
// wake-ups.
//
// Each thread has its own slack. New threads and processes inherit it, and execve(2) keeps it; see PR_SET_TIMERSLACK in
// prctl(2). The monitor thread starts before any code of the program, and changing another thread's slack needs a
// capability. So the program has to execute itself again.

// These slacks are in nanoseconds.
const (
	// defaultSlack is the only slack that RaiseTimerSlack replaces. Any other is the operator's choice.
	defaultSlack = 50_000
	// raisedSlack is an odd value, so that the program can distinguish it from an operator's 1 ms without a variable
	// in the environment.
	raisedSlack = 999_999
)

// maxProcessName is how many bytes of a program's file name become the name of its process.
const maxProcessName = 15

// RaiseTimerSlack executes this program again with the larger slack. It returns if that is done already, or is not
// possible. Call it from an init function, because only the main thread has the signal for the parent's death.
func RaiseTimerSlack(args, environ []string) {
	if timerSlack() != defaultSlack {
		return
	}

	path, err := exec.LookPath(args[0])
	if err != nil || !isThisProgram(path) {
		return
	}

	setTimerSlack(raisedSlack)
	if timerSlack() == raisedSlack { // Without this check, an ignored change would cause an endless loop.
		_ = syscall.Exec(path, args, environ) // After an error the instance only wakes more often.
		setTimerSlack(defaultSlack)
	}
}

// isThisProgram reports whether executing path keeps both the program and the name of this process.
func isThisProgram(path string) bool {
	// After an error these results are nil, which equals no file and no name.
	file, _ := os.Stat(path)
	running, _ := os.Stat("/proc/self/exe")
	name, _, _ := smallfile.Read("/proc/self/comm")
	base := filepath.Base(path)
	return os.SameFile(file, running) && string(name) == base[:min(len(base), maxProcessName)]+"\n"
}

// restoreTimerSlack undoes RaiseTimerSlack for the calling goroutine until it calls the result, so that the
// processes that it starts meanwhile get the original slack. It changes nothing if the slack is not the larger one.
func restoreTimerSlack() (raiseAgain func()) {
	if timerSlack() != raisedSlack {
		return func() {}
	}
	runtime.LockOSThread()
	setTimerSlack(defaultSlack)
	return func() {
		setTimerSlack(raisedSlack)
		runtime.UnlockOSThread()
	}
}

// timerSlack returns the slack of the calling thread, or 0 if it cannot be read.
func timerSlack() int {
	slack, _ := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
	return slack
}

// setTimerSlack changes the slack of the calling thread, if the kernel permits that.
func setTimerSlack(slack uintptr) { _ = unix.Prctl(unix.PR_SET_TIMERSLACK, slack, 0, 0, 0) }
