package workload

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/rs/zerolog"

	"github.com/interlok-ha/interlok-ha/internal/service/vip"
)

// ErrUnsupported is what Prepare and NewHealth return on a system other than
// Linux.
var ErrUnsupported = errors.New("running a COMMAND needs Linux 5.10 or later")

// NotifyTimeout limits the run time of the user's notification command, which runs when the role changes.
const NotifyTimeout = 10 * time.Second

// Config says which COMMAND to run and how. [Prepare] reads the Config and does not change it.
type Config struct {
	// Command is the program and its arguments. No shell interprets them. A program without a slash is
	// looked up in PATH; a relative path starts at Dir.
	Command []string
	// Env is the environment of COMMAND, to which the keeper adds the variables of the current term (see
	// [Reign]). COMMAND inherits no others.
	Env []string
	// Dir is COMMAND's working directory. Empty means the working directory of this process.
	Dir string
	// Stdin, Stdout and Stderr are passed on to COMMAND. It writes directly to these files, so no amount of
	// output can slow down this process. Nil means /dev/null.
	Stdin, Stdout, Stderr *os.File
	// HoldFiles are lock files that the keeper process keeps open, so that they stay locked until COMMAND and
	// all its descendants are dead. If Obituary is set, the keeper also waits for this instance to die.
	// COMMAND does not inherit the files.
	//
	// The keeper watches these files too. A restarted instance writes to one of them as a signal that the old
	// keeper must exit and free the listening port.
	HoldFiles []*os.File
	// Obituary enables the death notice, which the keeper process sends to the peers if this instance dies.
	// Nil means no notice.
	Obituary *Obituary
	// Addresses are the floating IP addresses that the keeper process removes if this instance dies, or the
	// lease expires.
	Addresses []vip.Address
	// Notify is a command that the keeper process runs to report this instance's death. The keeper skips it
	// if a new instance starts on this machine while the peers are being informed.
	Notify []string
	// Cgroup is where other programs, such as Docker, run processes for COMMAND. These processes are
	// killed when COMMAND ends.
	Cgroup Cgroup
	// Cleanup is a command that undoes what a kill leaves behind, such as a mount. The keeper runs it if this
	// instance is dead or has let the lease expire, and sends the death notice only after its success. A
	// running instance has to do that work itself. The program must be an absolute path.
	Cleanup []string
	// StopSignal is the signal that [Process.Stop] sends, such as "INT". Empty means "TERM".
	StopSignal string
	// StopMain sends the signal only to COMMAND's main process. When that process has exited, the remaining
	// descendants are killed.
	StopMain bool
	// Standby makes [Prepare] start COMMAND before this instance is master. COMMAND must then stay idle until
	// it has a lease, for example by running "interlok-ha wait". No time limit applies while COMMAND waits.
	Standby bool
	// Executable is the program file from which the keeper process is started. The program has to contain
	// this package. Empty means the running program, even if its file was replaced.
	Executable string
	// Log receives messages about the start and the end of COMMAND.
	Log zerolog.Logger
}

// Cgroup is a control group in which another program, such as systemd, runs processes on behalf of COMMAND.
// They are treated as descendants of COMMAND, and are killed with it. The zero value means no cgroup.
type Cgroup struct {
	Dir string // folder of the cgroup; empty = there is none
	// Gate is the path of a socket on which COMMAND listens. systemd connects to it before it starts a
	// process in the cgroup, so every start fails once COMMAND is dead. If Gate is empty, new child cgroups
	// are forbidden instead. That blocks new containers, because each needs a child cgroup.
	Gate string
	// Twin is the folder of a second cgroup, which is treated like the first. It is for a daemon that may put
	// the processes in either place. Empty means none.
	Twin string
}

// fault returns a formatted error if cond is true, and nil otherwise.
func fault(cond bool, format string, args ...any) error {
	if !cond {
		return nil
	}
	return fmt.Errorf(format, args...)
}

// Check returns an error if COMMAND cannot be started, because no program is given, or because the program is
// missing, a folder or not executable.
func (c Config) Check() error {
	_, err := c.resolve()
	return err
}

// resolve checks the Config and returns the absolute path of the program.
func (c Config) resolve() (path string, err error) {
	if len(c.Command) == 0 || c.Command[0] == "" {
		return "", errors.New("cannot start command: none given")
	}
	path = c.Command[0]
	defer func() {
		if err != nil {
			err = fmt.Errorf("cannot start command %q: %w", c.Command[0], err)
		}
	}()
	if strings.ContainsRune(strings.Join(c.Command, ""), 0) {
		return "", errors.New("an argument contains a NUL byte")
	}
	if c.Dir != "" {
		if info, err := os.Stat(c.Dir); err != nil || !info.IsDir() {
			return "", fmt.Errorf("cannot use the working directory: %w", cmp.Or(err, errors.New(c.Dir+" is not a directory")))
		}
	}
	if strings.ContainsRune(path, filepath.Separator) && !filepath.IsAbs(path) {
		if path, err = filepath.Abs(filepath.Join(c.Dir, path)); err != nil {
			return "", err
		}
	}
	found, err := exec.LookPath(path)
	switch {
	case err == nil:
		return filepath.Abs(found)
	case errors.Is(err, exec.ErrNotFound):
		return "", fmt.Errorf("not found in PATH: %w", fs.ErrNotExist)
	case errors.Is(err, fs.ErrPermission):
		return "", fmt.Errorf("%s is not executable: %w", path, errors.Unwrap(err))
	}
	return "", errors.Unwrap(err) // the deferred function adds the command's name, which exec.Error repeats
}
