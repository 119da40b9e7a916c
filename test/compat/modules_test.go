//go:build linux

package compat

import (
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/system"
)

// notForUsers matches the packages that no user's program imports.
var notForUsers = regexp.MustCompile(`/(internal|cmd|test|examples|demo)(/|$)`)

// An upgrade of our module adds no other one to a program's go.sum. So the program's build would break if a released
// package began to need a further module.
func TestAPINeedsNoFurtherModule(t *testing.T) {
	system.Test(t)
	released := modulesByPackage(t, sourceOf(t, strings.TrimSpace(latestRelease)))
	current := modulesByPackage(t, "../..")

	for path, before := range released {
		for _, module := range current[path] {
			if !slices.Contains(before, module) {
				t.Errorf("%s needs the module %s, want only those of the latest release", path, module)
			}
		}
	}
}

// modulesByPackage returns the modules that each public package of a source tree needs.
func modulesByPackage(t *testing.T, source string) map[string][]string {
	t.Helper()
	const format = `{{if .Module}}{{.ImportPath}} {{.Module.Path}} {{.Module.Main}} {{join .Deps " "}}{{end}}`
	listing, err := exec.Command("go", "list", "-C", source, "-deps", "-f", format, "./...").Output()
	if err != nil {
		t.Fatalf("list the packages in %s: %v", source, err)
	}

	// Go lists each package after its dependencies.
	moduleOf := map[string]string{}
	needs := map[string][]string{}
	for line := range strings.Lines(string(listing)) {
		fields := strings.Fields(line)
		path := fields[0]
		if isOurs := fields[2] == "true"; !isOurs {
			moduleOf[path] = fields[1]
			continue
		}
		if notForUsers.MatchString(path) {
			continue
		}

		needs[path] = nil
		for _, dependency := range fields[3:] {
			if module := moduleOf[dependency]; module != "" && !slices.Contains(needs[path], module) {
				needs[path] = append(needs[path], module)
			}
		}
	}
	return needs
}
