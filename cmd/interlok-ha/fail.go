package main

import (
	"errors"
	"fmt"
	"strings"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/instance"
	"github.com/spf13/cobra"
)

// The exit codes of the program. Scripts rely on them.
const (
	exitDone       = 0
	exitFailed     = 1
	exitUsage      = 2
	exitNotReached = 3
	exitFaults     = 4 // config check found faults
)

// exit is an error that carries the exit code of the program. A wrapped error, if any, is printed before the
// program exits.
type exit struct {
	code int
	error
}

func (e exit) Unwrap() error { return e.error }

func usageError(what, hint string) error {
	return &admin.Error{Kind: admin.KindUsage, Detail: what, Mend: hint}
}

// badUsage converts an error about flags or arguments, such as one from cobra, to a usage error with a hint.
func badUsage(cmd *cobra.Command, err error) error {
	if err == nil || admin.KindOf(err) == admin.KindUsage {
		return err
	}
	return usageError(err.Error(), "see `"+cmd.CommandPath()+" --help`")
}

// fail prints an error and a hint what to do about it, and returns the exit code.
func (a *app) fail(err error) int {
	code, hint := exitFailed, ""
	if _, answered := errors.AsType[exit](err); a.answers && !answered && admin.KindOf(err) != admin.KindUsage {
		err = exit{exitNotReached, err}
	}
	if e, ok := errors.AsType[*admin.Error](err); ok {
		hint = e.Mend
		switch e.Kind {
		case admin.KindNotReached:
			code = exitNotReached
		case admin.KindAmbiguous, admin.KindUsage:
			code = exitUsage
		}
	}
	if e, ok := errors.AsType[*instance.ExitError](err); ok {
		return e.Code
	}
	if e, ok := errors.AsType[exit](err); ok {
		if code = e.code; e.error == nil || a.quiet {
			return code
		}
	}
	if faults, ok := errors.AsType[config.Faults](err); ok {
		fmt.Fprintln(a.errors(), faults.Error())
		code, err = exitUsage, errors.New(count(len(faults), "error", "errors")+" in the settings")
	}
	for line := range strings.Lines(strings.TrimSpace(err.Error())) {
		printLine(a.errors(), "interlok-ha: "+strings.TrimSuffix(line, "\n"))
	}
	if hint != "" {
		printLine(a.errors(), "interlok-ha: hint: "+hint)
	}
	return code
}

// count returns a number with the matching noun, such as "1 error" or "2 errors".
func count[T int | uint64](n T, one, more string) string {
	if n == 1 {
		more = one
	}
	return fmt.Sprint(n, " ", more)
}
