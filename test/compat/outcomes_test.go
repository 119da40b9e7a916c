//go:build linux

package compat

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/lab"
)

const programsDir = "testdata/programs"

// userProgram is a whole program, as a user has written it from the manual of the latest release.
type userProgram struct {
	// name is its folder in programsDir, which has a main package or a file main.py.
	name string
	// woven says that it is built with `interlok-ha weave`.
	woven bool
	// modules are the folders of further modules, such as "profiler/franz". The program may import their packages,
	// and whatever they require.
	modules []string
}

// compareOutcomes plays a scenario with the release, after an upgrade of the instance, and after one of the library
// too. All outcomes have to equal those of the release, apart from the differences in the program's file changed.txt.
func compareOutcomes(t *testing.T, p userProgram, scenario func(*trial)) {
	// The builds take turns, because parallel ones would compile the same packages. The trials mostly wait.
	oldInstance, newInstance := releasedProgram(t), lab.Binary()
	oldCommand := p.command(t, releasedSource(t), oldInstance)
	newCommand := p.command(t, must(filepath.Abs("../..")), newInstance)
	t.Parallel()

	was := play(t, oldInstance, oldCommand, scenario)
	t.Logf("the release's outcomes:\n%s", strings.Join(was, "\n"))
	intended := p.intendedChanges(t)

	expect := func(upgraded, instance string, command []string) (found []string) {
		found = differences(was, play(t, instance, command, scenario))
		for _, line := range subtract(found, intended) {
			t.Errorf("an outcome changes with an upgrade of %s: %s", upgraded, line)
		}
		return found
	}
	expect("only the instance", newInstance, oldCommand)
	found := expect("both", newInstance, newCommand)
	for _, line := range subtract(intended, found) {
		t.Errorf("changed.txt names a difference that does not occur: %s", line)
	}
}

// command returns the command line that runs the program with the library in the given source.
func (p userProgram) command(t *testing.T, source, binary string) []string {
	t.Helper()
	script := must(filepath.Abs(filepath.Join(programsDir, p.name, "main.py")))
	if _, err := os.Stat(script); err != nil {
		return []string{p.build(t, source, binary)}
	}
	return []string{"env", "PYTHONPATH=" + filepath.Join(source, "clients/python/src"), "python3", "-uB", script}
}

// build compiles a Go program against the given source. It builds inside that tree, and not in a module with a replace
// directive, so that Go reuses the packages that it has compiled for interlok-ha itself.
func (p userProgram) build(t testing.TB, source, binary string) string {
	t.Helper()
	dir, workspace := t.TempDir(), "GOWORK=off"
	if len(p.modules) > 0 {
		workspace = "GOWORK=" + filepath.Join(dir, "go.work")
		args := []string{workspace, "go", "work", "init", source}
		for _, module := range p.modules {
			args = append(args, filepath.Join(source, module))
		}
		lab.Do(t, dir, "env", args...)
	}
	args, built := []string{workspace}, filepath.Join(dir, p.name)
	if p.woven {
		args = append(args, binary, "weave")
	}
	args = append(args, "go", "build", "-trimpath", "-o", built, ".")
	lab.Do(t, filepath.Join(source, "test/compat", programsDir, p.name), "env", args...)
	return built
}

// intendedChanges returns the differences from the release that the changelog announces.
func (p userProgram) intendedChanges(t *testing.T) []string {
	t.Helper()
	text, _ := os.ReadFile(filepath.Join(programsDir, p.name, "changed.txt")) // Most programs have none.
	lines, fault := parseExceptions(string(text))
	if fault != "" {
		t.Fatal(fault)
	}
	return lines
}

// differences returns the outcomes that are gone after "-", and the new ones after "+". If the others have changed
// their order, it adds the first one that has moved.
func differences(was, is []string) (list []string) {
	lost, added := subtract(was, is), subtract(is, was)
	for _, line := range lost {
		list = append(list, "- "+line)
	}
	for _, line := range added {
		list = append(list, "+ "+line)
	}
	changed := func(line string) bool { return slices.Contains(lost, line) || slices.Contains(added, line) }
	was, is = slices.DeleteFunc(slices.Clone(was), changed), slices.DeleteFunc(slices.Clone(is), changed)
	for i := range was {
		if was[i] != is[i] {
			return append(list, "moved "+was[i])
		}
	}
	return list
}

// subtract returns the lines without one occurrence for each of the others.
func subtract(lines, others []string) []string {
	lines = slices.Clone(lines)
	for _, line := range others {
		if i := slices.Index(lines, line); i >= 0 {
			lines = slices.Delete(lines, i, i+1)
		}
	}
	return lines
}

func TestDifferences(t *testing.T) {
	for is, want := range map[string]string{
		"charge ship":        "",
		"charge":             "- ship",
		"charge ship charge": "+ charge",
		"charge refund":      "- ship, + refund",
		"ship charge":        "moved charge",
	} {
		if got := strings.Join(differences([]string{"charge", "ship"}, strings.Fields(is)), ", "); got != want {
			t.Errorf("%q differs by %q, want %q", is, got, want)
		}
	}
}
