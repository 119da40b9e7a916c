package workload

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"strings"
	"syscall"
)

// startError explains why the kernel has not started a program. It serves the service, the health check, the
// notification and the fence command alike.
func startError(name string, err error) error {
	cause := ""
	switch {
	case errors.Is(err, syscall.ENOEXEC):
		cause = "the file is neither a program for this machine nor a script with #!: "
	case errors.Is(err, syscall.ENOENT):
		if fault := CheckInterpreter(name); fault != nil {
			return fmt.Errorf("cannot start command %q: %w", name, fault)
		}
		cause = "the file, or the interpreter that it names, does not exist: "
	}
	return fmt.Errorf("cannot start command %q: %s%w", name, cause, err)
}

// interpreterError says that a script exists, but its interpreter does not.
type interpreterError string

func (e interpreterError) Error() string { return string(e) }

// Unwrap gives the failed start the exit code of a missing program, as a shell does.
func (interpreterError) Unwrap() error { return syscall.ENOENT }

// CheckInterpreter returns an error if the named program is a script whose first line names a missing interpreter. It
// returns nil for a program that it cannot find or read.
func CheckInterpreter(name string) error {
	line, isScript := strings.CutPrefix(firstLine(name), "#!")
	words := strings.FieldsFunc(line, func(r rune) bool { return r == ' ' || r == '\t' || r == '\n' })
	if !isScript || len(words) == 0 {
		return nil
	}

	_, err := os.Stat(words[0])
	isMissing := errors.Is(err, fs.ErrNotExist)
	isLookedUp := len(words) == 2 && strings.HasSuffix(words[0], "/env")
	switch {
	case strings.HasSuffix(line, "\r\n") && (isMissing || isLookedUp):
		return interpreterError("the script has the line ends of Windows (CR LF), so its interpreter is not found; " +
			"save it with LF")
	case isMissing:
		return interpreterError(fmt.Sprintf("the interpreter %q in the script's first line does not exist", words[0]))
	}
	return nil
}

// firstLine returns the beginning of the named program, up to and with the first line feed, or "" if it cannot be read.
func firstLine(name string) string {
	const longest = 256 // Linux reads no more of that line.

	path, _ := exec.LookPath(name) // After an error the path is empty, and cannot be opened.
	f, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer func() { _ = f.Close() }()

	line, _ := bufio.NewReader(io.LimitReader(f, longest)).ReadString('\n') // The line may lack its end.
	return line
}
