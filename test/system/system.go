// Package system marks the tests that a busy machine can break: those that
// start processes, flood sockets, or build programs. `go test` skips them, and
// SYSTEM_TESTS=1 runs them too. The package also freezes processes, finds
// free ports and folders for sockets, and describes the bridges between network namespaces.
package system

import (
	"os"
	"testing"
)

// Wanted reports whether system tests run.
func Wanted() bool { return os.Getenv("SYSTEM_TESTS") != "" }

// Test marks a system test. It skips the test unless they are wanted.
func Test(t testing.TB) {
	t.Helper()
	if !Wanted() {
		t.Skip("a system test: SYSTEM_TESTS=1 runs it")
	}
	DependOnSources()
}
