package stream

import (
	"go/build"
	"path/filepath"
	"slices"
	"testing"
)

// The tests run on Linux. This one shows that a laptop gets the code that they have tested.
func TestMacOSDialsLikeLinux(t *testing.T) {
	names, _ := filepath.Glob("dial_[ou]*.go") // the pattern is valid
	for system, want := range map[string]string{
		"linux": "dial_unix.go", "darwin": "dial_unix.go", "freebsd": "dial_unix.go", "windows": "dial_others.go",
	} {
		target := build.Default
		target.GOOS = system
		got := slices.DeleteFunc(slices.Clone(names), func(name string) bool {
			matches, _ := target.MatchFile(".", name)
			return !matches
		})
		if !slices.Equal(got, []string{want}) {
			t.Errorf("%s compiles %q, want %s", system, got, want)
		}
	}
}
