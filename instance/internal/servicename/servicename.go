// Package servicename names the service that a command runs, so that unrelated services without a cluster name do not
// form one cluster. It is pure.
package servicename

import (
	"path/filepath"
	"regexp"
	"strings"
)

// interpreter describes the options that an interpreter accepts before its script.
type interpreter struct {
	inline *regexp.Regexp // inline matches an option after which there is code, and no script.
	valued *regexp.Regexp // valued matches an option whose value is the next argument.
}

func newInterpreter(inline, valued string) interpreter {
	return interpreter{regexp.MustCompile("^(" + inline + ")$"), regexp.MustCompile("^(" + valued + ")$")}
}

// interpreterNamed returns the interpreter with a name that has no version.
func interpreterNamed(name string) (_ interpreter, isKnown bool) {
	switch name {
	case "sh", "ash", "bash", "dash", "ksh", "zsh":
		return newInterpreter(`-[a-zA-Z]*c[a-zA-Z]*`, `-[a-zA-Z]*[oO]`), true
	case "python", "pypy":
		return newInterpreter(`-[a-zA-Z]*c`, `-[WX]`), true
	case "java":
		return newInterpreter(``, `-cp|-classpath|-p|--(class|module)-path|--add-[a-z]+`), true
	case "node", "nodejs":
		return newInterpreter(`-[ep]+|--eval|--print`, `-r|--require|--import|--env-file`), true
	case "perl", "ruby":
		return newInterpreter(`-[a-z]*[eE]`, `-[CIr]`), true
	case "php":
		return newInterpreter(`-r`, `-[cdSt]`), true
	}
	return interpreter{}, false
}

// version matches the end of a file's name from its version on, as in billing-1.3.jar. A single number is no version,
// because it may tell two services apart.
var version = regexp.MustCompile(`[-_]v?\d+\.\d.*`)

// ofFile returns the name of a program or script without its folder and its version.
func ofFile(path string) string { return version.ReplaceAllString(filepath.Base(path), "") }

// OfCommand returns the name of the command's program. For an interpreter, it adds the name of the script, module, jar
// or main class. Folders, versions and all other arguments may differ between the machines of one service, as during a
// rollout, so they are left out.
func OfCommand(command []string) string {
	command = withoutEnv(command)
	program := ofFile(command[0])

	unversioned := strings.TrimRight(program, "0123456789.")
	in, isInterpreter := interpreterNamed(unversioned)
	if !isInterpreter {
		return program
	}

	for args := command[1:]; len(args) > 0 && !in.inline.MatchString(args[0]); args = args[1:] {
		switch {
		case in.valued.MatchString(args[0]) && len(args) > 1:
			args = args[1:]
		case !strings.HasPrefix(args[0], "-") && !strings.HasPrefix(args[0], "@"): // Java reads options from @FILE.
			return unversioned + " " + ofFile(args[0])
		}
	}
	return unversioned
}

// withoutEnv returns the command that follows "env NAME=VALUE", or else the command itself.
func withoutEnv(command []string) []string {
	if filepath.Base(command[0]) != "env" {
		return command
	}

	for i, arg := range command[1:] {
		if !strings.HasPrefix(arg, "-") && !strings.Contains(arg, "=") {
			return command[1+i:]
		}
	}
	return command
}
