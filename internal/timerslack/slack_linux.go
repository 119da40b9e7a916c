package timerslack

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/interlok-ha/interlok-ha/internal/smallfile"
)

// These slacks are in nanoseconds.
const (
	// kernelDefault is the only slack that Raise replaces. Any other is the operator's choice.
	kernelDefault = 50_000
	// raised is an odd value, so that the program can distinguish it from an operator's 1 ms without a variable in the
	// environment.
	raised = 999_999
)

// maxName is how many bytes of a program's file name become the name of its process.
const maxName = 15

// Raise executes this program again with the larger slack. It returns if that is done already, or is not possible.
// Call it from an init function, because only the main thread has the signal for the parent's death.
func Raise(args, environ []string) {
	if current() != kernelDefault {
		return
	}

	path, err := exec.LookPath(args[0])
	if err != nil || !isThisProgram(path) {
		return
	}

	set(raised)
	if current() == raised { // Without this check, an ignored change would cause an endless loop.
		_ = syscall.Exec(path, args, environ) // After an error the instance only wakes more often.
		set(kernelDefault)
	}
}

// isThisProgram reports whether executing path keeps both the program and the name of this process.
func isThisProgram(path string) bool {
	// After an error these results are nil, which equals no file and no name.
	file, _ := os.Stat(path)
	running, _ := os.Stat("/proc/self/exe")
	name, _, _ := smallfile.Read("/proc/self/comm")
	base := filepath.Base(path)
	return os.SameFile(file, running) && string(name) == base[:min(len(base), maxName)]+"\n"
}

// Restore undoes Raise for the calling goroutine until it calls the result, so that the processes that it starts
// meanwhile get the original slack. It changes nothing in a program that has not called Raise.
func Restore() (raiseAgain func()) {
	if current() != raised {
		return func() {}
	}
	runtime.LockOSThread()
	set(kernelDefault)
	return func() {
		set(raised)
		runtime.UnlockOSThread()
	}
}

// current returns the slack of the calling thread, or 0 if it cannot be read.
func current() int {
	slack, _ := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
	return slack
}

// set changes the slack of the calling thread, if the kernel permits that.
func set(slack uintptr) { _ = unix.Prctl(unix.PR_SET_TIMERSLACK, slack, 0, 0, 0) }
