package system

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/test/effort"
)

// isPlain reports whether this run has neither system tests nor thorough ones.
func isPlain() bool { return !Wanted() && !effort.Thorough() }

// Count returns the small count only in a plain run. It is for a count that the race detector gets in full by day, when
// [effort.Count] would return the small one.
func Count(plain, full int) int {
	if isPlain() {
		return plain
	}
	return full
}

// Bulky is like [effort.Bulky] for a test that the race detector runs by day. Only a plain run skips it.
func Bulky(t testing.TB) {
	t.Helper()
	if isPlain() {
		t.Skip("a bulky test: THOROUGH_TESTS=1 or SYSTEM_TESTS=1 runs it")
	}
}
