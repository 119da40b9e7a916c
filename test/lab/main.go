//go:build linux

package lab

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/system"
)

var (
	full = flag.Bool("full", false, "full counts and default settings, for nightly runs (tens of minutes)")

	// binary is the program under test. Without one, a cluster is for system tests.
	binary string
)

// Full reports whether the tests run with full counts.
func Full() bool { return *full }

// Binary is the path of the program under test.
func Binary() string { return binary }

// Use names a program under test that is there already, in place of Main.
func Use(program string) { binary = program }

// Command does not return if this process was started as the command of an
// instance: it is that command. Main calls it.
func Command() {
	if len(os.Args) > 1 && os.Args[1] == workerVerb {
		os.Exit(workerMain(os.Args[2:]))
	}
}

// Main runs the tests and returns the exit code. If system tests are wanted, it
// builds the program for them, and calls around before and after the tests.
func Main(m *testing.M, wanted bool, around ...func()) int {
	Command()
	flag.Parse()
	if !wanted {
		return m.Run()
	}
	system.WaitTogether()
	dir, err := os.MkdirTemp("", "ilha-bin")
	if err != nil {
		fmt.Fprintln(os.Stderr, "lab:", err)
		return 1
	}
	defer os.RemoveAll(dir)
	binary = filepath.Join(dir, "interlok-ha")
	// `go run` keeps the program in Go's cache, while `go build` would link it again for each package of tests.
	build := exec.Command("go", "run", "-trimpath", "-exec=install -t '"+dir+"'",
		"github.com/interlok-ha/interlok-ha/cmd/interlok-ha")
	build.Dir = "../.." // the benchmarks are another module
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		fmt.Fprintf(os.Stderr, "lab: build the program: %v\n%s", err, out)
		return 1
	}
	for _, f := range around {
		f()
		defer f()
	}
	return m.Run()
}
