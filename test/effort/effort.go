// Package effort decides how many seeds and cases the simulators try. A plain `go test` tries few, so that it is quick.
// THOROUGH_TESTS=1, which .ci/run sets, selects the larger counts.
package effort

import (
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
)

// Thorough reports whether the tests use their larger counts. A test that was selected with -run does too, so that each
// failure in CI can be repeated by its name.
func Thorough() bool {
	// The defaults of flags call this before package flag has parsed the arguments.
	selects := func(arg string) bool { return strings.HasPrefix(arg, "-test.run") }
	return os.Getenv("THOROUGH_TESTS") != "" || slices.ContainsFunc(os.Args, selects)
}

// Bulky marks a test that needs a large cluster or much data, and so has no small form. Only a thorough run has it.
func Bulky(t testing.TB) {
	t.Helper()
	if !Thorough() {
		t.Skip("a bulky test: THOROUGH_TESTS=1 runs it")
	}
}

// Count returns the count that applies to this run.
func Count[T int | uint64 | float64](quick, thorough T) T {
	if Thorough() {
		return thorough
	}
	return quick
}

// Every returns every n-th case, beginning with the first. A thorough run gets all cases.
func Every[T any](n int, cases []T) []T {
	var some []T
	for i := 0; i < len(cases); i += Count(n, 1) {
		some = append(some, cases[i])
	}
	return some
}

// EveryNamed is like [Every] for cases that a map holds. It counts them in the order of their names.
func EveryNamed[T any](n int, cases map[string]T) map[string]T {
	some := map[string]T{}
	for _, name := range Every(n, slices.Sorted(maps.Keys(cases))) {
		some[name] = cases[name]
	}
	return some
}
