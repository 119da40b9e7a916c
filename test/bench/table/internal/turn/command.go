package turn

import (
	"bytes"
	"fmt"
	"os/exec"
	"strings"
	"sync/atomic"
	"syscall"
)

// commandMemory is Result.CommandMemory of the present turn. With several callers it may be too low.
var commandMemory atomic.Int64

// Command runs a command as a shell would, and fails unless its output contains want.
func Command(input, want string, words ...string) error {
	out := &Finder{Want: want}
	cmd := exec.Command(words[0], words[1:]...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(input), out, out
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("%.200s: %w: %s", cmd, err, out.tail)
	}

	// Linux counts at least the memory that this process had when it started the command.
	var own syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &own) // It fails only for wrong arguments.
	excess := cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss - own.Maxrss
	commandMemory.Store(max(commandMemory.Load(), excess<<10))

	return out.Err()
}

// Finder is a writer that looks for a text, and keeps only the end of what it receives.
type Finder struct {
	Want  string
	tail  []byte
	found bool
}

func (f *Finder) Write(p []byte) (int, error) {
	const keptForErrors = 500

	f.tail = append(f.tail, p...)
	f.found = f.found || bytes.Contains(f.tail, []byte(f.Want))
	if extra := len(f.tail) - len(f.Want) - keptForErrors; extra > 0 {
		f.tail = append(f.tail[:0], f.tail[extra:]...)
	}
	return len(p), nil
}

// Err returns an error unless the text was found.
func (f *Finder) Err() error {
	if f.found || f.Want == "" {
		return nil
	}
	return fmt.Errorf("the output lacks %.80q, and ends with %.500q", f.Want, f.tail)
}
